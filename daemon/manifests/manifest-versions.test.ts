import t from 'tap';
import { MemoryStore } from '../store/memory-store.ts';
import { claimManifest } from './manifest-versions.ts';

t.test('a restart or a join with an outdated manifest takes nothing back', async (t) => {
  let members = ['a', 'b', 'c'];
  const store = Object.assign(new MemoryStore(), { members: async () => members.map((name) => ({ name })) });
  const claim = (server, hash, isRewritten = false) => claimManifest(store, server, { id: 'map', hash }, isRewritten);
  await claim('a', 'v1');
  await claim('b', 'v1');
  await t.resolves(claim('a', 'v2'), 'an edit while the server was down');
  await t.rejects(claim('b', 'v1'), /a has applied another version/);
  await t.rejects(claim('c', 'v0'), /a has applied another version/);
  await t.resolves(claim('b', 'v1', true), 'a file that is written again');
  members = ['a', 'c'];
  await t.resolves(claim('a', 'v2'), 'a removed server has no say');
});
