// A healthy cluster that uses every feature with an alert. Prometheus watches it from its first node on.
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { joinFlags } from '../../harness/cluster.ts';
import { unmountBelow } from '../../harness/namespace.ts';
import { startNotificationReceiver } from '../../harness/receiver.ts';
import { createRepository } from '../../harness/restic-repository.ts';
import { createTestCluster, type Teardown, type TestNode } from '../../harness/test-node.ts';
import { claim, deploymentWithClaim, inVolume, mountFileSystem } from '../../harness/volumes.ts';
import { startPebble } from '../../integration/ingress/pebble.ts';
import { startPrometheus } from './prometheus.ts';

export const maxStoredBytes = 4 * 2 ** 20;

/** Other programs' writes must not make a healthy server's disk slow. */
export function keepFilesInMemory(t: Teardown): void {
  const directory = temporaryDirectory(t);
  t.teardown(() => unmountBelow(directory, { includesRoot: true }));
  execFileSync('mount', ['-t', 'tmpfs', 'none', directory]);
  process.env['TMPDIR'] = directory;
}

/** Writes the server's encryption configuration, and returns its path. */
export function writeKeys(server: TestNode, ...names: string[]): string {
  const file = join(server.directory, 'encryption.json');
  const keys = names.map((name) => ({ name, secret: btoa(name.padEnd(32)) }));
  const resources = [{ resources: ['secrets'], providers: [{ aesgcm: { keys } }] }];
  writeFileSync(
    file,
    JSON.stringify({ apiVersion: 'apiserver.config.k8s.io/v1', kind: 'EncryptionConfiguration', resources }),
  );
  return file;
}

export async function joinNode(node: TestNode, server: TestNode, role: 'agent' | 'server'): Promise<void> {
  node.configure(...(await joinFlags(server, role)), `--role=${role}`);
  await node.start(180_000);
}

/** Of the three servers, only `first` runs pods. `spare` is not started. */
export async function startMonitoredCluster(t: Teardown) {
  keepFilesInMemory(t);
  const { nodes, outside } = createTestCluster(t, 5);
  const [first, second, third, agent, spare] = nodes;
  const { address, enter } = first.namespace;
  const pebble = await startPebble(t, { directory: first.directory, address, enter, lifetimeSeconds: 180 });
  const [repository, backupConfig] = ['repository', 'backup.yaml'].map((name) => join(first.directory, name));
  createRepository(repository, 'a-long-password');
  writeFileSync(backupConfig, `repository: ${repository}\npassword: a-long-password\nschedule: 1m\n`);
  const receiver = await startNotificationReceiver(outside());
  for (const server of [first, second, third])
    server.configure(
      receiver.flag,
      ...[`--acme-server=${pebble.url}`, `--acme-ca-file=${pebble.caFile}`, '--acme-email=admin@shop.example'],
      `--backup-config=${backupConfig}`,
      `--max-stored-bytes=${maxStoredBytes}`,
      `--encryption-provider-config=${writeKeys(server, 'old')}`,
    );
  mountFileSystem(t, 'ext4', 256, join(first.dataDir, 'local-path'));
  mountFileSystem(t, 'ext4', 4096, third.dataDir);
  const overload = `--import=${new URL('overload.mjs', import.meta.url)}`;
  second.programs = { ...second.programs, balsad: second.programs.balsad.toSpliced(1, 0, overload) };

  await first.start(180_000);
  const prometheus = await startPrometheus(t, first, outside());
  await first.kubectl(['run', 'shop', '--image=balsa.local/demo:v1', '--port=80', '--expose']);
  const rule = '--rule=shop.example/*=shop:80,tls=shop';
  await first.kubectl(['create', 'ingress', 'shop', rule, '--annotation=kubernetes.io/tls-acme=true']);
  for (const server of [second, third]) await joinNode(server, first, 'server');
  await joinNode(agent, first, 'agent');
  for (const [name, prefers] of Object.entries({ db: first, files: agent })) {
    await first.apply(claim(name, { size: '200Mi' }), deploymentWithClaim(name, { prefers }));
    await inVolume(first, name, 'echo data > file');
  }
  await prometheus.targetsUp(5);
  return { first, second, third, agent, spare, pebble, repository, prometheus, receiver };
}

export type Cluster = Awaited<ReturnType<typeof startMonitoredCluster>>;
