// The steps of an image's repair, on a containerd without a node.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, renameSync, rmSync, truncateSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import t from 'tap';
import { ContainerdStore } from '../../../daemon/kubelet/images/containerd-store.ts';
import { importArchive } from '../../../daemon/kubelet/images/import-archive.ts';
import { architecture } from '../../../daemon/kubelet/node/host-facts.ts';
import { dockerArchive, ociArchive, tarOf } from '../../../daemon/kubelet/testing/image-archives.ts';
import { runProgram } from '../../../daemon/lib/run-program.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { eventually, requireRoot } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(300_000);

const directory = temporaryDirectory(t);
const at = (path: string): string => join(directory, path);
const [socket, archive, blobs] = [at('socket'), at('image.tar'), at('root/io.containerd.content.v1.content/blobs')];
const disabled = ['grpc.v1.cri', 'internal.v1.opt', 'nri.v1.nri'].map((name) => `io.containerd.${name}`);
writeFileSync(at('config'), `version = 2\ndisabled_plugins = ${JSON.stringify(disabled)}\n`);
const places = [`--address=${socket}`, ...['config', 'root', 'state'].map((name) => `--${name}=${at(name)}`)];
const containerd = spawn('containerd', places, { stdio: 'ignore' });
const exited = once(containerd, 'exit');
containerd.unref();
t.teardown(async () => {
  store.close();
  containerd.ref();
  containerd.kill();
  await exited;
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

await t.test('an image volume unpacks its image, and a truncated file shrinks the layer', async (t) => {
  await store.removeLayer(layer);
  const [mount] = await store.viewImage('/a volume', name, layer.key);
  await collectGarbage();
  t.match(await store.snapshots(), [{ key: '/a volume', parent: layer.key, isLayer: false }, layer]);
  t.same(await store.shrunkenLayers([[layer.key]]), []);
  truncateSync(join(mount.source, 'hello'));
  t.same(await store.shrunkenLayers([[layer.key]]), [layer.key]);
});

await t.test("a container's directories", async (t) => {
  await ctr('snapshots', 'prepare', 'container', layer.key);
  const { signal } = new AbortController();
  t.same(await store.directoriesOfContainer('container', signal), await store.layerDirectories(layer.key));
  t.same(readdirSync(await store.writableDirectoryOf('container', signal)), []);
  await t.rejects(store.writableDirectoryOf('gone', signal), { code: 'NotFound' });
  await store.removeSnapshot('gone');
});

await t.test('an image is removed under all its names', async (t) => {
  await store.removeImage((await store.images())[0]!);
  t.equal(await ctr('images', 'list', '--quiet'), '');
});

await t.test('an image of several layers has the top layer that containerd gave it', async (t) => {
  const signal = new AbortController().signal;
  const [first, second] = await Promise.all(['a', 'b'].map((file) => dockerArchive({ files: { [file]: file } })));
  const paths = [first, second].map((files) => Object.keys(files)[0]);
  const rootfs = { type: 'layers', diff_ids: paths.map((path) => `sha256:${dirname(path)}`) };
  const input = await tarOf({
    ...first,
    ...second,
    'config.json': JSON.stringify({ os: 'linux', architecture: architecture(), rootfs }),
    'manifest.json': JSON.stringify([{ Config: 'config.json', RepoTags: [name], Layers: paths }]),
  });
  await importArchive(Readable.from([input]), { socket, signal, onImages: () => {} });
  t.match(await store.images(), [{ names: [name], isComplete: true, isUnpacked: true }]);
});

await t.test('damage is found by comparing the records with the files', async (t) => {
  const top = (await store.snapshots()).find(({ isLayer, parent }) => isLayer && parent)!;
  const [upper, lower] = await store.layerDirectories(top.key);
  const manifest = join(blobs, (await store.images())[0]!.digest.replace(':', '/'));
  for (const path of [upper, lower, dirname(dirname(lower)), manifest]) {
    renameSync(path, at('intact'));
    t.ok(await store.findDamage(name), `${path} is missing`);
    writeFileSync(path, '{}');
    t.ok(await store.findDamage(name), `${path} is another file`);
    rmSync(path);
    renameSync(at('intact'), path);
    t.equal(await store.findDamage(name), undefined, `${path} is back`);
  }
  t.equal(await store.findDamage('removed.test/app:1'), undefined);

  await store.removeLayer(top);
  t.equal(await store.findDamage(name), undefined, 'an image need not be unpacked');
  await store.unpackImage((await store.images())[0]!);
  await store.removeSnapshot(top.key);
  t.match(await store.findDamage(name), 'has lost its record');
});

await t.test('a layer that has lost its files is damaged, but not one that never had any', async (t) => {
  const importWith = async (files: Record<string, string>) => {
    writeFileSync(archive, await tarOf(await ociArchive({ name, files })));
    await ctr('images', 'import', archive);
  };
  await importWith({});
  t.equal(await store.findDamage(name), undefined);

  await importWith({ large: 'x'.repeat(200_000) });
  t.equal(await store.findDamage(name), undefined);
  const snapshots = at('root/io.containerd.snapshotter.v1.overlayfs/snapshots');
  for (const id of readdirSync(snapshots)) rmSync(join(snapshots, id, 'fs/large'), { force: true });
  t.match(await store.findDamage(name), 'has lost its files');
});
