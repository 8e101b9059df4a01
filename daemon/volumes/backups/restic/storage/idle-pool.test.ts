import t from 'tap';
import { eventually } from '../../../../lib/testing/eventually.ts';
import { IdlePool, type Open } from './idle-pool.ts';

const { signal } = new AbortController();

function setUp(idleMs: number) {
  const pool = new IdlePool<string>({ idleMs, maxIdle: 1 });
  const events: string[] = [];
  const opener =
    (key: string): Open<string> =>
    async (keep) => {
      events.push(`open ${key}`);
      await keep(key);
      events.push(`close ${key}`);
    };
  return { pool, events, use: (key: string, task = async () => {}) => pool.use(key, opener(key), signal, task) };
}

t.test('a resource is closed when it is idle, and not while it has a user', async (t) => {
  const { events, use } = setUp(1);
  await use('a', async () => {
    await use('a');
    await use('b');
    await eventually('b is closed', () => events.includes('close b'));
  });
  await eventually('a is closed', () => events.includes('close a'));
  t.same(events, ['open a', 'open b', 'close b', 'close a']);
});

t.test('only so many idle resources are kept, and no failure', async (t) => {
  const { pool, events, use } = setUp(3_600_000);
  const fail = () => Promise.reject(new Error('refused'));
  await t.rejects(
    pool.use('a', fail, signal, async () => {}),
    /refused/,
  );
  for (const key of ['a', 'a', 'b', 'b']) await use(key);
  t.same(events, ['open a', 'open b', 'close a']);
});
