// An agent that has joined and was removed, and whose certificates somebody has kept.
import { join } from 'node:path';
import { readPair } from '../../../daemon/pki/pki.ts';
import type { KeyPair } from '../../../daemon/transport/tls/certificate.ts';
import { type Cluster, joinAndStop } from './cluster.ts';
import { credentialsIn, readDataDirectory } from './thief.ts';

export interface RemovedNode {
  readonly kubelet: KeyPair;
  /** The certificates of its other components. */
  readonly others: readonly KeyPair[];
}

export async function joinAndRemoveNode({ server, removed }: Cluster): Promise<RemovedNode> {
  await joinAndStop(server, removed);
  await server.balsactlOutput('node', 'remove', removed.name, '--leave-volumes', '--timeout=0', '--yes');

  const kubelet = readPair(join(removed.dataDir, 'pki'), 'kubelet')!;
  const pairs = [...credentialsIn(readDataDirectory(removed.dataDir)).values()].flatMap(({ pair }) => pair ?? []);
  return { kubelet, others: pairs.filter(({ cert }) => !kubelet.cert.includes(cert)) };
}
