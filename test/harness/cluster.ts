import { basename } from 'node:path';
import { destroyCgroups, inCgroups, makeCgroups, weighAsHost } from './own-cgroups.ts';
import { createTestCluster, type Programs, type Teardown, type TestNode } from './test-node.ts';

/** As `createTestCluster`, but each node has cgroups and mounts of its own, and a host's share of the CPU. */
export function createClusterInCgroups(t: Teardown, count: number, programs: Programs, ...flags: string[]) {
  const cgroups: (readonly string[])[] = [];
  // Teardowns run in reverse, so the nodes are gone by then.
  t.teardown(() => destroyCgroups(cgroups.flat()));

  const cluster = createTestCluster(t, count, ...flags);
  for (const node of cluster.nodes) {
    const own = makeCgroups(basename(node.directory));
    cgroups.push(own);
    weighAsHost(own);
    node.programs = { ...programs, balsad: inCgroups(own, programs.balsad) };
  }
  return { ...cluster, cgroups };
}

export async function joinFlags(server: TestNode, role?: 'agent' | 'server'): Promise<string[]> {
  return [`--join=${server.namespace.address}`, `--token=${await server.createToken(role)}`];
}
