import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { pods, serviceaccounts } from '../../apimachinery/types/resources.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { overlayStore } from '../../store/overlay-store.ts';
import { serveApi } from '../testing/serve-api.ts';

t.test('a deletion that is overtaken between mark and removal spares the next pod of that name', async (t) => {
  const memory = new MemoryStore();
  const beforeRemoval: (() => Promise<void>)[] = [];
  const store = overlayStore(memory, {
    async txn(request) {
      if (request.success.some((operation) => 'deleteRange' in operation)) await beforeRemoval.pop()?.();
      return memory.txn(request);
    },
  });
  const { client } = await serveApi(t, { store });
  const key = { namespace: 'default', name: 'db-0' };
  await client.create(serviceaccounts, { metadata: { namespace: 'default', name: 'default' } });
  const { uid } = (await client.create(pods, pod('db-0'))).metadata;
  beforeRemoval.push(async () => {
    await client.delete(pods, key);
    await client.create(pods, pod('db-0'));
  });
  await client.delete(pods, key, { preconditions: { uid } });
  t.not((await client.get(pods, key)).metadata.uid, uid);
});
