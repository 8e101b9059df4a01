import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t from 'tap';
import { readArchives } from '../../ctl/upgrade/archive-file.ts';
import { smallArchive } from '../../ctl/upgrade/testing/small-archive.ts';
import { version } from '../../daemon/lib/version.ts';
import { projectRoot } from '../lib/project-files.ts';

/** Keeps the archive in the current directory, prints the other arguments, and fails as after a rollback. */
const recordingBalsactl = '#!/bin/sh\ncp "$2" "$2.sha256" .; echo "$1 $3"; exit 3\n';

/** Unpacks `archive` as the image's layer is unpacked on one node, at the time `unpackedAt`, and runs the script there. */
async function runInImage(archive: string, unpackedAt: number) {
  const root = join(dirname(archive), `node-${unpackedAt}`);
  for (const name of ['bin', 'tmp']) mkdirSync(join(root, name), { recursive: true });
  execFileSync('tar', ['-xzf', archive, '-C', root]);
  writeFileSync(join(root, 'balsa/bin/balsactl'), recordingBalsactl, { mode: 0o755 });
  symlinkSync('../balsa/bin/balsactl', join(root, 'bin/balsactl'));
  utimesSync(join(root, 'balsa/libexec'), unpackedAt, unpackedAt);

  const { status, stdout } = spawnSync(join(projectRoot, 'deploy/container/balsa-upgrade'), ['--no-retry'], {
    cwd: root,
    env: { PATH: `${root}/bin:${process.env['PATH']}`, TMPDIR: join(root, 'tmp') },
    encoding: 'utf8',
  });
  const [packed] = await readArchives([join(root, 'balsa.tar.gz')], {});
  return { status, stdout, packed: packed!, leftOver: readdirSync(join(root, 'tmp')) };
}

t.test("the image's balsa-upgrade gives balsactl the same archive on every node", async (t) => {
  const archive = smallArchive(t.testdir());
  const first = await runInImage(archive, 1000);
  t.match(first.packed, { version, architecture: 'amd64' });
  t.same([first.stdout, first.status], ['upgrade --no-retry\n', 3], 'the arguments and the exit code pass through');
  t.same(first.leftOver, [], 'a failed pod keeps no archive');

  const second = await runInImage(archive, 2000);
  t.equal(second.packed.sha256, first.packed.sha256);
});
