// A node's part of `balsactl upgrade`, on a disk of its own and with a stand-in for systemd.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { crowdedJournal } from '../../../ctl/installation/testing/crowded-journal.ts';
import { smallArchive } from '../../../ctl/upgrade/testing/small-archive.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { runProgram } from '../../../daemon/lib/run-program.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { NodeUpgrader } from '../../../daemon/upgrade/node-upgrader.ts';
import { UpgradeStep_Action as Action, UpgradeStep } from '../../../proto/generated/balsa/control/v1/upgrades.ts';
import { unmountBelow } from '../../harness/namespace.ts';
import { eventually, requireRoot } from '../../harness/test-node.ts';

requireRoot();

const programs = {
  // A copy of the device lacks what is only in the page cache.
  'cut-power': '[ ! -d cuts ] || cp --sparse=always image "cuts/$(date +%s%N)"',
  sync: '/bin/sync "$@"; cut-power',
  journalctl: crowdedJournal,
  systemctl: `case $* in
    show*) cat pid ;;
    enable*) ln -sf balsa-upgrade.service disk/units/enabled ;;
    disable*) rm -f disk/units/enabled; sync disk/units ;;
    *start*balsad.service) readlink disk/balsa/current >started; exec sh disk/balsa/current/bin/balsad ;;
  esac`,
};

/** A host with an old release, and an archive whose daemon is the script `balsad`. */
function createHost(t: Test, balsad: string) {
  const root = temporaryDirectory(t);
  t.teardown(() => {
    unmountBelow(root);
  });
  const env = { PATH: `${root}/bin:${process.env['PATH']}` };
  const sh = (script: string) => execFileSync('sh', ['-ec', script], { cwd: root, encoding: 'utf8' }).trim();
  mkdirSync(join(root, 'bin'));
  for (const [name, script] of Object.entries(programs))
    writeFileSync(join(root, 'bin', name), `#!/bin/sh -e\ncd ${root}\n${script}\n`, { mode: 0o755 });
  sh(`echo ${process.pid} >pid; truncate -s 4M image; mkfs.ext4 -q image; mkdir disk; mount -o loop,noauto_da_alloc image disk
    cd disk; mkdir balsa units; echo old unit >units/balsad.service; cd balsa
    tar -xzf ${smallArchive(root)}; mv balsa release-before; ln -s release-before current; sync -f .`);
  const archive = smallArchive(root, { 'bin/balsad': balsad });
  const sha256 = readFileSync(`${archive}.sha256`, 'utf8').slice(0, 64);
  const unitDirectory = join(root, 'disk/units');
  const config = { nodeName: 'n', remoteUpgrade: true };
  const take = (action: Action, fields: Partial<UpgradeStep> = {}) =>
    new NodeUpgrader(
      { config, components: () => [], logger: createLogger('upgrade', 'silent') },
      { release: realpathSync(join(root, 'disk/balsa/current')), unitDirectory, env },
    ).take(UpgradeStep.create({ node: 'n', action, sha256, ...fields }));
  return {
    root,
    config,
    sh,
    take,
    /** The unit, and the daemon's script. */
    installed: () => sh('cat disk/units/balsad.service disk/balsa/current/bin/balsad'),
    /** Repeats each step, as after a lost answer. */
    async arm(timeoutSeconds = 100) {
      const bytes = readFileSync(archive);
      await take(Action.UPLOAD, { chunk: bytes.subarray(0, 100) });
      for (const action of [Action.UPLOAD, Action.UNPACK, Action.TRY].flatMap((one) => [one, one]))
        await take(action, { offset: 100n, chunk: bytes.subarray(100), timeoutSeconds });
    },
    /** Runs a line of the guard's unit, if that is enabled. */
    async run(key: 'ExecStartPre' | 'ExecStart') {
      if (!existsSync(join(unitDirectory, 'enabled'))) return;
      await runProgram('sh', ['-c', sh(`sed -n 's/^${key}=//p' disk/units/enabled`)], { env });
    },
  };
}

type Host = ReturnType<typeof createHost>;
const before = 'old unit\ntrue';

/** Boots every copy of the disk. Returns the phases that were cut. */
async function bootAfterCuts(t: Test, host: Host, kept?: string): Promise<string[]> {
  const phases = new Set<string>();
  host.sh('mv cuts images; echo 0 >pid');
  for (const image of readdirSync(join(host.root, 'images')).sort()) {
    const phase = host.sh(
      `umount disk; mount -o loop images/${image} disk; readlink disk/balsa/.upgrade/phase || echo none`,
    );
    phases.add(phase);
    const expected = ['keeping', 'kept'].includes(phase) ? kept : before;
    await host.run('ExecStartPre');
    t.equal(host.installed(), expected, `${phase}: what balsad boots from`);
    await host.run('ExecStart');
    t.equal(host.installed(), expected, `${phase}: what stays`);
    t.match(host.sh('ls disk/balsa'), /^current\nrelease-\w{6}$/);
  }
  return [...phases];
}

await t.test('a confirmed release is kept, and a power cut before that brings the old one back', async (t) => {
  const host = createHost(t, ': new');
  host.sh('mkdir cuts');
  await host.arm();
  await t.rejects(host.take(Action.CONFIRM), /not the one that runs/);
  const guard = host.run('ExecStart');
  await eventually('the restart', async () => existsSync(join(host.root, 'started')));
  await host.take(Action.CONFIRM);
  await guard;
  t.match(await host.take(Action.DESCRIBE), { sha256: /^\w{64}$/, attempt: { phase: 'kept' } });
  t.equal(host.sh('ls -A disk/units'), 'balsad.service');
  t.same(await bootAfterCuts(t, host, 'new unit\n: new'), ['none', 'staged', 'armed', 'trying', 'keeping', 'kept']);
});

await t.test('a power cut during the return does not end it', async (t) => {
  const host = createHost(t, 'false');
  await host.arm();
  host.sh('mkdir cuts');
  await host.run('ExecStart');
  t.same(await bootAfterCuts(t, host), ['trying', 'returning', 'returned']);
});

for (const [name, balsad, seconds, reason] of [
  ['crashes', 'false', 100, /failed to start.*last words/s],
  ['hangs', 'exec sleep 100', 1, /not Ready within 1 s/],
  ['ends after its start', 'echo 0 >pid', 100, /ended after its start/],
  ['is not confirmed', ': new', 1, /within 1 s/],
  ['fills the disk', 'cat /dev/zero >disk/a; sync -f disk; dd if=/dev/zero of=disk/b bs=512', 100, /^/],
] as const)
  await t.test(`the node returns from a release that ${name}`, async (t) => {
    const host = createHost(t, balsad);
    await host.arm(seconds);
    await host.run('ExecStart');
    t.equal(host.installed(), before);
    t.equal(host.sh(`echo ${process.pid} >pid; cat started`), 'release-before');
    t.match(await host.take(Action.DESCRIBE), { attempt: { phase: 'returned', reason } });
  });

await t.test('the node itself refuses', async (t) => {
  const host = createHost(t, ': new');
  await t.rejects(host.take(Action.TRY), /not unpacked/);
  await t.rejects(host.take(Action.UPLOAD, { offset: 9n }), /interfered/);
  await t.rejects(host.take(Action.UPLOAD, { node: 'other' }), /in place of other/);
  await host.take(Action.UPLOAD, { chunk: Buffer.from('damaged') });
  await t.rejects(host.take(Action.UNPACK), /another SHA-256/);
  t.equal(host.sh('ls -A disk/balsa'), 'current\nrelease-before');
  await host.arm();
  await t.rejects(host.take(Action.UNPACK, { sha256: '0'.repeat(64) }), /in progress/);
  host.sh('echo 1 >pid');
  await t.rejects(host.take(Action.UPLOAD), /does not run as balsad.service/);
  host.config.remoteUpgrade = false;
  await t.rejects(host.take(Action.UPLOAD), /opted out/);
});
