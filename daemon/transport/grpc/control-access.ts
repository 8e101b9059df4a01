import { serverNameFor } from '../../lib/tls-server-names.ts';
import type { ChannelOptions } from './channel.ts';
import { controlServerName } from './channel-options.ts';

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
