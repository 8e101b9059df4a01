// One member of a replicated store as a process of its own: `data-directory own-address address,... [Joining]`. The ports are etcd's.
import { createLogger } from '../../../daemon/lib/logger.ts';
import { startEmbeddedStore } from '../../../daemon/store/embedded/embedded.ts';

/** A cluster that has added this member. */
export interface Joining {
  readonly memberId: number;
  readonly clusterId: string;
  readonly members: readonly { readonly id: number; readonly name: string; readonly peerUrls: readonly string[] }[];
}

const [dataDir = '', own = '', all = '', joining] = process.argv.slice(2);
const cluster = joining === undefined ? undefined : (JSON.parse(joining) as Joining);
const peerUrls = (address: string) => [`http://${address}:2380`];
await startEmbeddedStore({
  dataDir,
  nodeName: own,
  clusterToken: 'faults',
  clientListen: { host: own, port: 2379 },
  peerListen: { host: own, port: 2380 },
  peerUrls: peerUrls(own),
  initialMembers: all.split(',').map((address) => ({ name: address, peerUrls: peerUrls(address) })),
  ...(cluster && { join: { ...cluster, clusterId: BigInt(cluster.clusterId) } }),
  heartbeatInterval: 50,
  electionTimeout: 500,
  autoCompaction: 0,
  onFatal(error) {
    process.stderr.write(`${error.message}\n`);
    process.exit(1);
  },
  logger: createLogger('member', process.env['BALSA_LOG_LEVEL'] ?? 'fatal'),
});
