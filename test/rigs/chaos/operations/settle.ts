import { deepStrictEqual } from 'node:assert';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type Host, timeoutMs } from '../../../harness/sites/host.ts';
import { followAdvice } from './advice.ts';
import type { Cluster } from './cluster.ts';

const maxAdvice = 10;

async function secretsAt(cluster: Cluster, server: Host): Promise<string[]> {
  try {
    const { items } = await server.api('GET', 'secrets');
    return items.map(({ data }) => atob(data.name));
  } catch (error) {
    if (server.mayBeLockedOut && String(error).includes('copy it from another server and restart')) {
      cluster.log(`  ${server.name} asks for a key of Secrets`);
      const keysOf = ({ node }: Host): string => join(node.dataDir, 'pki/secrets-keys.json');
      copyFileSync(keysOf(cluster.serverOtherThan(server)), keysOf(server));
      await server.kill();
      server.start();
    }
    throw error;
  }
}

/** The agent works if it starts a pod that was created just now. */
async function requireNewPod(cluster: Cluster, name: string): Promise<void> {
  const server = cluster.serverOtherThan();
  const { items } = await server.api('GET', 'pods');
  const pod = items.find(({ metadata }) => metadata.name === name);
  if (pod?.status.phase === 'Running') return;
  if (pod === undefined) {
    await server.api('DELETE', 'pods');
    const containers = [{ name: 'demo', image: 'balsa.local/demo:v1' }];
    const spec = { nodeName: cluster.agent.name, terminationGracePeriodSeconds: 0, containers };
    await server.api('POST', 'pods', { metadata: { name }, spec });
  }
  throw new Error(`the pod ${name} does not run: ${JSON.stringify(pod?.status)}`);
}

/** Writes through every server, and returns what each then holds. Throws while a node does not work. */
async function probe(cluster: Cluster, pod: string): Promise<string[][]> {
  for (const { name, daemon, isRemoved } of cluster.hostsThatAre('on')) {
    if (isRemoved) throw new Error(`${name} has not noticed its removal`);
    if (daemon !== 'ready') throw new Error(`${name} is not Ready`);
  }
  if (cluster.agent.state === 'on') await requireNewPod(cluster, pod);
  for (const server of cluster.servers) await cluster.write(server);
  return Promise.all(cluster.servers.map((server) => secretsAt(cluster, server)));
}

/** Follows the nodes' advice until all work. Throws unless they are then one cluster with every acknowledged write. */
export async function settle(cluster: Cluster): Promise<void> {
  const pod = `pod-${cluster.nextNumber()}`;
  let followed = 0;
  let held: string[][] | undefined;
  for (let end = Date.now() + timeoutMs; held === undefined;) {
    for (const host of cluster.hostsThatAre('on')) {
      if (!(await followAdvice(cluster, host))) continue;
      if (++followed > maxAdvice) throw new Error(`the advice of ${host.name} does not help`);
      end = Date.now() + timeoutMs;
    }
    try {
      held = await probe(cluster, pod);
    } catch (error) {
      if (Date.now() > end) throw new Error(`a node neither works nor says what to do: ${error}`);
      await delay(1000);
    }
  }
  for (const names of held) {
    const lost = cluster.writes.filter((name) => !names.includes(name));
    const notUndone = cluster.undone.filter((name) => names.includes(name));
    deepStrictEqual({ lost, notUndone }, { lost: [], notUndone: [] });
  }
  for (const host of cluster.hostsThatAre('on')) host.mayBeLockedOut = false;
}
