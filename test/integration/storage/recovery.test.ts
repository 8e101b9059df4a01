import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import { listBackups } from '../../../daemon/volumes/backups/restic/backups.ts';
import { rememberedBackupsFile } from '../../../daemon/volumes/directories/node/identity.ts';
import { killProcesses, runCommand } from '../../harness/commands.ts';
import { createRepository } from '../../harness/restic-repository.ts';
import { createTestNodes, eventually, onEtcd, requireRoot, type TestNode } from '../../harness/test-node.ts';
import { claim, deploymentWithClaim, inVolume, volumeOf } from '../../harness/volumes.ts';

/** docs/guide/backup.md: a cluster loses a namespace, its server and its agent, and each time gets its data back. */
requireRoot();
t.setTimeout(900_000);
const options = { timeout: 300_000, skip: onEtcd && 'an external etcd has no snapshots', bail: true };

const [server, agent, spare] = createTestNodes(t, 3);
const repository = join(spare.directory, 'repository');
const password = 'the-users-password';
createRepository(repository, password);
const opened = { location: repository, password, env: {} };

/** The agent's restic records its environment and its arguments. */
const resticCalls = join(agent.directory, 'restic-calls');
const realRestic = execFileSync('sh', ['-c', 'command -v restic'], { encoding: 'utf8' }).trim();
mkdirSync(join(agent.directory, 'bin'));
const recorder = `#!/bin/sh\n{ env; echo "$@"; } >> ${resticCalls}\nexec ${realRestic} "$@"\n`;
writeFileSync(join(agent.directory, 'bin/restic'), recorder, { mode: 0o755 });
const path = `PATH=${join(agent.directory, 'bin')}:${process.env.PATH}`;
agent.programs = { ...agent.programs, balsad: ['env', path, ...agent.programs.balsad] };

const restic = (location: string, itsPassword: string, ...args: string[]) =>
  runCommand('env', [`RESTIC_PASSWORD=${itsPassword}`, 'restic', '--no-cache', '--no-lock', '-r', location, ...args]);

async function succeeds(node: TestNode, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await node.balsactl(...args);
  if (code !== 0) throw new Error(`balsactl ${args.join(' ')}: exit ${code}\n${stdout}${stderr}\n${node.tail()}`);
  return stdout + stderr;
}

/** Its container records what it has found at its start. */
const command = ['sh', '-c', 'cd /data; ls >> starts; trap exit TERM; sleep 86400 & wait'];
const app = (name: string, prefers: TestNode, namespace = 'default') =>
  [claim(name), deploymentWithClaim(name, { prefers, container: { command } })].map((object) => ({
    ...object,
    metadata: { ...object.metadata, namespace },
  }));
const inShop = (node: TestNode, script: string) =>
  eventuallySucceeds(
    'cart runs',
    () => node.kubectl(['exec', '-n=shop', 'deploy/cart', '--', 'sh', '-ec', script]),
    120_000,
    500,
  );
/** A start on an empty directory lists only `starts`. */
const readData = 'cat /data/data; grep -cx data /data/starts';

await t.test('volumes and the cluster are backed up', options, async () => {
  const file = join(server.directory, 'backup.yaml');
  writeFileSync(file, `repository: ${repository}\npassword: ${password}\nschedule: 1000d\nkeep: 9\n`);
  server.configure(`--backup-config=${file}`);
  await server.start();
  await agent.start(90_000, [`--join=${server.namespace.address}`, `--token=${await server.createToken()}`]);
  await server.kubectl(['create', 'namespace', 'shop']);
  await server.apply(
    ...app('db', server),
    ...app('files', agent),
    ...app('cache', agent),
    ...app('cart', server, 'shop'),
  );
  await server.kubectl(['annotate', 'pvc', 'cache', 'balsa.io/backup=false']);
  await Promise.all([
    ...['db', 'files', 'cache'].map((name) => inVolume(server, name, `echo ${name} > data`)),
    inShop(server, 'echo cart | tee /data/data'),
  ]);
  await succeeds(server, 'volume', 'backup', '--all');
});

await t.test("an agent restores a server's backup, and never has the cluster's keys", options, async (t) => {
  const [ofServer] = await listBackups(opened, { claim: 'db' });
  const annotations = { 'volume.kubernetes.io/selected-node': agent.name };
  const dataSourceRef = { apiGroup: 'balsa.io', kind: 'VolumeBackup', name: ofServer.id };
  await server.apply(claim('copy', { annotations, dataSourceRef }));
  const restored = async () => readFileSync(join((await volumeOf(server, 'copy')).path, 'data'), 'utf8');
  t.equal(await eventually('the copy has its files', restored, 180_000, 500), 'db\n');
  t.equal((await volumeOf(server, 'copy')).node, agent.name);
  await server.kubectl(['delete', 'pvc', 'copy', '--wait=false']);

  const calls = readFileSync(resticCalls, 'utf8');
  t.match(calls, / backup .* restore /s);
  for (const secret of [password, repository]) t.notMatch(calls, secret);
  const known = new Set(calls.match(/(?<=^RESTIC_PASSWORD=).*/gm));
  t.equal(known.size, 2, 'a password for each of its volumes');
  for (const each of known) t.match(await restic(repository, each, 'snapshots'), { stderr: /wrong password/ });
  const [, token] = /^RESTIC_REPOSITORY=rest:https:..node:(\S+)@/m.exec(calls);
  const url = `https://node:${token}@${server.namespace.address}:6443/balsa-backup-gateway/config`;
  t.match(await agent.namespace.exec(['curl', '-sk', '--noproxy', '*', url]), /no backup or restore in flight/);

  const [{ storedIn, storedAs, path }] = await listBackups(opened, { claim: 'files' });
  t.match(await restic(join(repository, storedIn), password, 'dump', storedAs, `${path}/data`), { stdout: 'files\n' });
});

await t.test('after a disk image is put back, a restore names the backup that it missed', options, async (t) => {
  for (const name of ['db', 'files']) {
    const backUp = () => succeeds(server, 'volume', 'backup', name);
    const file = rememberedBackupsFile((await volumeOf(server, name)).path);
    const image = readFileSync(file);
    const before = await backUp();
    t.notMatch(before, /disk image/);
    const [, missed] = /backup ([0-9a-f]{8})/.exec(before);

    writeFileSync(file, image);
    t.match(await backUp(), `may lack the writes in backup ${missed}`);
    t.match(await server.balsactl('volume', 'restore', name), { stderr: `--backup ${missed}` });
  }
});

await t.test('undo of a namespace brings its claim back with the last backup', options, async (t) => {
  await server.kubectl(['delete', 'namespace', 'shop']);
  const [{ id }] = JSON.parse(await succeeds(server, 'volume', 'trash', '-n', 'shop', '-o', 'json'));
  await succeeds(server, 'volume', 'erase', id, '-n', 'shop', '--yes');
  t.match(await succeeds(server, 'undo', 'namespace/shop', '--dry-run', '--no-backup'), /its data does not come back/);
  t.match(
    await succeeds(server, 'undo', 'namespace/shop', '--yes'),
    /gets the files of backup \w{8}, which is \w+ old/,
  );
  t.equal(await inShop(server, readData), 'cart\n1\n');
});

await t.test('one command restores the cluster on another machine', options, async (t) => {
  await server.kill();
  killProcesses(server.ownProcesses());
  const restore = (password: string) => {
    const variables = [`RESTIC_REPOSITORY=${repository}`, `RESTIC_PASSWORD=${password}`];
    const flags = [`--data-dir=${spare.dataDir}`, `--node-name=${spare.name}`, `--node-ip=${spare.namespace.address}`];
    const words = ['env', ...variables, ...spare.programs.balsactl, 'snapshot', 'restore', ...flags];
    return runCommand(...spare.namespace.enter(words), { timeout: 120_000 });
  };
  t.match(await restore('wrong'), { code: 1, stderr: /password/ });
  t.same(readdirSync(spare.dataDir), []);
  const { code, stdout, stderr } = await restore(password);
  t.equal(code, 0, stderr);
  t.match(stdout, /default.db: backup \w{8} .* may have later writes/);
  t.match(
    stdout,
    /default.cache +\S+ +none +stays\n(default.copy .*\n)?default.db +\S+ +\w{8} +\w+ +\w+ +restore here\ndefault.files .* stays/,
  );
  await spare.start();
  const withEvents = async (error: Error) => {
    throw new Error(`${await spare.kubectl(['get', 'events', '--field-selector=type=Warning'])}\n${error.message}`);
  };
  t.equal(await inVolume(spare, 'db', readData).catch(withEvents), 'db\n1\n');
  t.equal(await inShop(spare, readData), 'cart\n1\n');
  t.equal((await volumeOf(spare, 'files')).node, agent.name);
});

await t.test("a lost node's volumes are restored, and its copy is kept until it is removed", options, async (t) => {
  const old = await volumeOf(spare, 'files');
  const order = (from: TestNode, to: TestNode) => ['volume', 'restore', `--from-node=${from.name}`, `--to=${to.name}`];
  t.match(await spare.balsactl(...order(spare, agent), '--yes'), { code: 1, stderr: /is Ready/ });
  await agent.kill();
  await spare.kubectl(['delete', 'node', agent.name]);
  t.match(
    await succeeds(spare, ...order(agent, spare), '--yes'),
    /files +\w{8} +\w+ +\w+\n.*cache is not restored: it has no backup/s,
  );
  t.equal(await inVolume(spare, 'files', readData), 'files\n1\n');

  await agent.start(90_000, [`--join=${spare.namespace.address}`]);
  t.equal(await inVolume(spare, 'cache', 'cat data'), 'cache\n', 'the volume without a backup was left alone');
  const isListed = async () => /Superseded +default.files/.test(await succeeds(spare, 'volume', 'list'));
  await eventually('the copy is listed', isListed, 120_000, 500);
  t.equal(readFileSync(join(old.path, 'data'), 'utf8'), 'files\n');
  const remove = () => succeeds(spare, 'volume', 'remove', old.name, `--node=${agent.name}`, '--yes');
  await eventuallySucceeds('the old pod has ended, and its copy is removed', remove, 120_000, 500);
  t.same([existsSync(old.path), await isListed()], [false, false]);
  t.equal(await inVolume(spare, 'files', 'cat data'), 'files\n');
});
