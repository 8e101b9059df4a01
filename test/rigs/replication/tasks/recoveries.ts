// What users do when a copy, or the record of it, is lost.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../../../../scripts/lib/project-files.ts';
import type { StorageMachine } from '../../../harness/machines/storage-machine.ts';
import { volumeOf } from '../../../harness/volumes.ts';
import type { App } from './app.ts';

const outOfService = 'node.kubernetes.io/out-of-service';
/** `show` prints each peer's address before the node's own. */
export const disconnectAll = `drbdsetup show | grep -oE '[0-9.]+:[0-9]+' | tac | xargs -n 2 drbdsetup disconnect --force`;
const mountedVolumes = (machine: StorageMachine) => machine.sh('grep balsa-images /proc/mounts; true');

/** DRBD suspends the primary at once, as at the standby's reboot, and most likely in the middle of a flush. */
async function suddenDisconnect(app: App): Promise<void> {
  const flushes = `while sync -d ${Array(50).fill('file').join(' ')}; do :; done`;
  await app.run(`(${flushes}) > /dev/null 2>&1 &`);
  for (let round = 0; round < 4; round++) {
    const { standby } = await app.protectedPair();
    await standby.sh(disconnectAll);
    await app.write(`round-${round}`);
  }
  await app.protectedPair();
}

async function rebuild(app: App): Promise<void> {
  const { server, retry } = app.site;
  const { primary: lost, standby } = await app.protectedPair();
  await lost.cutPower();
  await app.reaches('Degraded');
  await app.write('alone');
  assert.equal((await server.balsactl('status')).code, 1);

  // The taint spares the rig the wait of ten minutes.
  await server.kubectl(['taint', 'node', lost.name, `${outOfService}=nodeshutdown:NoExecute`]);
  const rebuilt = await app.protectedPair();
  assert.equal(rebuilt.primary, standby);
  await lost.powerOn();
  await server.kubectl(['taint', 'node', lost.name, `${outOfService}-`]);
  await app.followAdvice('discard-copy', lost.name);
  await retry(
    'the kept copies are gone',
    async () => (await app.health()).every(({ copies }) => copies.length === 2),
    2000,
  );

  await server.balsactlOutput('volume', 'move', ...app.claims, `--to=${rebuilt.standby.name}`);
  await app.expect('alone');
}

async function outdatedCopy(app: App): Promise<void> {
  const { primary, standby } = await app.protectedPair();
  await standby.cutPower();
  await app.write('missed');
  await primary.cutPower();
  await standby.powerOn();
  await app.reaches('Waiting');
  assert.equal(await mountedVolumes(standby), '');

  await app.followAdvice('use-copy', standby.name);
  await app.expect('first');
  await primary.powerOn();
  await app.protectedPair();
  for (const { copies } of await app.health())
    assert.ok(copies.some(({ node, state }) => node === primary.name && state === 'Kept'));
}

/** The snapshot calls both copies current, although one has missed a write since. */
async function restoredStore(app: App): Promise<void> {
  const { server, options } = app.site;
  const { primary: old, standby } = await app.protectedPair();
  const snapshot = join(server.directory, 'monday.snapshot');
  await server.balsactlOutput('snapshot', 'save', snapshot);
  await old.cutPower();
  await app.reaches('Degraded');
  await app.write('tuesday');

  await server.stop();
  await server.balsactlOutput('snapshot', 'restore', snapshot, '--replace', ...server.identityFlags);
  await Promise.all([server.start(options.timeoutMs), old.powerOn()]);
  const isDisputed = async () => (await app.health()).every(({ message }) => message.includes('was restored'));
  await app.site.retry('the dispute shows', isDisputed, 2000);
  assert.equal(await mountedVolumes(old), '');

  await app.followAdvice('use-copy', standby.name);
  await app.expect('tuesday');
  await app.protectedPair();
}

async function readWithoutBalsa(app: App): Promise<void> {
  const guide = readFileSync(join(projectRoot, 'docs/guide/replicated-volumes.md'), 'utf8');
  const [, commands] = /## Read a copy without Balsa.*?```sh\n(.*?)```/s.exec(guide)!;
  const { name } = await volumeOf(app.site.server, app.name);
  const { standby } = await app.protectedPair();

  await standby.stopAll();
  // The machine's /mnt is the host's root, so the commands get their own mounts.
  const script = `${commands!.replace('pvc-1234', name)}cat /mnt/files/file; umount /mnt; rm /var/tmp/db.img`;
  assert.equal(await standby.sh(`unshare --mount sh -ec '${script}'`), 'first');
  await standby.startDaemon();
  await app.write('second');
  await app.protectedPair();
}

export const recoveryTasks = {
  'sudden-disconnect': suddenDisconnect,
  rebuild,
  'outdated-copy': outdatedCopy,
  'restored-store': restoredStore,
  'read-without-balsa': readWithoutBalsa,
};
