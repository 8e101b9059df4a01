import { join } from 'node:path';
import t from 'tap';
import { Image } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { imageCollector } from '../testing/image-collector.ts';
import { sparingUsersImages } from './shared-images.ts';

t.test('garbage collection removes only the images that the kubelet has brought', async (t) => {
  const names = new Map([
    ['r.example/built:1', 'built'],
    ['r.example/updated:1', 'outdated'],
    ['r.example/mine:1', 'alias'],
  ]);
  const removed: string[] = [];
  const listImages = async () =>
    [...new Set(names.values())].map((id) =>
      Image.fromPartial({ id, repoTags: [...names.keys()].filter((name) => names.get(name) === id) }),
    );
  const cri = {
    listImages,
    listContainers: async () => [],
    imageStatus: async (ref) => (await listImages()).find(({ id }) => id === ref),
    removeImage: async (id) => void removed.push(id),
    async pullImage(name) {
      const id = /\/(\w+):/.exec(name)![1]!;
      names.set(name, id);
      return id;
    },
  };
  const file = join(t.testdir(), 'pulled-images.json');
  for (const id of ['pulled', 'pulled', 'tagged', 'updated', 'alias'])
    await sparingUsersImages(cri, file).pullImage(`r.example/${id}:1`, undefined, undefined);
  names.set('r.example/kept:1', 'tagged');
  await imageCollector(sparingUsersImages(cri, file)).collect(true);
  t.same(removed, ['pulled']);
});
