import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { ContainerState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { createLogger } from '../../lib/logger.ts';
import { DurableLayers } from './durable-layers.ts';

const image = (name, more = {}) => ({ names: [name], isComplete: true, isUnpacked: false, isPulled: false, ...more });

/** A containerd that has the layer `base`. */
function fakeNode(t: Test) {
  const file = join(t.testdir(), 'image-layers.json');
  const node = { snapshots: [], containers: [], shrunken: [], calls: [], images: [image('app')] };
  const add = async (key, parent?, isLayer = true) => node.snapshots.push({ key, parent, isLayer });
  const store = {
    snapshots: async () => [...node.snapshots],
    shrunkenLayers: async (chains) => {
      if (chains.flat().includes(node.unreadable)) throw new Error('Structure needs cleaning');
      return chains.flat().filter((key) => node.shrunken.includes(key));
    },
    async removeSnapshot(key) {
      node.snapshots = node.snapshots.filter((one) => one.key !== key);
      node.calls.push(`remove ${key}`);
    },
    removeLostBlobs: async () => {},
    removeLayer: ({ key }) => (key === 'stuck' ? Promise.reject(new Error('held')) : store.removeSnapshot(key)),
    images: async () => node.images,
    unpackImage: async () => node.calls.push('unpack'),
    removeImage: async ({ names }) => node.calls.push(`remove ${names}`),
    sync: async () => node.calls.push('sync'),
  };
  const runtime = {
    listPodSandboxes: async () => [],
    listContainers: async () => node.containers,
    imageLayers: async () => 'base',
  };
  async function start() {
    node.calls = [];
    const layers = new DurableLayers({
      store,
      runtime,
      file,
      importedIds: () => new Set(['imported']),
      logger: createLogger('test', 'silent'),
    });
    await layers.recover();
    return layers;
  }
  void add('base');
  return Object.assign(node, { add, start, file });
}

t.test('new layers are synced, also those of a failed pull', async (t) => {
  const node = fakeNode(t);
  const layers = await node.start();
  t.same(node.calls.splice(0), ['sync']);
  await layers.whileUnpacking(async () => {});
  t.same(node.calls, []);
  await t.rejects(
    layers.whileUnpacking(() => node.add('app', 'base').then(() => Promise.reject(new Error('reset')))),
    /reset/,
  );
  t.same(node.calls, ['sync']);
  await node.start();
  t.same(node.calls, []);
});

t.test('a layer that cannot be measured is kept and checked again, and others are repaired', async (t) => {
  const node = fakeNode(t);
  await node.start();
  for (const key of ['bad', 'small']) await node.add(key, 'base');
  Object.assign(node, { unreadable: 'bad', shrunken: ['bad', 'small'] });
  await node.start();
  t.same(node.calls, ['remove small', 'unpack']);
  node.unreadable = undefined;
  await node.start();
  t.same(node.calls, ['remove bad', 'unpack']);
});

t.test('only the layers of an interrupted pull are unpacked again', async (t) => {
  const node = fakeNode(t);
  await node.add('app', 'base');
  const layers = await node.start();
  node.snapshots.pop();
  await new Promise((begun) => void layers.whileUnpacking(() => new Promise(() => begun(true))));
  await layers.whileUnpacking(() => node.add('other', 'base'));
  await node.add('app', 'base');
  await node.add('extract', 'app', false);
  await node.start();
  t.same(node.calls, ['remove extract', 'remove app', 'unpack']);
});

t.test('a damaged layer is repaired once no container runs on it', async (t) => {
  const node = fakeNode(t);
  writeFileSync(node.file, '');
  await node.add('container', 'base', false);
  node.shrunken = ['base'];
  node.containers = [{ id: 'container', state: ContainerState.CONTAINER_RUNNING }];
  t.equal(await (await node.start()).repair('image'), false);
  t.equal(node.snapshots.length, 2);
  node.containers[0].state = ContainerState.CONTAINER_EXITED;
  await node.start();
  t.same(node.calls, ['remove container', 'remove base', 'unpack']);
});

t.test('the snapshot of an interrupted check is removed at the next start', async (t) => {
  const node = fakeNode(t);
  await node.start();
  await node.add('balsa-check-1', 'base', false);
  await node.add('container', 'base', false);
  await node.start();
  t.same(node.calls, ['remove balsa-check-1']);
});

t.test('an incomplete image is removed only if the node can get it again', async (t) => {
  const node = fakeNode(t);
  node.shrunken = ['base'];
  node.images = [
    image('by-ctr', { isComplete: false }),
    image('imported', { isComplete: false, isPulled: true }),
    image('pulled', { isComplete: false, isPulled: true }),
    image('balsa.local/pause:1', { isComplete: false }),
  ];
  const layers = await node.start();
  t.same(node.calls.splice(0), ['remove pulled', 'remove balsa.local/pause:1'], 'the only copy of a layer stays too');
  node.images = [image('imported')];
  t.equal(await layers.repair('imported'), true);
  t.same(node.calls, ['remove base', 'unpack']);
});

t.test('a layer that cannot be removed does not keep others from their repair', async (t) => {
  const node = fakeNode(t);
  await node.add('stuck');
  await node.add('app');
  node.shrunken = ['stuck', 'app'];
  await t.rejects(node.start(), /held/);
  t.same(node.calls, ['sync', 'remove app', 'unpack']);
});
