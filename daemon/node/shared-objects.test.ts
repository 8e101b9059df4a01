import t from 'tap';
import { services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createObjectSharing } from './shared-objects.ts';

const service = (name: string, port = 80) => ({
  metadata: { name, uid: name, resourceVersion: '1' },
  spec: { ports: [{ port }] },
});

/** As over HTTPS, each answer is a copy. */
const clientOf = (...objects: object[]): ApiClient =>
  ({
    list: async () => ({ metadata: {}, items: structuredClone(objects) }),
    async *watch() {
      for (const object of objects) yield { type: 'MODIFIED', object: structuredClone(object) };
    },
  }) as unknown as ApiClient;

t.test('what several clients receive is in memory once', async (t) => {
  const sharing = createObjectSharing();
  const { items } = await sharing(clientOf(service('a'), service('b'))).list(services);
  t.strictSame(items, [service('a'), service('b')]);
  t.equal(items[0]!.spec, items[1]!.spec, 'equal parts of different objects');

  const other = sharing(clientOf(service('a')));
  const listed = (await other.list(services)).items;
  t.equal(listed.length, 1, 'a client gets only what the server sent to it');
  t.equal(listed[0], items[0]);
  const watched = await other.watch(services)[Symbol.asyncIterator]().next();
  t.equal(watched.value.object, items[0]);
});

t.test('other content under the same resource version is another object', async (t) => {
  const sharing = createObjectSharing();
  const before = await sharing(clientOf(service('a'))).list(services);
  const after = await sharing(clientOf(service('a', 81))).list(services);
  t.strictSame([...before.items, ...after.items], [service('a'), service('a', 81)]);
});
