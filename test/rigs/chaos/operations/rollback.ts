// The operations that go back to the last release while this one's features are in use, and forward again.
import { equal, match } from 'node:assert';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createRepository } from '../../../harness/restic-repository.ts';
import { type Host, timeoutMs } from '../../../harness/sites/host.ts';
import { eventually, type Programs } from '../../../harness/test-node.ts';
import { claim, deploymentWithClaim, inVolume, localPathClass } from '../../../harness/volumes.ts';
import { previousRelease, programsOf } from '../../../stacks/release.ts';
import type { Cluster } from './cluster.ts';
import { settle } from './settle.ts';

async function switchTo(cluster: Cluster, hosts: readonly Host[], programs: Programs): Promise<void> {
  for (const host of hosts) {
    await host.node.stop();
    await host.kill();
    host.node.programs = programs;
    host.start();
    await settle(cluster);
  }
}

/** Runs `use` with the name of a Deployment and of its claim, whose size is enforced. */
async function withSizedClaim(cluster: Cluster, use: (name: string) => Promise<void>): Promise<void> {
  const [{ node }, name] = [cluster.serverOtherThan(), `data-${cluster.nextNumber()}`];
  const annotations = { 'balsa.io/backup-consistency': 'Stopped' };
  await node.apply(
    localPathClass('sized', { enforceSize: 'true' }),
    claim(name, { storageClassName: 'sized', size: '16Mi', annotations }),
    deploymentWithClaim(name),
  );
  await use(name);
  await node.kubectl(['delete', 'deployment,pvc', name]);
}

async function requireEnforcedSize(server: Host, name: string): Promise<void> {
  match(await inVolume(server.node, name, 'dd if=/dev/zero of=large bs=1M count=64 2>&1 || rm large'), /No space left/);
}

/** All nodes go back one release, with a volume of enforced size, its backup through the servers, and a new key of Secrets. */
export async function rollBack(cluster: Cluster, server: Host): Promise<void> {
  const repository = join(server.node.directory, `repository-${cluster.nextNumber()}`);
  const retry = (...args: string[]) => eventually(args.join(' '), () => server.balsactl(...args), timeoutMs, 2000);
  createRepository(repository, 'secret');
  writeFileSync(`${repository}.yaml`, `repository: ${repository}\npassword: secret\n`);
  await server.balsactl('config', 'set', `backup-config=${repository}.yaml`);
  await retry('secrets-encrypt', 'rotate');
  await withSizedClaim(cluster, async (name) => {
    const read = () => inVolume(server.node, name, 'cat file');
    await inVolume(server.node, name, 'echo before > file');
    await retry('volume', 'backup', name);
    await switchTo(cluster, [cluster.agent, ...cluster.servers], programsOf(previousRelease));
    equal(await read(), 'before\n');
    await requireEnforcedSize(server, name);
    await inVolume(server.node, name, 'echo meanwhile > file');
    await retry('secrets-encrypt', 'rotate');
    await retry('volume', 'backup', name);
    await switchTo(cluster, [...cluster.servers, cluster.agent], cluster.programs);
    equal(await read(), 'meanwhile\n');
    await inVolume(server.node, name, 'echo afterwards > file');
    await retry('volume', 'restore', name, '--yes');
    equal(await read(), 'meanwhile\n');
  });
  await server.balsactl('config', 'unset', 'backup-config');
}

/** The agent alone goes back one release, and enforces a size before and after its return. */
export async function rollBackAgent(cluster: Cluster, agent: Host): Promise<void> {
  const server = cluster.serverOtherThan();
  await switchTo(cluster, [agent], programsOf(previousRelease));
  await withSizedClaim(cluster, async (name) => {
    await requireEnforcedSize(server, name);
    await switchTo(cluster, [agent], cluster.programs);
    await requireEnforcedSize(server, name);
  });
}
