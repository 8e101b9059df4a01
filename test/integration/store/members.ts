import { join } from 'node:path';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { startEmbeddedStore } from '../../../daemon/store/embedded/embedded.ts';
import { freePorts } from '../../harness/free-ports.ts';

/** Free addresses of loopback for the members of a cluster: `endpoint` for clients, and `peer` for the others. */
export async function freePlaces(count: number) {
  const addresses = (await freePorts(2 * count)).map((port) => `127.0.0.1:${port}`);
  return addresses.splice(count).map((peer, index) => ({ name: `m${index}`, endpoint: addresses[index]!, peer }));
}

/** As `startDebianCluster`, with Balsa's store. */
export function startBalsaCluster(directory: string, places: Awaited<ReturnType<typeof freePlaces>>) {
  const initialMembers = places.map(({ name, peer }) => ({ name, peerUrls: [`http://${peer}`] }));
  const common = { clusterToken: 'test', initialMembers, autoCompaction: 0, logger: createLogger('test', 'fatal') };
  const listen = (address: string) => ({ host: '127.0.0.1', port: Number(address.split(':')[1]) });
  const starting = places.map(({ name, endpoint, peer }) => {
    const own = { dataDir: join(directory, name), nodeName: name };
    return startEmbeddedStore({ ...common, ...own, clientListen: listen(endpoint), peerListen: listen(peer) });
  });
  return Promise.all(starting);
}
