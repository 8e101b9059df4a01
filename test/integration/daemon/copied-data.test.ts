// A copy of a running node's data directory is put back. The node works, or names a way out that does.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { eventuallyWithin } from '../../../daemon/lib/testing/eventually.ts';
import { demoPod } from '../../harness/manifests.ts';
import { cutPower } from '../../harness/reboot.ts';
import { createTestNodes, requireRoot } from '../../harness/test-node.ts';
import { claim } from '../../harness/volumes.ts';

requireRoot();
t.setTimeout(900_000);

const [node] = createTestNodes(t, 1);
const within = eventuallyWithin(120_000);
const copy = join(node.directory, 'copy');
const inData = (...names: string[]) => join(node.dataDir, ...names);
const db = demoPod('db', {
  securityContext: { runAsUser: 999 },
  volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
  container: {
    // The image's /tmp is writable only while its layer has the right modes.
    command: ['sh', '-ec', 'touch /tmp/lock; echo -n x >>/data/starts; exec sleep 9999'],
    volumeMounts: [{ name: 'data', mountPath: '/data', subPath: 'db' }],
  },
});
const volume = () => inData('local-path', readdirSync(inData('local-path')).find((name) => name.startsWith('pvc-'))!);
const hasStarts = (starts: string) =>
  within(`the pod has written ${starts}`, () => readFileSync(join(volume(), 'db/starts'), 'utf8') === starts);
const status = async () => (await node.balsactl('status')).stdout;

await t.test("no pod starts twice while containerd's root is away", async (t) => {
  await node.start();
  await node.apply(claim('data'), db);
  await hasStarts('x');
  await node.stop();
  const [root, away] = [inData('containerd/root'), join(node.directory, 'away')];
  renameSync(root, away);
  await t.rejects(node.start(), /has lost containerd's database while pods still run.*put that directory back/);

  renameSync(away, root);
  await node.start();
  t.equal(await node.kubectl(['exec', 'db', '--', 'cat', '/data/starts']), 'x');
});

await t.test('a copy by cp -a, put back while the pods run', async (t) => {
  // The store is copied at rest, because store-lost-files.test.ts has its races. The pod runs, with its mounts.
  await node.stop();
  await within('no file vanishes during the copy', () => spawnSync('cp', ['-aT', node.dataDir, copy]).status === 0);
  renameSync(node.dataDir, join(node.directory, 'old'));
  execFileSync('cp', ['-a', copy, node.dataDir]);
  await t.rejects(node.start(), /was replaced by a copy while its pods ran.*reboot/);

  await cutPower(node);
  await node.start();
  await hasStarts('xx');
  await node.kubectl(['delete', 'pod', 'db', '--timeout=60s']);
  await within("the pod's directory is removed", () => readdirSync(inData('kubelet/pods')).length === 0);

  const kept = inData('kubelet/copied-mounts');
  t.ok(
    readdirSync(kept).some((name) => existsSync(join(kept, name, 'db/starts'))),
    'no file is deleted',
  );
  t.match(await status(), `${kept} has a second copy`);
  rmSync(kept, { recursive: true });
  await within('the warning ends', async () => !(await status()).includes(kept));

  await cutPower(node);
  t.strictSame(readdirSync(inData('kubelet-memory')), [], 'no token stays on the disk');
});

await t.test('a copy by cp -r', async (t) => {
  rmSync(node.dataDir, { recursive: true });
  execFileSync('cp', ['-r', copy, node.dataDir]);
  await node.start();
  t.match(await status(), /copied without its owners.*chown.*recreate the pods, and remove \S+copy-marker/);

  await node.kubectl(['delete', 'pod', 'db', '--timeout=60s']);
  execFileSync('chown', ['-R', '999', volume()]);
  await node.apply(db);
  rmSync(inData('kubelet/copy-marker'));
  await hasStarts('xx');
  await within('the warning ends', async () => !(await status()).includes('without its owners'));
});

await t.test('a copy without the store and the kubeconfig begins no empty cluster, until it is cleaned', async (t) => {
  await node.stop();
  for (const name of ['store', 'admin.kubeconfig']) rmSync(inData(name), { recursive: true });
  await t.rejects(node.start(), /a cluster has run here.*balsad --clean --keep-volumes/);

  await node.balsad('--clean', '--keep-volumes');
  await node.start();
  t.equal(await node.kubectl(['get', 'pvc', '-o', 'name']), '');
  await hasStarts('xx');
});
