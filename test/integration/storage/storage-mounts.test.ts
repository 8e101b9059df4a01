import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { removeTree } from '../../../daemon/host/files.ts';
import { isMountPoint, unmountBelow } from '../../../daemon/host/mount-table.ts';
import { pinSubPath } from '../../../daemon/kubelet/container/sub-path.ts';
import { localVolume } from '../../../daemon/kubelet/volumes/local-volume.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { inspectVolume, writeIdentity } from '../../../daemon/volumes/directories/node/identity.ts';
import { planVolumes } from '../../../daemon/volumes/directories/node/uninstall.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';

function sandbox(t: Test) {
  const root = temporaryDirectory(t);
  t.teardown(() => unmountBelow(root));
  const at = (path: string): string => join(root, path);
  const mount = (path: string, ...how: string[]): void => {
    mkdirSync(at(path), { recursive: true });
    execFileSync('mount', [...how, at(path)]);
  };
  const file = (path: string): string => {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), path);
    return at(path);
  };
  return { at, mount, file, disk: (path: string) => mount(path, '-t', 'tmpfs', 'tmpfs') };
}

/** Removing directories and pinning subPaths, with real mounts in a mount namespace of the test's own. */
if (inPrivateNetwork(t, import.meta.url)) {
  // Imported late, so that the process that only enters the private network does not load it.
  const { removeState } = await import('../../../daemon/node/clean.ts');
  t.test('nothing is removed through a mount, whatever links lead there', async (t) => {
    const { at, mount, file } = sandbox(t);
    const precious = file('share/file');
    mount('real/data/kubelet/nfs volume', '--bind', at('share'));
    symlinkSync(at('real'), at('link'));
    await t.rejects(removeTree(at('link/data')), /is still mounted/);
    await removeState(at('link/data'), []);
    t.notOk(existsSync(at('real/data')));
    t.ok(existsSync(precious));
  });

  t.test("a local volume is mounted in its pod's directory, and leaves without its data", async (t) => {
    const { at, mount, disk, file } = sandbox(t);
    disk('host');
    mount('host', '--make-shared');
    disk('host/volume/inner');
    const precious = ['inner/file', 'owned/file'].map((name) => file(`host/volume/${name}`));
    const directory = at('host/kubelet/pods/uid/volumes/kind/pv');
    const setUp = (path: string) =>
      localVolume.setUp({
        pod: { spec: {} },
        volume: {},
        persistent: { metadata: {}, spec: { local: { path } } },
        paths: { root: at('host/kubelet') },
        directory,
      } as never);
    // As release 0.1.1 has left it.
    mount('host/kubelet/pods/uid/volumes/kind/pv/mount', '--bind', at('host/volume'));
    t.match(await setUp(at('host/volume')), { path: directory, source: at('host/volume') });
    t.ok(existsSync(join(directory, 'inner/file')), 'with the mounts inside it');
    await localVolume.tearDown(directory);
    t.same([directory, ...precious].map(existsSync), [false, true, true]);

    await setUp(dirname(file('host/replaced/old')));
    rmSync(at('host/replaced'), { recursive: true });
    await setUp(dirname(file('host/replaced/new')));
    t.same(readdirSync(directory), ['new'], 'a directory that was deleted and made again');
    await localVolume.tearDown(directory);
    t.equal((await setUp(at('host'))).path, at('host'), "one that holds the kubelet's is used in place");
  });

  t.test('unmounting a recursive bind mount leaves the mounts of its source', async (t) => {
    const { at, mount, disk } = sandbox(t);
    disk('host');
    mount('host', '--make-shared');
    disk('host/disk');
    mount('pod/copy', '--rbind', at('host'));
    await unmountBelow(at('pod'));
    t.same(readdirSync(at('pod/copy')), []);
    t.ok(await isMountPoint(at('host/disk')));
  });

  t.test(
    "a data directory that is a mount point keeps other people's files and stays mounted; a disk for a volume is kept",
    async (t) => {
      const { at, file, disk } = sandbox(t);
      disk('data');
      file('data/pki/ca.key');
      file('data/photos/holiday');
      file('data/local-path/pvc-1_default_a/file');
      disk('data/local-path/pvc-2_default_a');
      const precious = file('data/local-path/pvc-2_default_a/file');
      const plan = await planVolumes(at('data'), false);
      t.same(plan, { deleted: [at('data/local-path/pvc-1_default_a')], kept: [dirname(precious)] });
      await removeState(at('data'), plan.kept);
      t.ok(await isMountPoint(at('data')));
      t.same(readdirSync(at('data')), ['local-path', 'photos']);
      t.same(readdirSync(at('data/local-path')), ['pvc-2_default_a']);
      t.ok(existsSync(precious));
    },
  );

  t.test('a volume on a disk of its own keeps its identity, and is missing without that disk', async (t) => {
    const { at, file, disk } = sandbox(t);
    const [deleted, own] = ['pvc-1', 'pvc-2'].map((name) => ({ path: at(`data/local-path/${name}_default_a`) }));
    file('data/local-path/pvc-1_default_a/file');
    file('data/local-path/pvc-2_default_a/outdated');
    disk('data/local-path/pvc-2_default_a');
    for (const volume of [deleted, own]) await writeIdentity(volume, 1);
    await removeState(at('data'), (await planVolumes(at('data'), false)).kept);
    t.same(readdirSync(at('data/local-path/.balsa-identities')), ['pvc-2_default_a']);
    t.same(await inspectVolume(own), { generation: 1, isCurrent: true });
    await unmountBelow(own.path);
    t.match(await inspectVolume(own), { problem: /lost the disk/ });
  });

  t.test('a disk that holds a volume keeps all its files, and a linked kubelet directory no mount', async (t) => {
    const { at, file, disk, mount } = sandbox(t);
    disk('data/disk');
    const [volume, other] = [dirname(file('data/disk/pvc-1_default_a/file')), file('data/disk/photos/holiday')];
    mount('moved/pods/uid/pv', '--bind', volume);
    symlinkSync(at('moved'), at('data/kubelet'));
    await removeState(at('data'), [volume]);
    t.same([join(volume, 'file'), other, at('moved/pods/uid/pv/file')].map(existsSync), [true, true, false]);
  });

  t.test('a pinned subPath stays what it was, and a link out of the volume is refused', async (t) => {
    const { at, file } = sandbox(t);
    file('volume/sub/own');
    file('outside/secret');
    await pinSubPath(at('volume'), 'sub', at('pins/0'));
    renameSync(at('volume/sub'), at('volume/moved'));
    symlinkSync(at('outside'), at('volume/sub'));
    t.same(readdirSync(at('pins/0')), ['own']);
    await t.rejects(pinSubPath(at('volume'), 'sub/new', at('pins/1')), /not within volume path/);
    symlinkSync(at('outside/dangling'), at('volume/dangling'));
    await t.rejects(pinSubPath(at('volume'), 'dangling', at('pins/1')), /not within volume path/);
    t.same(readdirSync(at('outside')), ['secret'], 'nothing is made outside');
    symlinkSync('moved/own', at('volume/inside'));
    await pinSubPath(at('volume'), 'inside', at('pins/0'));
    t.equal(
      execFileSync('cat', [at('pins/0')], { encoding: 'utf8' }),
      'volume/sub/own',
      'a file, in place of the directory',
    );
  });
}
