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

/** A bundle of its own, so that it and the modules of Node that it needs load while the cluster starts. */
const loadClient = (): Promise<typeof import('./cluster.ts')> =>
  import(new URL(import.meta.url.endsWith('.ts') ? './cluster.ts' : './testing-client.js', import.meta.url).href);

/**
 * Starts the API server, the scheduler, the controllers and simulated nodes, on free loopback ports. Resolves when the nodes are
 * Ready and pods can be created.
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const checked = checkOptions(options);
  const directory = resolve(tmpdir(), `balsa-cluster-${randomBytes(8).toString('hex')}`);
  const running = launchCluster({ ...checked, name: 'balsa-test', directory, isDetached: false }, 'inherit');
  const [{ connectCluster }, access] = await Promise.all([loadClient(), running.ready]);
  return connectCluster(running, access);
}
