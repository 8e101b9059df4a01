// Finds out why a TLS connection fails, by making one step by step. Libraries report these causes only as text, or not at all.
import { X509Certificate } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { isIP, type Socket } from 'node:net';
import {
  type ConnectionOptions,
  checkServerIdentity,
  connect,
  type DetailedPeerCertificate,
  type TLSSocket,
} from 'node:tls';
import { errorMessage } from '../lib/errors.ts';
import { hostPort } from '../lib/host-port.ts';
import { setClockAdvice } from '../lib/plausible-clock.ts';
import { runningTimeout } from '../lib/running-timeout.ts';
import { dialTcp } from './dial.ts';
import { openTunnel } from './http/proxy-agent.ts';
import type { HttpProxy } from './http/proxy-environment.ts';
import { certificatesOf, isValidAt, trustWholeBundle } from './tls/bundle.ts';
import type { KeyPair } from './tls/certificate.ts';

/** The kinds of fault in the order of the steps that find them, each with the way out that holds for any client. */
export const faultRemedies = {
  proxy: 'correct HTTPS_PROXY, or add the host to NO_PROXY',
  'unknown-name': "check the name's spelling and this host's DNS, or use the IP address",
  'no-route': 'check the address, and that the machine is on and in a network that this one reaches',
  dropped: 'check the address, that the machine is on, and that no firewall drops the port',
  refused: 'start the server, or correct the address or the port',
  frozen: 'the server is suspended or overloaded, or the port belongs to another program',
  'not-tls': 'correct the address or the port',
  'other-ca': 'correct the address, or get the current CA certificate from the server',
  'server-dates': `if this host's clock is wrong, ${setClockAdvice}; if not, check the server's clock and restart the server`,
  'other-name': 'use one of those names, or add this one on a server: balsactl config set tls-san+=<name>',
  'client-refused': 'get a new client certificate',
} as const;

export type FaultKind = keyof typeof faultRemedies;

export interface ConnectionFault {
  readonly kind: FaultKind;
  /** The observed fault, such as `nothing listens on that port`. It does not name the address. */
  readonly cause: string;
  /** The server's certificate, if it has shown one. It may be forged. */
  readonly certificate?: X509Certificate;
}

export interface ProbeTarget {
  readonly host: string;
  readonly port: number;
  readonly proxy?: HttpProxy | undefined;
  /** PEM. Without it, the issuer of the server's certificate is not checked. */
  readonly ca?: string;
  /** The name that the server's certificate must have. Default: `host`. */
  readonly name?: string;
  /** The TLS server name to send. Default: `name`. */
  readonly servername?: string;
  /** For an HTTP/2 server that refuses clients in the handshake. Only a verified server is shown the certificate. */
  readonly client?: KeyPair;
}

const defaultTimeoutMs = 10_000;
const maxChainLength = 8;

const socketFaults: Readonly<Record<string, ConnectionFault>> = {
  ECONNREFUSED: { kind: 'refused', cause: 'nothing listens on that port (connection refused)' },
  ENOTFOUND: { kind: 'unknown-name', cause: 'the name does not resolve' },
  EAI_AGAIN: { kind: 'unknown-name', cause: 'the name does not resolve: no DNS server answers' },
  EHOSTUNREACH: { kind: 'no-route', cause: 'no route to that host' },
  ENETUNREACH: { kind: 'no-route', cause: 'this host has no route to that network' },
  ETIMEDOUT: { kind: 'dropped', cause: 'the connection timed out: nothing answers at that address' },
};

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? errorMessage(error);

/** Quoted, because a server that is not verified chooses the text. */
export const quoted = (name: string | undefined): string => JSON.stringify(name?.replaceAll('\n', ', ') ?? '');

const timeOf = (date: string | Date): string => new Date(date).toISOString().replace(/\.\d+Z$/, 'Z');

/** Returns how a certificate is not valid now, as in `expired on ...`. */
function dateProblem(certificate: X509Certificate, now = new Date()): string | undefined {
  if (isValidAt(certificate, now)) return undefined;
  const { validFrom, validTo } = certificate;
  const problem =
    now > new Date(validTo) ? `expired on ${timeOf(validTo)}` : `is not valid before ${timeOf(validFrom)}`;
  return `${problem}, and this host's clock says ${timeOf(now)}`;
}

/** The certificates that a server has shown, its own first. */
export function shownChain(socket: TLSSocket): X509Certificate[] {
  const chain: X509Certificate[] = [];
  let peer: DetailedPeerCertificate | undefined = socket.getPeerCertificate(true);
  while (peer?.raw !== undefined && chain.length < maxChainLength) {
    chain.push(new X509Certificate(peer.raw));
    peer = peer.issuerCertificate === peer ? undefined : peer.issuerCertificate;
  }
  return chain;
}

/** Returns the certificates from the first of `chain` to the CA that vouches for it, or undefined if none of `cas` does. */
function pathToCa(chain: readonly X509Certificate[], cas: readonly X509Certificate[]): X509Certificate[] | undefined {
  const [first, ...issuers] = chain;
  if (first === undefined) return undefined;
  const ca = cas.find(({ raw, publicKey }) => raw.equals(first.raw) || first.verify(publicKey));
  if (ca !== undefined) return [first, ca];
  const rest = issuers[0] !== undefined && first.verify(issuers[0].publicKey) ? pathToCa(issuers, cas) : undefined;
  return rest && [first, ...rest];
}

function serverFault(chain: X509Certificate[], { host, ca, name = host }: ProbeTarget): ConnectionFault | undefined {
  const [certificate] = chain;
  if (certificate === undefined) return { kind: 'not-tls', cause: 'the program on that port shows no certificate' };
  const subject = quoted(certificate.subject);
  const path = ca === undefined ? [certificate] : pathToCa(chain, certificatesOf(ca));
  if (path === undefined) {
    const issuer = quoted(certificate.issuer);
    const cause = `the server's certificate, for ${subject}, is signed by an unknown CA, ${issuer}`;
    return { kind: 'other-ca', cause, certificate };
  }
  for (const each of path) {
    const problem = dateProblem(each);
    const whose = each === certificate ? "the server's certificate" : "the certificate of the server's CA";
    if (problem !== undefined) return { kind: 'server-dates', cause: `${whose} ${problem}`, certificate };
  }
  if (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) return undefined;
  const cause = `the server's certificate lacks the name ${name}: it has ${quoted(certificate.subjectAltName)}`;
  return { kind: 'other-name', cause, certificate };
}

/** Returns why a server whose clients have the CA `ca` would refuse the certificate, as far as the certificate shows. */
export function clientCertificateProblem(cert: string, ca?: string): string | undefined {
  const chain = certificatesOf(cert);
  const [own] = chain;
  if (own === undefined) return undefined;
  const subject = `the client certificate of ${quoted(own.subject)}`;
  if (ca !== undefined && pathToCa(chain, certificatesOf(ca)) === undefined)
    return `${subject} is signed by another CA than the cluster's`;
  const clientAuth = '1.3.6.1.5.5.7.3.2';
  if (own.keyUsage?.includes(clientAuth) === false) return `${subject} lacks the usage "client auth"`;
  const problem = dateProblem(own);
  return problem && `${subject} ${problem}`;
}

/** Ends a probe with what it has found. */
class FoundFault extends Error {
  readonly fault: ConnectionFault;
  constructor(fault: ConnectionFault) {
    super(fault.cause);
    this.fault = fault;
  }
}

async function dial({ host, port, proxy }: ProbeTarget, signal: AbortSignal): Promise<Socket> {
  let timeoutCode = 'EAI_AGAIN';
  try {
    if (proxy === undefined && isIP(host) === 0)
      await Promise.race([lookup(host), once(signal, 'abort').then(() => signal.throwIfAborted())]);
    timeoutCode = 'ETIMEDOUT';
    return await (proxy ? openTunnel(proxy, hostPort(host, port), signal) : dialTcp({ host, port }, signal));
  } catch (error) {
    if (proxy !== undefined) {
      const reason = signal.aborted ? `${hostPort(proxy.host, proxy.port)} does not answer` : errorMessage(error);
      throw new FoundFault({ kind: 'proxy', cause: `the proxy of HTTPS_PROXY made no connection: ${reason}` });
    }
    // A name has an error for each of its addresses.
    const codes = signal.aborted ? [timeoutCode] : ((error as AggregateError).errors ?? [error]).map(codeOf);
    const known = Object.entries(socketFaults).find(([code]) => codes.includes(code))?.[1];
    throw new FoundFault(known ?? { kind: 'no-route', cause: `this host cannot connect there (${codes[0]})` });
  }
}

async function handshake(target: ProbeTarget, options: ConnectionOptions, signal: AbortSignal): Promise<TLSSocket> {
  const { host, name = host, servername = isIP(name) === 0 ? name : '' } = target;
  const plain = await dial(target, signal);
  const socket = connect({
    ...options,
    socket: plain,
    host: name,
    servername,
    checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
  });
  // A refusal may arrive after the probe has seen enough.
  socket.on('error', () => {});
  signal.addEventListener('abort', () => socket.destroy(), { once: true });
  try {
    await once(socket, 'secureConnect', { signal });
    return socket;
  } catch (error) {
    if (signal.aborted)
      throw new FoundFault({ kind: 'frozen', cause: 'the port accepts connections, but nothing answers on them' });
    const code = codeOf(error);
    const cause = ['ERR_SSL_WRONG_VERSION_NUMBER', 'ERR_SSL_PACKET_LENGTH_TOO_LONG'].includes(code)
      ? 'another program has that port: it does not speak TLS, but plain HTTP or the like'
      : `the program on that port ends the TLS handshake (${code})`;
    throw new FoundFault({ kind: 'not-tls', cause });
  }
}

/** An HTTP/2 server speaks first, but only to a client that it has accepted. */
async function greets(target: ProbeTarget, signal: AbortSignal): Promise<boolean> {
  const options = { ...trustWholeBundle, ...target.client, ca: target.ca, ALPNProtocols: ['h2'] };
  const socket = await handshake(target, { ...options, rejectUnauthorized: true }, signal);
  const greeted = await new Promise<boolean>((resolve) =>
    socket.once('data', () => resolve(true)).once('close', () => resolve(false)),
  );
  // A server that stays silent has not refused the client.
  return greeted || signal.aborted;
}

/** Runs a probe, and closes its connections. */
async function probing<T>(timeoutMs: number, probe: (signal: AbortSignal) => Promise<T>): Promise<T | ConnectionFault> {
  const ended = new AbortController();
  const cancel = runningTimeout(timeoutMs, () => ended.abort());
  try {
    return await probe(ended.signal);
  } catch (error) {
    if (error instanceof FoundFault) return error.fault;
    throw error;
  } finally {
    cancel();
    ended.abort();
  }
}

/** Returns the first step of a connection that fails, or undefined if none does. No request is sent. */
export const findConnectionFault = (
  target: ProbeTarget,
  timeoutMs: number = defaultTimeoutMs,
): Promise<ConnectionFault | undefined> =>
  probing<ConnectionFault | undefined>(timeoutMs, async (signal) => {
    const fault = serverFault(shownChain(await handshake(target, { rejectUnauthorized: false }, signal)), target);
    if (fault !== undefined || target.client === undefined || (await greets(target, signal))) return fault;
    const problem =
      clientCertificateProblem(target.client.cert, target.ca) ??
      "it is valid by this host's clock, so the server's clock is wrong, or its CAs were rotated";
    return { kind: 'client-refused', cause: `the server refuses the credential: ${problem}` };
  });
