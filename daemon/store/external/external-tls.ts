import { isIP } from 'node:net';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import { type ChannelCredentials, type ChannelOptions, credentials } from '@grpc/grpc-js';
import { unbracketHost } from '../../lib/host-port.ts';

export interface ClientTls {
  readonly ca: string;
  readonly cert?: string;
  readonly key?: string;
}

/** What gRPC needs to reach `host:port` addresses by TLS: it would hold all of them to a certificate of the first. */
export function secureChannel(
  tls: ClientTls,
  hosts: readonly string[],
): { readonly channel: ChannelCredentials; readonly settings: ChannelOptions } {
  const [ca, key, cert] = [tls.ca, tls.key, tls.cert].map((pem) => (pem === undefined ? null : Buffer.from(pem)));
  const addresses = hosts.map((host) => unbracketHost(host.replace(/:\d+$/, '')));
  if (addresses.some((address) => isIP(address) === 0)) {
    return { channel: credentials.createSsl(ca, key, cert), settings: {} };
  }
  const identity = (_name: string, certificate: PeerCertificate): Error | undefined => {
    const problems = addresses.map((address) => checkServerIdentity(address, certificate));
    return problems.includes(undefined) ? undefined : problems[0];
  };
  return {
    channel: credentials.createSsl(ca, key, cert, { checkServerIdentity: identity }),
    // TLS knows no addresses as server names; with none given gRPC would send the address.
    settings: { 'grpc.ssl_target_name_override': 'etcd' },
  };
}
