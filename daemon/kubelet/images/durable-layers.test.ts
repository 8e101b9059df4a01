import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { ContainerState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { createLogger } from '../../lib/logger.ts';
import { DurableLayers } from './durable-layers.ts';

/** A containerd that has the layer `base`. */
function fakeNode(t: Test) {
  const file = join(t.testdir(), 'image-layers.json');
  const node = { snapshots: [], containers: [], shrunken: [], calls: [] };
  const add = async (key, parent?, isLayer = true) => node.snapshots.push({ key, parent, isLayer });
  const store = {
    snapshots: async () => [...node.snapshots],
    shrunkenLayers: async (chains) => chains.flat().filter((key) => node.shrunken.includes(key)),
    async removeSnapshot(key) {
      node.snapshots = node.snapshots.filter((one) => one.key !== key);
      node.calls.push(`remove ${key}`);
    },
    removeLostBlobs: async () => {},
    unpackImages: async () => node.calls.push('unpack') && [],
    sync: async () => node.calls.push('sync'),
  };
  const runtime = {
    listPodSandboxes: async () => [],
    listContainers: async () => node.containers,
    imageLayers: async () => 'base',
  };
  async function start() {
    node.calls = [];
    const layers = new DurableLayers({ store, runtime, file, logger: createLogger('test', 'silent') });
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
