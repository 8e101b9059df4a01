import { once } from 'node:events';
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { connect } from 'node:http2';
import { request } from 'node:https';
import type { Writable } from 'node:stream';
import { json } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { until } from '../lib/testing/eventually.ts';
import type { Answer } from './testing/http.ts';

// The budget of the smallest heap: one body of the largest size for each of two users.
process.execArgv.push('--max-old-space-size=256');
const { memoryBudget } = await import('./memory-budget.ts');
process.execArgv.pop();
const { serveApi } = await import('./testing/serve-api.ts');

t.setTimeout(300_000);
t.equal(memoryBudget.bodies, 4 * 2 ** 20);
const { server, http } = await serveApi(t);

const maps = '/api/v1/namespaces/default/configmaps?dryRun=All';
const tls = { ca: server.ca, ...server.admin };
const largest = 3 * 2 ** 20;
const configMap = (bytes: number) => JSON.stringify({ metadata: { name: 'a' }, data: { a: 'x'.repeat(bytes) } });
const as = (user: string) => ({ 'impersonate-user': user, 'impersonate-group': 'system:masters' });

interface Sent {
  readonly body: Writable;
  readonly answer: Promise<{ code: number; retryAfter: unknown; body: Answer['body'] }>;
}

/** Each begins a request whose body the test writes. */
const protocols: Record<string, (t: Test) => (headers?: object, path?: string) => Sent> = {
  'HTTP/1.1':
    (t) =>
    (headers, path = maps) => {
      const options = { ...tls, method: 'POST', agent: false, headers: { connection: 'keep-alive', ...headers } };
      const body = request(server.api.url + path, options).on('error', () => {});
      t.teardown(() => body.destroy());
      body.flushHeaders();
      const answer = new Promise<IncomingMessage>((resolve) => body.once('response', resolve)).then(
        async (response) => ({
          code: response.statusCode!,
          retryAfter: response.headers['retry-after'],
          body: await json(response),
        }),
      );
      return { body, answer };
    },
  'HTTP/2': (t) => {
    const session = connect(server.api.url, tls);
    t.teardown(() => session.destroy());
    return (headers, path = maps) => {
      const body = session.request({ ':method': 'POST', ':path': path, ...headers }).on('error', () => {});
      const answer = new Promise<IncomingHttpHeaders>((resolve) => body.once('response', resolve)).then(
        async (head) => {
          let text = '';
          await once(
            body.on('data', (chunk) => (text += chunk)),
            'end',
          );
          return { code: Number(head[':status']), retryAfter: head['retry-after'], body: JSON.parse(text) };
        },
      );
      return { body, answer };
    };
  },
};

/** How many requests of administrators have a seat, besides the one that asks. */
async function executing(): Promise<number> {
  const { text } = await http.get('/debug/api_priority_and_fairness/dump_priority_levels');
  return Number(/^exempt,.*/m.exec(text)![0].split(',')[5]) - 1;
}

const untilExecuting = (count: number) => until(async () => (await executing()) === count);

for (const [protocol, open] of Object.entries(protocols)) {
  await t.test(`${protocol}: bodies arrive whole, with a length or without`, async (t) => {
    const send = open(t);
    for (const bytes of [10, 66_000, 1_000_000]) {
      const text = configMap(bytes);
      for (const headers of [{}, { 'content-length': text.length }]) {
        const sent = send(headers);
        sent.body.end(text);
        t.equal((await sent.answer).body.data.a.length, bytes);
      }
    }
    const tooLarge = send();
    tooLarge.body.write(configMap(largest));
    t.equal((await tooLarge.answer).code, 413);
  });

  await t.test(`${protocol}: a user's large bodies queue; small ones and other users go on`, async (t) => {
    const send = open(t);
    const text = configMap(100_000);
    const holder = send({ 'content-length': largest });
    // It is not stalled, however slow the machine.
    const trickle = setInterval(() => holder.body.write(Buffer.alloc(16 * 1024)), 500);
    t.teardown(() => clearInterval(trickle));
    await untilExecuting(1);
    const queued = Array.from({ length: 33 }, (_, i) => send(i % 2 === 0 ? { 'content-length': text.length } : {}));
    for (const { body } of queued) body.end(text);
    t.match(await Promise.race(queued.map(({ answer }) => answer)), { code: 429, retryAfter: '1' });

    const [small, other] = [send(), send(as('other'))];
    small.body.end(configMap(10));
    other.body.end(text);
    t.same([(await small.answer).code, (await other.answer).code], [201, 201]);

    clearInterval(trickle);
    holder.body.destroy();
    const codes = await Promise.all(queued.map(async ({ answer }) => (await answer).code));
    t.same(codes.sort(), [...Array(32).fill(201), 429]);
    await untilExecuting(0);
  });

  await t.test(`${protocol}: a request that times out in its body gives back its seat`, async (t) => {
    const send = open(t);
    for (const length of [100, largest]) {
      const sent = send({ 'content-length': length }, `${maps}&timeout=50ms`);
      t.equal((await sent.answer).code, 504);
      await untilExecuting(0);
    }
  });
}

await t.test('stalled uploads that fill the budget give way', async (t) => {
  const { setInterval } = globalThis;
  t.capture(globalThis, 'setInterval', (tick: () => void, ms: number) => setInterval(tick, ms / 10));
  const stalled = Object.entries(protocols).map(([user, open]) => open(t)({ 'content-length': largest, ...as(user) }));
  await untilExecuting(2);
  t.equal((await http.post(maps, configMap(100_000))).code, 201);
  t.match(await Promise.race(stalled.map(({ answer }) => answer)), {
    code: 429,
    retryAfter: '1',
    body: { message: /too slowly/ },
  });
});
