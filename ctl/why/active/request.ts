import type { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect, isIP, type Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { openRequest } from '../../../daemon/transport/http/client.ts';
import type { PortForwardRequest } from '../../../proto/generated/balsa/control/v1/control.ts';
import { requestsAfter } from '../../client/requests.ts';
import type { ControlClient } from '../../client/services.ts';
import { messagePatterns } from '../message-patterns.ts';

const connectTimeoutMs = 3_000;
const responseTimeoutMs = 5_000;

export interface Reply {
  /** Absent if there was no response; `failure` then says why. */
  readonly status?: number;
  readonly failure?: string;
  /** Node's code for the failure, such as ECONNREFUSED. */
  readonly code?: string;
  /** No TCP connection was made. */
  readonly isUnreachable?: true;
  readonly location?: string;
  /** Present if a TLS handshake succeeded. */
  readonly certificate?: X509Certificate;
  /** OpenSSL's reason not to trust the certificate on this machine. */
  readonly distrust?: string;
}

/** Sends one GET without credentials, reads no body, follows no redirect, and closes the connection. */
export async function requestOver(connection: Duplex, url: URL, timeoutMs = responseTimeoutMs): Promise<Reply> {
  const signal = AbortSignal.timeout(timeoutMs);
  const servername = isIP(url.hostname.replace(/[[\]]/g, '')) ? undefined : url.hostname;
  // The caller judges the certificate. The request holds nothing to protect.
  const secure =
    url.protocol === 'https:'
      ? connectTls({ socket: connection, servername, rejectUnauthorized: false, checkServerIdentity: () => undefined })
      : undefined;
  // Errors that count are awaited below; closing causes more.
  const ignore = (): void => {};
  for (const stream of [connection, secure]) stream?.on('error', ignore);
  let tls: Reply = {};
  try {
    if (secure) {
      await once(secure, 'secureConnect', { signal });
      tls = { certificate: secure.getPeerX509Certificate(), distrust: secure.authorizationError?.toString() };
    }
    const request = openRequest('http', {
      path: url.pathname + url.search,
      headers: { host: url.host, 'user-agent': 'balsactl-why', accept: '*/*' },
      // Browsers and curl take bare line feeds too.
      insecureHTTPParser: true,
      createConnection: () => (secure ?? connection) as Socket,
    });
    const [response] = (await once(request.on('error', ignore).end(), 'response', { signal })) as [IncomingMessage];
    return { ...tls, status: response.statusCode, location: response.headers.location };
  } catch (error) {
    const { reason = errorMessage(error), code } = error as { reason?: string; code?: string };
    return { ...tls, failure: signal.aborted ? `no answer in ${timeoutMs / 1000}s` : reason, code };
  } finally {
    secure?.destroy();
    connection.destroy();
  }
}

/** Requests `url` at `address`, from this machine. */
export async function requestAt(address: string, url: URL): Promise<Reply> {
  const socket = connect(Number(url.port || (url.protocol === 'https:' ? 443 : 80)), address);
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(connectTimeoutMs) });
  } catch (error) {
    socket.destroy();
    const { code } = error as { code?: string };
    const failure = code === 'ECONNREFUSED' ? 'connection refused' : `this machine cannot reach ${address}`;
    return { failure, code, isUnreachable: true };
  }
  return requestOver(socket, url);
}

/** Requests `url` of a pod's port through port forwarding. Rejects if the port cannot be forwarded. */
export async function requestPod(client: ControlClient, { metadata }: Pod, port: number, url: URL): Promise<Reply> {
  const value = { namespace: metadata.namespace ?? '', pod: metadata.name ?? '', port };
  const requests = requestsAfter<PortForwardRequest>({ request: { $case: 'start', value } });
  const over = new AbortController();
  const connection = new Duplex({
    read() {},
    write: (value: Buffer, _, done) => void requests.write({ request: { $case: 'data', value } }, () => done()),
  });
  let broken: Error | undefined;
  Array.fromAsync(client.portForward(requests, over), ({ data }) => connection.push(data))
    .catch((error: Error) => (broken = error))
    .finally(() => connection.push(null));
  const reply = await requestOver(connection, url);
  const failure = reply.status === undefined && reply.certificate === undefined ? broken : undefined;
  over.abort();
  if (failure !== undefined && !messagePatterns.runtime.hungUp.test(failure.message)) throw failure;
  return reply;
}
