// What the repair of layers deletes, and what it keeps, when containerd fails. test/integration/kubelet/ has the real containerd.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { ContentService as Content } from '../../../proto/generated/containerd/content.ts';
import { ImagesService as Images } from '../../../proto/generated/containerd/images.ts';
import { LeasesService as Leases } from '../../../proto/generated/containerd/leases.ts';
import { Kind, SnapshotsService as Snapshots } from '../../../proto/generated/containerd/snapshots.ts';
import { createLogger } from '../../lib/logger.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { GrpcError, grpcStatus } from '../../transport/grpc/status.ts';
import { architecture } from '../node/host-facts.ts';
import { FakeContainerd } from '../testing/fake-containerd.ts';
import { ContainerdStore } from './containerd-store.ts';
import { DurableLayers } from './durable-layers.ts';

const layer = { key: 'top', parent: 'base', isLayer: true };
const unlabel = 'label {"containerd.io/gc.ref.snapshot.overlayfs":"base"}';
/** Its words are those of failures that are harmless, or that call for a collection. */
const misleading = new GrpcError(grpcStatus.unknown, 'not found: does not exist: snapshot with child');

/** A node after a power cut during a pull, with a pulled image whose layer `top` is in doubt. */
async function setUp(t: Test, snapshotter = 'io.containerd.snapshotter.v1.overlayfs') {
  // A socket's path must be short.
  const root = temporaryDirectory(t);
  const containerd = new FakeContainerd();
  const server = await containerd.listen(join(root, 'socket'));
  const directory = join(root, snapshotter);
  mkdirSync(directory);
  const store = Object.assign(new ContainerdStore(join(root, 'socket'), directory), { sync: async () => {} });
  t.teardown(async () => {
    store.close();
    await server.stop();
  });
  const gcLabel = { 'containerd.io/gc.ref.snapshot.overlayfs': 'top' };
  const config = containerd.addBlob('config.v1+json', { rootfs: { diff_ids: ['top'] } }, gcLabel);
  const tar = containerd.addBlob('layer.v1.tar', {});
  const source = { 'containerd.io/distribution.source.r.test': 'app' };
  const manifest = containerd.addBlob('manifest.v1+json', { config, layers: [tar] }, source);
  containerd.images.push({ name: `r.test/app@${manifest.digest}`, target: manifest });
  containerd.snapshots.push(
    { name: 'base', parent: '', kind: Kind.COMMITTED },
    { name: 'top', parent: 'base', kind: Kind.COMMITTED },
  );
  const file = join(root, 'image-layers.json');
  writeFileSync(file, JSON.stringify({ synced: ['base'], isUnpacking: true }));
  const runtime = {
    listPodSandboxes: async () => [],
    listContainers: async () => [],
    imageLayers: async () => 'top',
  };
  const logger = createLogger('test', 'silent');
  const recover = () => new DurableLayers({ store, runtime, file, importedIds: () => new Set(), logger }).recover();
  return { containerd, store, recover, directory, config, tar, manifest };
}

t.test('a layer in doubt is removed', async (t) => {
  const { containerd, recover } = await setUp(t);
  await recover();
  t.same(containerd.changes, [unlabel, 'remove snapshot top']);
});

for (const { path } of [Snapshots.list, Content.list, Content.read, Images.list])
  t.test(`nothing is removed if ${path} fails after its first message`, async (t) => {
    const { containerd, recover } = await setUp(t);
    containerd.failures.set(path, misleading);
    await t.rejects(recover(), { code: 'Unknown' });
    t.same(containerd.changes, []);
  });

t.test('an image with a torn manifest or config keeps its layers', async (t) => {
  for (const part of ['manifest', 'config']) {
    const node = await setUp(t);
    node.containerd.blobs.get(node[part].digest).data = Buffer.from('{"torn');
    await node.recover();
    t.same(node.containerd.changes, [], part);
  }
});

t.test('an incomplete image of an unknown snapshotter stays, with its layers', async (t) => {
  const { containerd, recover, tar } = await setUp(t, 'elsewhere');
  containerd.blobs.delete(tar.digest);
  await recover();
  t.same(containerd.changes, []);
});

t.test('only a blob that containerd cannot find loses its record', async (t) => {
  const { containerd, store, tar } = await setUp(t);
  containerd.blobs.get(tar.digest).data = undefined;
  await store.removeLostBlobs();
  t.same(containerd.changes.splice(0), [`remove blob ${tar.digest}`]);
  for (const blob of containerd.blobs.values()) blob.data = undefined;
  await t.rejects(store.removeLostBlobs(), /has no file of any image/);
  containerd.images.length = 0;
  containerd.failures.set(Images.list.path, misleading);
  await t.rejects(store.removeLostBlobs(), { code: 'Unknown' });
  t.same(containerd.changes, []);
});

t.test('only FailedPrecondition ends leases, and only those of interrupted pulls', async (t) => {
  const { containerd, store } = await setUp(t);
  const labels = { 'containerd.io/gc.expire': 'tomorrow' };
  const [before, after] = [1n, 1n << 40n].map((seconds) => ({ seconds, nanos: 0 }));
  containerd.leases.push(
    { id: 'interrupted', labels, createdAt: before },
    { id: 'in-flight', labels, createdAt: after },
    { id: 'undated', labels },
    { id: 'permanent', labels: {}, createdAt: before },
  );
  const removeLayer = async (failure: GrpcError) => {
    containerd.failures.set(Snapshots.remove.path, failure);
    const code = await store.removeLayer(layer).catch((error) => error.code);
    return [code, ...containerd.changes.splice(0).slice(2)];
  };
  const hasChild = new GrpcError(grpcStatus.failedPrecondition, '');
  t.same(await removeLayer(new GrpcError(grpcStatus.notFound, '')), [undefined]);
  t.same(await removeLayer(misleading), ['Unknown']);
  t.same(await removeLayer(hasChild), ['FailedPrecondition', 'remove lease interrupted', 'collect garbage']);
  containerd.failures.set(Leases.list.path, misleading);
  t.same(await removeLayer(hasChild), ['Unknown']);
});

t.test('a layer that cannot be measured does not count as shrunken', async (t) => {
  const { containerd, store, directory } = await setUp(t);
  const check = (path: string) => {
    containerd.mounts[0] = { type: 'overlay', source: 'overlay', options: [`lowerdir=${path}`] };
    return store.shrunkenLayers([['base']]);
  };
  t.same(await check(directory), ['base']);
  t.same(await check(join(directory, 'gone')), ['base']);
  await t.rejects(check(join(directory, 'x'.repeat(300))), /cannot measure the image layer base/);
  containerd.failures.set(Snapshots.usage.path, misleading);
  await t.rejects(check(directory), { code: 'Unknown' });
});

t.test("an index is judged by this node's entry", async (t) => {
  const { containerd, store, manifest } = await setUp(t);
  const absent = { ...manifest, digest: 'sha256:absent' };
  const on = (architecture: string, variant?: string) => ({ platform: { os: 'linux', architecture, variant } });
  const judge = async (...manifests: object[]) => {
    containerd.images[0].target = containerd.addBlob('index.v1+json', { manifests });
    return (await store.images())[0];
  };
  const others = [{}, on('386'), on('arm', 'v7'), on(architecture(), 'v99')].map((one) => ({ ...absent, ...one }));
  t.has(await judge(...others, { ...manifest, ...on(architecture()) }), { isComplete: true, isUnpacked: true });
  t.has(await judge(manifest), { isComplete: true });
  t.has(await judge({ ...manifest, ...on('unknown') }), { isComplete: false, isUnpacked: true, isPulled: false });
});
