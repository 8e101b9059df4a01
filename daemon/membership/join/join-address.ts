// Where a server's join API is, and how to connect to it.
import { type ConnectionOptions, checkServerIdentity, type TLSSocket } from 'node:tls';
import type { Config } from '../../config/options.ts';
import { hostOf, httpsUrl } from '../../lib/host-port.ts';
import { defaultApiPort, serverNameFor } from '../../lib/tls-server-names.ts';
import { dialTls } from '../../transport/dial.ts';
import { controlServerName } from '../../transport/grpc/channel-options.ts';
import { originOf } from '../../transport/http/proxy-environment.ts';

/** Servers up to 0.6.0 also take joins at this port. Their tokens' replies and users' `--join` name it. */
const formerJoinPort = 6441;

/** The port of a server's Kubernetes API, which serves joins too. */
export interface JoinAddress {
  readonly host: string;
  readonly port: number;
}

/** The join API of the server whose Kubernetes API has this URL. */
export function joinAddressOf(apiUrl: string): JoinAddress {
  const { host, port } = originOf(new URL(apiUrl));
  return { host, port };
}

/** Parses the value of `--join`: the Kubernetes API's https:// URL, as in a kubeconfig or K3S_URL, or `host[:port]`. */
export function parseJoinAddress(text: string): JoinAddress {
  if (text.startsWith('https://') && URL.canParse(text)) return joinAddressOf(text);
  const url = `balsa://${text}`;
  if (text.includes('://') || !URL.canParse(url))
    throw new Error(`--join: ${JSON.stringify(text)} is not <host>[:<port>]`);
  const port = Number(new URL(url).port || defaultApiPort);
  return { host: hostOf(url), port: port === formerJoinPort ? defaultApiPort : port };
}

export const apiUrlOf = ({ host, port }: JoinAddress): string => httpsUrl(host, port);

/** Whether the address is this server's own. The port must match too, because another port of this host may be a load balancer's. */
export const isOwnJoinAddress = ({ host, port }: JoinAddress, config: Config): boolean =>
  host === config.nodeIp && port === config.apiPort;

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

export async function dialJoinApi(
  address: JoinAddress,
  tls: ConnectionOptions,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<TLSSocket> {
  const options: ConnectionOptions = {
    ...tls,
    ...address,
    servername: serverNameFor('join'),
    checkServerIdentity: (_, certificate) => checkServerIdentity(controlServerName, certificate),
  };
  const socket = await dialTls(options, timeoutMs, signal);

  // If the caller has no CA yet, Node.js does not check the server's name. The name is checked here, to tell the join
  // API from another service on that port.
  const otherName = checkServerIdentity(controlServerName, socket.getPeerCertificate());
  if (otherName === undefined) return socket;
  socket.destroySoon();
  throw otherName;
}
