// The steps of an image's repair, on a containerd without a node.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, renameSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t from 'tap';
import { ContainerdStore } from '../../../daemon/kubelet/images/containerd-store.ts';
import { ociArchive, tarOf } from '../../../daemon/kubelet/testing/image-archives.ts';
import { runProgram } from '../../../daemon/lib/run-program.ts';
import { eventually, requireRoot } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(300_000);

const directory = mkdtempSync(join(tmpdir(), 'balsa-layers-'));
const at = (path: string): string => join(directory, path);
const [socket, archive, blobs] = [at('socket'), at('image.tar'), at('root/io.containerd.content.v1.content/blobs')];
const disabled = ['grpc.v1.cri', 'internal.v1.opt', 'nri.v1.nri'].map((name) => `io.containerd.${name}`);
writeFileSync(at('config'), `version = 2\ndisabled_plugins = ${JSON.stringify(disabled)}\n`);
const places = [`--address=${socket}`, ...['config', 'root', 'state'].map((name) => `--${name}=${at(name)}`)];
const containerd = spawn('containerd', places, { stdio: 'ignore' });
const exited = once(containerd, 'exit');
containerd.unref();
t.teardown(async () => {
  containerd.ref();
  containerd.kill();
  await exited;
  rmSync(directory, { recursive: true });
});

const ctr = async (...args: string[]): Promise<string> =>
  (await runProgram('ctr', ['--namespace=k8s.io', `--address=${socket}`, ...args])).stdout;
const collectGarbage = () => ctr('leases', 'create', '--id=gc').then(() => ctr('leases', 'rm', '--sync', 'gc'));
const store = new ContainerdStore(socket, at('root/io.containerd.snapshotter.v1.overlayfs'));
const name = 'example.test:5000/app:1';
writeFileSync(archive, await tarOf(await ociArchive({ name })));
await eventually('containerd listens', async () => existsSync(socket));
await ctr('images', 'import', archive);
const [layer, image] = [(await store.snapshots())[0]!, (await store.images())[0]!];

await t.test('a layer with a garbage-collected child is unpacked again', async (t) => {
  await ctr('snapshots', 'view', 'child', layer.key);
  await collectGarbage();
  t.same(await store.snapshots(), [layer]);
  await ctr('leases', 'create', '--id=interrupted');
  await ctr('leases', 'create', '--id=permanent', '--expires=0');
  const restartedAt = new Date(Date.now() + 2000);
  utimesSync(socket, restartedAt, restartedAt);
  await store.removeLayer(layer);
  t.equal(await ctr('leases', 'list', '--quiet'), 'permanent\n');
  t.match(await store.images(), [{ isComplete: true, isUnpacked: false }]);
  await store.unpackImage(image);
  await collectGarbage();
  t.same(await store.snapshots(), [layer]);
});

await t.test('the parent of a removed layer stays', async (t) => {
  const label = 'containerd.io/gc.ref.snapshot.overlayfs';
  const config = (await ctr('content', 'list', '--quiet', `labels."${label}"`)).trim();
  await ctr('snapshots', 'prepare', 'draft', layer.key);
  await ctr('snapshots', 'commit', 'top', 'draft');
  await ctr('content', 'label', config, `${label}=top`);
  await store.removeLayer({ key: 'top', parent: layer.key, isLayer: true });
  await collectGarbage();
  t.same(await store.snapshots(), [layer]);
});

await t.test('blobs on a disk that is not mounted keep their records', async (t) => {
  renameSync(blobs, at('away'));
  await t.rejects(store.removeLostBlobs(), /has no file of any image/);
  renameSync(at('away'), blobs);
  t.same(await store.images(), [image]);
});

await t.test('an import brings back a lost blob', async (t) => {
  rmSync(join(blobs, layer.key.replace(':', '/')));
  await store.removeLostBlobs();
  t.match(await store.images(), [{ isComplete: false, isUnpacked: true }]);
  await ctr('images', 'import', archive);
  t.same(await store.images(), [image]);
});

await t.test('a pulled image has its registry in a label and in a name', async (t) => {
  await ctr('content', 'label', image.digest, 'containerd.io/distribution.source.example.test=app');
  t.match(await store.images(), [{ isPulled: false }]);
  await ctr('images', 'tag', name, `example.test:5000/app@${image.digest}`);
  t.match(await store.images(), [{ isPulled: true }]);
});
