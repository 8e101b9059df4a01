// Sends an e-mail. The build makes this a file of its own, so that only a server that sends mail holds nodemailer.
import { connect } from 'node:net';
import { hostname } from 'node:os';
import { domainToASCII } from 'node:url';
import { createTransport } from 'nodemailer';
import type { MailServer } from '../../config/notify-url.ts';
import type { Rendered } from './formats.ts';

export interface MailError extends Error {
  /** The server's, if it has answered. */
  readonly responseCode?: number;
  readonly command?: string;
}

/**
 * The name in EHLO. For a host without a domain, nodemailer would say `[127.0.0.1]`, which relays such as Google's refuse,
 * as they do `localhost`. The sender's domain alone would not do either: its own server may take that for a forgery.
 */
function greetingName(from: string): string {
  const host = hostname();
  if (/^(?!localhost\.).+\.[a-z]/i.test(host)) return host;
  return `balsa.${domainToASCII(from.split('@')[1] ?? '') || 'invalid'}`;
}

/** Resolves to the number of recipients that the server has refused. Rejects with a `MailError`. */
export async function sendMail(server: MailServer, { headers, body }: Rendered, signal: AbortSignal): Promise<number> {
  const { host, port, security, user, password, from, to } = server;
  const transport = createTransport({
    host,
    port,
    name: greetingName(from),
    secure: security === 'tls',
    requireTLS: security === 'starttls',
    ignoreTLS: security === 'none',
    ...(user !== '' && { auth: { user, pass: password }, forceAuth: true }),
    // nodemailer cannot cancel a connection of its own.
    getSocket(_options, done) {
      const connection = connect({ host, port, signal }).once('error', done);
      connection.once('connect', () => done(null, { connection: connection.off('error', done).on('error', () => {}) }));
    },
  });
  const { rejected } = await transport.sendMail({
    from: { name: 'Balsa', address: from },
    to: [...to],
    subject: headers['subject']!,
    priority: headers['priority'] as 'high' | 'normal' | 'low',
    headers: { 'Auto-Submitted': 'auto-generated' },
    text: body,
  });
  return rejected.length;
}
