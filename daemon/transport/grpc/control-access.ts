import { checkServerIdentity } from 'node:tls';
import { type ChannelCredentials, type ClientOptions, credentials } from '@grpc/grpc-js';
import { serverNameFor } from '../../lib/tls-server-names.ts';
import type { ChannelOptions } from './channel.ts';
import { controlChannel, controlServerName } from './channel-options.ts';

export interface ControlAccess {
  readonly credentials: ChannelCredentials;
  readonly options: ClientOptions;
}

/**
 * Returns the TLS settings for a client of the control API, at its own port or at the API's. With `serverIp`, only that
 * server is accepted.
 */
export function controlAccess(
  { ca, cert, key }: { readonly ca: string; readonly cert?: string; readonly key?: string },
  serverIp?: string,
): ControlAccess {
  return {
    credentials: credentials.createSsl(
      Buffer.from(ca),
      key ? Buffer.from(key) : null,
      cert ? Buffer.from(cert) : null,
      {
        checkServerIdentity: (_, certificate) =>
          checkServerIdentity(controlServerName, certificate) ??
          (serverIp === undefined ? undefined : checkServerIdentity(serverIp, certificate)),
      },
    ),
    options: { ...controlChannel, 'grpc.ssl_target_name_override': serverNameFor('control', serverIp) },
  };
}

/** Returns the options of a channel to the control API. With `serverIp`, only that server is accepted. */
export function controlChannelOptions(
  { ca, cert, key }: { readonly ca: string; readonly cert?: string; readonly key?: string },
  serverIp?: string,
): Pick<ChannelOptions, 'tls' | 'settings'> {
  const names = serverIp === undefined ? [controlServerName] : [controlServerName, serverIp];
  return {
    tls: { ca, cert: cert || undefined, key: key || undefined, serverName: serverNameFor('control', serverIp), names },
    // Pings end the streams of a server that has vanished.
    settings: { 'grpc.keepalive_time_ms': 120_000, 'grpc.keepalive_timeout_ms': 60_000 },
  };
}
