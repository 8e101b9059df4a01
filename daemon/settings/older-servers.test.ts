import t from 'tap';
import { MemoryStore } from '../store/memory-store.ts';
import { olderServers } from './older-servers.ts';

t.test('a member counts as older until it reports the flag, and a removed server does not count', async (t) => {
  const store = Object.assign(new MemoryStore(), { members: async () => [{ name: 'old' }, { name: 'new' }] });
  t.same(await olderServers(store), []);
  const servers = { old: { sendsMail: true }, removed: {}, new: { keepsNewerFields: true } };
  const value = Buffer.from(JSON.stringify({ format: 1, servers }));
  await store.put({ key: Buffer.from('/balsa/settings/cluster'), value });
  t.same(await olderServers(store), ['old']);
});
