// `balsa/testing`: see docs/guide/test-clusters.md.
import { randomBytes } from 'node:crypto';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import type { Cluster } from './cluster.ts';
import { launchCluster } from './launch.ts';
import { type ClusterOptions, checkOptions } from './options.ts';

export type { ApiClient } from '../../daemon/client/api-client.ts';
export type { AnyObject, Cluster, ListOptions, ObjectOptions, WaitOptions } from './cluster.ts';
export type { ClusterOptions, NodeOptions } from './options.ts';
export type { NodeSimulation, PodSimulation } from './simulations.ts';
export type { Condition } from './wait.ts';

/**
 * Starts the API server, the scheduler, the controllers and simulated nodes, on free loopback ports. Resolves when the nodes are
 * Ready and pods can be created.
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const checked = checkOptions(options);
  const directory = resolve(tmpdir(), `balsa-cluster-${randomBytes(8).toString('hex')}`);
  const running = launchCluster({ ...checked, name: 'balsa-test', directory, isDetached: false }, 'inherit');
  // The client loads while the cluster starts.
  const [{ connectCluster }, access] = await Promise.all([import('./cluster.ts'), running.ready]);
  return connectCluster(running, access);
}
