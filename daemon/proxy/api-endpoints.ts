import { lookup } from 'node:dns/promises';
import { asDialled } from '../apimachinery/balsa/server-addresses.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import { endpointslices } from '../apimachinery/types/resources.ts';
import type { SharedInformers } from '../client/informer.ts';
import { isBalanced } from '../lib/balanced-url.ts';
import { errorMessage } from '../lib/errors.ts';
import { hostOf } from '../lib/host-port.ts';
import type { Logger } from '../lib/logger.ts';
import { originOf } from '../transport/http/proxy-environment.ts';
import type { ServiceTable } from './service-table.ts';

interface TranslatorOptions {
  readonly informers: SharedInformers;
  readonly table: ServiceTable;
  /** The URLs at which this node reaches the servers. */
  readonly dialledServers: (() => readonly string[]) | undefined;
  readonly requestSync: () => void;
  readonly logger: Logger;
}

type Backends = Pick<EndpointSlice, 'endpoints' | 'ports'>;

async function backendsOf(balancer: string, { addressType }: EndpointSlice): Promise<Backends> {
  const { host, port } = originOf(new URL(balancer));
  const family = addressType === 'IPv6' ? 6 : 4;
  const addresses = (await lookup(host, { all: true }))
    .filter((found) => found.family === family && !/^(127\.|::1$)/.test(found.address))
    .map(({ address }) => address);
  if (addresses.length === 0) throw new Error(`${host} has no IPv${family} address other than loopback`);
  return {
    endpoints: addresses.sort().map((address) => ({ addresses: [address], conditions: { ready: true } })),
    ports: [{ name: 'https', protocol: 'TCP', port }],
  };
}

/**
 * Returns a step of the proxy's sync. It points the Service `kubernetes` at what this node uses: the external addresses of servers
 * behind NAT, or their load balancer. It acts when the slice has changed, or on `recheck`.
 */
export function apiEndpointTranslator(options: TranslatorOptions): (recheck: boolean) => void {
  const { informers, table, dialledServers, requestSync, logger } = options;
  const { lister } = informers.informer(endpointslices);
  let slice: EndpointSlice | undefined;
  let isTranslated = false;
  let backends: Backends | undefined;
  /** In the background: no Service waits for a name server. */
  const resolve = async (balancer: string, current: EndpointSlice): Promise<void> => {
    const found = await backendsOf(balancer, current);
    if (JSON.stringify(found) === JSON.stringify(backends)) return;
    [backends, slice] = [found, undefined];
    requestSync();
  };
  return (recheck) => {
    const before = slice;
    slice = lister.get('default/kubernetes');
    if (slice === undefined || (!recheck && slice === before)) return;
    const servers = dialledServers?.() ?? [];
    const balancer = servers.find(isBalanced);
    if (balancer !== undefined && (recheck || backends === undefined))
      resolve(balancer, slice).catch((error: unknown) =>
        logger.warn(`pods may not reach the API through the load balancer of --join: ${errorMessage(error)}`),
      );
    const translated = balancer === undefined ? asDialled(slice, servers.map(hostOf)) : { ...slice, ...backends };
    if (isTranslated || translated !== slice) table.setSlice(translated);
    isTranslated = translated !== slice;
  };
}
