// Where a server's join API is, and how to connect to it.
import { type ConnectionOptions, checkServerIdentity, type TLSSocket } from 'node:tls';
import type { Config } from '../../config/options.ts';
import { isBalanced } from '../../lib/balanced-url.ts';
import { hostOf, httpsUrl } from '../../lib/host-port.ts';
import { runningTimeout } from '../../lib/running-timeout.ts';
import { defaultApiPort, serverNameFor } from '../../lib/tls-server-names.ts';
import { dialTls } from '../../transport/dial.ts';
import { controlServerName } from '../../transport/grpc/channel-options.ts';
import { originOf } from '../../transport/http/proxy-environment.ts';

export const defaultJoinPort = 6441;
/** The join port is tried too when the API's port has been silent for this long. */
const nextPortMs = 1000;
/**
 * The connect timeout for the join port. A firewall may drop packets to that port, which must not delay the node's
 * attempt at the next server for long.
 */
const joinPortTimeoutMs = 10_000;

export interface JoinAddress {
  readonly host: string;
  /**
   * The port of the join API. If `apiPort` is not set, only this port is tried, and it may be the
   * Kubernetes API's port, which serves joins too.
   */
  readonly port: number;
  /**
   * The Kubernetes API's port, which serves joins too and is tried first. compat(0.3.0): Servers of 0.3.0 and earlier
   * accept joins only on the join port.
   */
  readonly apiPort?: number;
}

/** The join API of the server whose Kubernetes API has this URL. */
export function joinAddressOf(apiUrl: string, joinPort = defaultJoinPort): JoinAddress {
  const { host, port } = originOf(new URL(apiUrl));
  return isBalanced(apiUrl) ? { host, port } : { host, port: joinPort, apiPort: port };
}

/**
 * Parses the value of `--join`. An https:// URL is the Kubernetes API's, as in a kubeconfig or K3S_URL. If
 * `host[:port]` has no port, the default join port or the default API port, both default ports are tried.
 */
export function parseJoinAddress(text: string): JoinAddress {
  if (text.startsWith('https://') && URL.canParse(text)) return joinAddressOf(text);
  const url = `balsa://${text}`;
  if (text.includes('://') || !URL.canParse(url))
    throw new Error(`--join: ${JSON.stringify(text)} is not <host>[:<port>]`);
  const [host, port] = [hostOf(url), Number(new URL(url).port || defaultJoinPort)];
  const isDefault = port === defaultJoinPort || port === defaultApiPort;
  return isDefault ? { host, port: defaultJoinPort, apiPort: defaultApiPort } : { host, port };
}

/** Returns the URL that the Kubernetes API would have at this join address. The API may not be served there. */
export const apiUrlOf = ({ host, port, apiPort = port }: JoinAddress): string => httpsUrl(host, apiPort);

/** Whether the address is this server's own. The port must match too, because another port of this host may be a load balancer's. */
export const isOwnJoinAddress = ({ host, port, apiPort = port }: JoinAddress, config: Config): boolean =>
  host === config.nodeIp && [config.apiPort, config.joinPort].includes(apiPort);

/** Node's codes for a server's certificate that no trusted CA has signed. */
export const unknownCaCodes: ReadonlySet<string> = new Set([
  'CERT_SIGNATURE_FAILURE',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);
export const dateCodes: ReadonlySet<string> = new Set(['CERT_HAS_EXPIRED', 'CERT_NOT_YET_VALID']);

const isAboutCertificate = ({ code = '' }: NodeJS.ErrnoException): boolean =>
  unknownCaCodes.has(code) || dateCodes.has(code);

/**
 * Connects to the join API on the address's API port or join port, whichever succeeds first. If both fail, rejects with
 * a certificate error if there was one, and otherwise with the join port's error.
 */
export async function dialJoinApi(
  { host, port, apiPort = port }: JoinAddress,
  tls: ConnectionOptions,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<TLSSocket> {
  const options: ConnectionOptions = {
    ...tls,
    host,
    servername: serverNameFor('join'),
    checkServerIdentity: (_, certificate) => checkServerIdentity(controlServerName, certificate),
  };
  if (apiPort === port) return dialTls({ ...options, port }, timeoutMs, signal);
  const decided = new AbortController();
  const ended = AbortSignal.any([decided.signal, ...(signal ? [signal] : [])]);
  const atApiPort = dialTls({ ...options, port: apiPort }, timeoutMs, ended).then((socket) => {
    // If the caller has no CA yet, Node.js does not check the server's name. The name is checked here, to tell the join
    // API from another service on the API port.
    const otherName = checkServerIdentity(controlServerName, socket.getPeerCertificate());
    if (otherName === undefined) return socket;
    socket.destroySoon();
    throw otherName;
  });
  const atJoinPort = new Promise<unknown>((begin) => {
    const cancel = runningTimeout(nextPortMs, () => begin(undefined));
    void atApiPort.catch(begin).finally(cancel);
  }).then(() => dialTls({ ...options, port }, Math.min(timeoutMs, joinPortTimeoutMs), ended));
  try {
    return await Promise.any([atJoinPort, atApiPort]);
  } catch (error) {
    const { errors } = error as AggregateError;
    throw errors.find(isAboutCertificate) ?? errors[0];
  } finally {
    decided.abort();
  }
}
