// The operations that use `balsad rejoin`.
import { deepStrictEqual, rejects } from 'node:assert';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { eventuallySucceeds } from '../../../../daemon/lib/testing/eventually.ts';
import { killProcesses } from '../../../harness/commands.ts';
import { write } from '../../../harness/files.ts';
import { type Host, timeoutMs } from '../../../harness/sites/host.ts';
import { eventually } from '../../../harness/test-node.ts';
import type { Cluster } from './cluster.ts';
import { settle } from './settle.ts';

const ownFiles = ['local-path/pvc-1_default_data/file', 'manifests/notes.txt', 'pki/oidc-ca.crt', 'snapshots/mine'];

/** What a rejoin must leave alone. */
async function lasting(cluster: Cluster, host: Host): Promise<object> {
  const files = ownFiles.map((path) => readFileSync(join(host.node.dataDir, path), 'utf8'));
  if (host !== cluster.agent) return { files };
  const { metadata } = await cluster.serverOtherThan(host).api('GET', `/api/v1/nodes/${host.name}`);
  return { files, node: metadata.uid, sandboxes: host.processes('pause') };
}

/** Runs `command`, first with a kill if there is one, and waits until the node is Ready with all that it had. */
async function keeping(cluster: Cluster, host: Host, killAfterMs: number | undefined, command: () => Promise<unknown>) {
  for (const path of ownFiles.map((each) => join(host.node.dataDir, each))) {
    write(path, 'precious');
  }
  if (host === cluster.agent) await eventually('one pod is left', () => host.processes('pause').length === 1);
  const before = await lasting(cluster, host);
  if (killAfterMs !== undefined)
    await Promise.allSettled([command(), delay(killAfterMs).then(() => killProcesses(host.processes('rejoin')))]);
  await eventuallySucceeds('the rejoin succeeds', command, timeoutMs, 2000);
  await host.kill();
  host.start();
  await eventually('the node starts', () => host.daemon !== 'starting', timeoutMs);
  deepStrictEqual(await lasting(cluster, host), before);
}

/** On a node that works. A refusal must not even stop it. */
export async function rejoin(cluster: Cluster, host: Host, killAfterMs?: number): Promise<void> {
  const [server, token] = await cluster.invitation(host);
  const wrong = `--token=${token.replace(/\.\w+/, '.0123456789abcdef')}`;
  await rejects(host.node.balsad('rejoin', server, wrong), /the token is not known.*Nothing was changed/s);
  deepStrictEqual(host.daemon, 'ready');
  await keeping(cluster, host, killAfterMs, () => host.node.balsad('rejoin', server, `--token=${token}`));
}

/** Makes the agent a server, and then an agent again: the other operations expect one. */
export async function promote(cluster: Cluster, host: Host, killAfterMs?: number): Promise<void> {
  const [server, token] = await cluster.invitation(host, 'server');
  const command = () => host.node.balsad('rejoin', server, `--token=${token}`, '--role=server,agent');
  await keeping(cluster, host, killAfterMs, command);
  host.role = 'server';
  await settle(cluster);
  await cluster.serverOtherThan(host).balsactl('member', 'remove', host.name);
  await eventually(`the removed ${host.name} exits`, () => host.daemon === 'ended', timeoutMs);
  await host.node.balsad('rejoin', server, `--token=${token}`, '--role=agent');
  host.role = 'agent';
  host.start();
}
