// `balsactl migrate volumes`: the files of another cluster's volumes fill the volumes that wait for them.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { importedVolume } from '../../../ctl/migrate/volumes/imported-volume.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { sh } from '../../harness/commands.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';
import {
  claim,
  deploymentWithClaim,
  inVolume,
  manifestOf,
  mountFileSystem,
  volumeOf,
  writeOddFiles,
} from '../../harness/volumes.ts';
import { writeOldImages } from './old-images.ts';

requireRoot();
t.setTimeout(600_000);

t.test('volumes are filled from the directories of another cluster', async (t) => {
  t.setTimeout(600_000);
  const node = createTestNode(t);
  const storage = temporaryDirectory(t);
  const smallDisk = mountFileSystem(t, 'ext4', 16);
  await node.start(180_000);

  const oldOf = (name: string): string => join(storage, name);
  const newOf = (name: string, root = join(node.dataDir, 'local-path')) => join(root, `pvc-${name}_default_${name}`);
  const copy = (...flags: string[]) => node.balsactl('migrate', 'volumes', ...flags);
  function waiting(name: string, { root, spec, machine }: { root?: string; spec?: object; machine?: string[] } = {}) {
    const volume = {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: `pvc-${name}`, annotations: { 'pv.kubernetes.io/provisioned-by': 'rancher.io/local-path' } },
      spec: {
        capacity: { storage: '1Mi' },
        accessModes: ['ReadWriteOnce'],
        storageClassName: 'local-path',
        persistentVolumeReclaimPolicy: 'Delete',
        claimRef: { namespace: 'default', name },
        local: { path: oldOf(name) },
        ...spec,
      },
    };
    return importedVolume({ volume, from: { node: 'old', path: oldOf(name), machine } }, node.name, newOf(name, root));
  }
  const create = (...items: object[]) =>
    node.kubectl(['create', '-f', '-'], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });

  mkdirSync(oldOf('db'));
  writeOddFiles(oldOf('db'));
  sh('echo 1111 > row; chown 70:71 .; chmod 2770 .', oldOf('db'));
  await create(waiting('db'), claim('db'));
  // An import stores claims that are bound. The scheduler would choose a node for one that is not.
  await node.kubectl(['wait', 'pvc/db', '--for=jsonpath={.status.phase}=Bound', '--timeout=90s']);
  await create(deploymentWithClaim('db'));

  await t.test('a volume that waits is explained', async (t) => {
    const status = await node.balsactl('status');
    t.equal(status.code, 1);
    const advice = /default\/db: it waits for the files in \S+db on the old node old.* balsactl migrate volumes/;
    t.match(status.stdout, advice);
    const { stdout, stderr } = await node.balsactl('volume', 'list');
    t.match(stdout, new RegExp(`${newOf('db')} .* Import:Fill`));
    t.match(stderr, advice);
    const why = async () => /balsactl migrate volumes/.test((await node.balsactl('why', 'deployment/db')).stdout);
    await eventually('why names the command', why, 60_000, 500);
  });

  await t.test('while an old pod runs, the copy is only prepared', async (t) => {
    const script = 'mount --bind "$1" /mnt; echo mounted; exec cat';
    const pod = spawn('unshare', ['-m', 'sh', '-ec', script, 'sh', oldOf('db')]);
    try {
      await once(pod.stdout, 'data');
      const refused = await copy();
      t.equal(refused.code, 1);
      t.match(refused.stderr, new RegExp(`the process ${pod.pid} .* mounted on /mnt.*k3s-killall.sh`));
      const prepared = await copy('--prepare');
      t.equal(prepared.code, 0, prepared.stderr);
      t.notOk(existsSync(newOf('db')));
      t.equal(await node.kubectl(['get', 'pods', '-o', 'jsonpath={.items[*].spec.nodeName}']), '');
    } finally {
      pod.stdin.end();
      await once(pod, 'close');
    }
  });

  await t.test('the copy equals the old directory, which does not change', async (t) => {
    sh('cp -p row /tmp/row.$$; echo 2222 > row; touch -r /tmp/row.$$ row; rm /tmp/row.$$ nothing', oldOf('db'));
    const manifest = manifestOf(oldOf('db'));
    // A read would change an access time that is older than the mtime. So would that of `find`, which is why it is set last.
    sh('touch -a -d 1990-01-01 . deep row random', oldOf('db'));
    const times = () => sh("stat -c '%n %x %y %z %h' . deep row random", oldOf('db'));
    const before = times();
    const { code, stdout, stderr } = await copy();
    t.same([code, stdout], [0, '1 volume copied, 0 waiting\n'], stderr);
    t.equal(times(), before);
    t.same(manifestOf(newOf('db')), manifest);
    t.equal(await inVolume(node, 'db', 'cat row; echo 3333 > row'), '2222\n');
    t.equal((await copy()).stdout, '0 volumes copied, 0 waiting\n');
    t.equal(readFileSync(join(newOf('db'), 'row'), 'utf8'), '3333\n');
    await node.kubectl(['delete', 'deployment/db', 'pvc/db', 'pv/pvc-db']);
    t.notOk(existsSync(newOf('db')));
    t.same(manifestOf(oldOf('db')), manifest);
  });

  await t.test('a volume whose files cannot be copied waits, and holds up no other', async (t) => {
    for (const name of ['empty', 'large', 'retained', 'foreign', 'unused']) mkdirSync(oldOf(name), 0o755);
    chmodSync(oldOf('unused'), 0o777);
    for (const name of ['retained', 'foreign']) writeFileSync(join(oldOf(name), 'row'), name);
    sh('fallocate -l 20M file', oldOf('large'));
    const claimRef = { namespace: 'default', name: 'retained', uid: 'gone' };
    await create(
      ...['empty', 'missing', 'unused'].flatMap((name) => [waiting(name), claim(name)]),
      waiting('large', { root: smallDisk }),
      waiting('retained', { spec: { claimRef, persistentVolumeReclaimPolicy: 'Retain' } }),
      waiting('foreign', { machine: ['another-machine'], spec: { claimRef: undefined } }),
    );
    await node.kubectl(['wait', 'pv/pvc-retained', '--for=jsonpath={.status.phase}=Released', '--timeout=90s']);
    const { code, stdout, stderr } = await copy();
    t.same([code, stdout], [1, '2 volumes copied, 4 waiting\n'], stderr);
    t.equal(
      statSync(newOf('unused')).mode & 0o777,
      0o777,
      "a provisioner's empty directory is a volume like any other",
    );
    t.match(stderr, /empty is empty.* balsactl volume accept pvc-empty/);
    t.match(stderr, /missing is not on this machine.* balsactl volume accept pvc-missing/);
    t.match(stderr, /default\/large waits: .*not enough free space/);
    t.match(stderr, /foreign on this machine may be an earlier copy.* --old-node old/);
    await copy('--old-node', 'old');
    for (const name of ['retained', 'foreign']) t.equal(readFileSync(join(newOf(name), 'row'), 'utf8'), name);
    for (const name of ['empty', 'missing']) t.notOk(existsSync(newOf(name)));
  });

  await t.test('a volume that waits can be given up, or deleted', async (t) => {
    const { code, stderr } = await node.balsactl('volume', 'accept', 'pvc-empty');
    t.equal(code, 0, stderr);
    t.same(readdirSync(newOf('empty')), []);
    await volumeOf(node, 'missing');
    await node.kubectl(['delete', 'pvc/missing', 'pv/pvc-missing']);
    t.notOk(existsSync(newOf('missing')));
  });

  await t.test("k3s's images come along once, and a pulled one does not become an imported one", async (t) => {
    const dataDir = oldOf('k3s');
    mkdirSync(dataDir);
    await writeOldImages(dataDir, {
      'r.test/built': 'imported',
      'r.test/offline': 'preloaded',
      'r.test/used': 'pulled',
      'r.test/stale': 'pulled',
    });
    await node.kubectl(['-n=kube-public', 'create', 'deployment', 'idle', '--replicas=0', '--image=r.test/used:1']);
    process.env['K3S_DATA_DIR'] = dataDir;
    t.teardown(() => delete process.env['K3S_DATA_DIR']);
    const manifest = manifestOf(join(dataDir, 'agent'));
    const copyImages = async () => JSON.parse((await copy('--output=json')).stdout).images;
    t.same(await copyImages(), { copied: ['r.test/used:1', 'r.test/built:1', 'r.test/offline:1'], failed: [] });
    const listed = JSON.parse((await node.balsactl('image', 'list', '--output=json')).stdout);
    t.same(
      listed.filter(({ name }) => name.startsWith('r.test/')).map(({ name, imported }) => `${name} ${imported}`),
      ['r.test/built:1 true', 'r.test/offline:1 true', 'r.test/used:1 false'],
    );
    t.same(await copyImages(), { copied: [], failed: [] });
    t.same(manifestOf(join(dataDir, 'agent')), manifest);
  });
});
