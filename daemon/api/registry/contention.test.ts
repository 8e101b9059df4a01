import t from 'tap';
import { MemoryStore } from '../../store/memory-store.ts';
import { resourceRows } from '../resources/table.ts';
import type { TestingHttp } from '../testing/http.ts';
import { serveApi } from '../testing/serve-api.ts';
import { Contention, longestTurnMs } from './contention.ts';

/** A store whose writes take a moment, as those to a disk do. */
class SlowStore extends MemoryStore {
  attempts = 0;

  override async txn(request: Parameters<MemoryStore['txn']>[0]): ReturnType<MemoryStore['txn']> {
    this.attempts++;
    await new Promise((resolve) => setTimeout(resolve, 2));
    return super.txn(request);
  }
}

const store = new SlowStore();
const servers = await Promise.all([serveApi(t, { store }), serveApi(t, { store })]);
const clients = servers.map(({ server, connect }) => connect(server.admin, { http2: true }));
const path = '/api/v1/namespaces/default/configmaps';

function patchAtOnce(name: string, count: number, through: readonly TestingHttp[]) {
  return Array.from({ length: count }, (_, index) =>
    through[index % through.length]!.merge(`${path}/${name}`, { data: { [`key-${index}`]: '' } }),
  );
}

for (const count of [1, 2])
  t.test(`patches of one object all succeed, however many come at once to ${count} of the servers`, async (t) => {
    const name = `busy-${count}`;
    await clients[0]!.post(path, { metadata: { name } });
    store.attempts = 0;
    // On a busy machine turns would run out, and the number of attempts would measure the machine.
    const realTimeout = setTimeout;
    globalThis.setTimeout = (run, ms, ...args) => realTimeout(run, ms === longestTurnMs ? 60_000 : ms, ...args);
    t.teardown(() => {
      globalThis.setTimeout = realTimeout;
    });
    const answers = await Promise.all(patchAtOnce(name, 100, clients.slice(0, count)));
    t.same(new Set(answers.map(({ code }) => code)), new Set([200]));
    t.ok(store.attempts < 500, `${store.attempts} attempts`);
    t.equal(Object.keys((await clients[0]!.get(`${path}/${name}`)).body.data).length, 100);
  });

t.test('an object that is patched all the time can be deleted', async (t) => {
  const [client] = clients as [TestingHttp];
  await client.post(path, { metadata: { name: 'doomed' } });
  const patches = patchAtOnce('doomed', 100, [client]);
  await Promise.race(patches);
  t.equal((await client.delete(`${path}/doomed`)).code, 200);
  const others = (await Promise.all(patches)).filter(({ code }) => code !== 200 && code !== 404);
  t.same(others, []);
});

t.test('of updates from one version one succeeds', async (t) => {
  const [client] = clients as [TestingHttp];
  const { body } = await client.post(path, { metadata: { name: 'versioned' } });
  const answers = await Promise.all(
    Array.from({ length: 30 }, (_, index) => client.put(`${path}/versioned`, { ...body, data: { by: `${index}` } })),
  );
  t.same(answers.map(({ code }) => code).sort(), [200, ...Array(29).fill(409)]);
});

t.test('a write that waits for another of the same object does not keep that one waiting', async (t) => {
  const contention = new Contention();
  const [outer, inner] = [contention.enter(resourceRows[0]!, 'a'), contention.enter(resourceRows[0]!, 'a')];
  t.equal(await outer.turn(), false);
  t.equal(await inner.turn(), true);
  inner.leave();
  outer.leave();
  t.notOk(outer.isContended);
});
