import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { Agent, request as httpsRequest } from 'node:https';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { eventually } from '../../harness/test-node.ts';
import { startBesideEtcd } from './beside-etcd.ts';

// etcd's API in JSON over HTTP/1.1: the same requests to Balsa's store and to Debian's etcd, the same answers.

t.setTimeout(180_000);
const now = new Date();
const authority = await createCa('etcd-ca', now);
const names = ['127.0.0.1'];
const pair = await issue(authority, { commonName: 'one', names, usages: ['server', 'client'], days: 1 }, now);
const tls = { cert: pair.cert, key: pair.key, ca: authority.cert };
const { balsa, etcd } = await startBesideEtcd(t, tls);
const agent = new Agent({ ...tls, keepAlive: true });
t.teardown(() => agent.destroy());

type Post = (path: string, body: string, signal?: AbortSignal) => Promise<IncomingMessage>;
const postTo =
  (make: typeof httpRequest, base: string, options: { agent?: Agent }): Post =>
  (path, body, signal) =>
    new Promise((resolve, reject) => {
      make(`${base}${path}`, { method: 'POST', ...options, ...(signal && { signal }) }, resolve)
        .on('error', reject)
        .end(body);
    });
const ours = postTo(httpsRequest, `https://127.0.0.1:${balsa.clientAddress?.port}`, { agent });
const theirs = postTo(httpRequest, `http://${etcd.endpoint}`, {});

/** Without what names the one who answers. */
const anonymous = (answer: string): string =>
  answer.replace(/"(cluster_id|member_id|raft_term)":"\d+"/g, '"$1":"N"').replace(/"TTL":"\d+"/g, '"TTL":"N"');

async function readUntil(response: IncomingMessage, last: string): Promise<string> {
  let said = '';
  for await (const chunk of response) {
    said += chunk;
    if (said.includes(last)) break;
  }
  return anonymous(said);
}

async function answerOf(post: Post, path: string, body: string) {
  const response = await post(path, body);
  return { status: response.statusCode, type: response.headers['content-type'], body: anonymous(await text(response)) };
}

const foo = '"key":"Zm9v"';
const name = '"name":"Zm9v"';
const requests: readonly (readonly [path: string, body: string])[] = [
  ['/v3/kv/put', `{${foo},"value":"YmFy"}`],
  ['/v3/kv/put', `{${foo},"value":"YmF6","prev_kv":true}`],
  ['/v3/kv/put', `{${foo},"value":"YmF6","prevKv":true,"nonsense":1}`],
  ['/v3/kv/put', `{${foo},"lease":"5"}`],
  ['/v3/kv/put', '{"value":"YmFy"}'],
  ['/v3/kv/put', ''],
  ['/v3/kv/range', `{${foo}}`],
  ['/v3/kv/range', '{"key":"AA==","range_end":"AA==","limit":1,"sort_order":"DESCEND","sort_target":4}'],
  ['/v3/kv/range', `{${foo},"revision":"77"}`],
  ['/v3beta/kv/range', `{${foo},"count_only":true}`],
  [
    '/v3/kv/txn',
    `{"compare":[{"result":"GREATER","target":"VERSION",${foo},"version":"0"}],"success":[{"request_put":{${foo},"value":"eA=="}},{"requestRange":{${foo}}}]}`,
  ],
  ['/v3/kv/txn', `{"success":[{"request_delete_range":{${foo},"prev_kv":true}}]}`],
  ['/v3/kv/compaction', '{"revision":"3"}'],
  ['/v3/kv/compaction', '{"revision":"3"}'],
  ['/v3/lease/grant', '{"TTL":"100","ID":"7"}'],
  ['/v3/lease/keepalive', '{"ID":"7"}'],
  ['/v3/kv/lease/timetolive', '{"ID":"7","keys":true}'],
  ['/v3/lease/leases', '{}'],
  ['/v3/lease/revoke', '{"ID":"7"}'],
  ['/v3/lease/revoke', '{"ID":"7"}'],
  ['/v3/auth/enable', '{}'],
  ['/v3/lease/grant', '{"TTL":"1000","ID":"8"}'],
  ['/v3/lock/lock', `{${name},"lease":"8"}`],
  ['/v3/lock/lock', `{${name},"lease":"8"}`],
  ['/v3/lock/lock', `{${name},"lease":"99"}`],
  ['/v3/lock/unlock', '{"key":"Zm9vLzg="}'],
  ['/v3/lock/unlock', '{"key":"Zm9vLzg="}'],
  ['/v3/lock/unlock', '{}'],
  ['/v3/election/leader', `{${name}}`],
  ['/v3/election/campaign', `{${name},"lease":"8","value":"YQ=="}`],
  ['/v3/election/campaign', `{${name},"lease":"8","value":"Yg=="}`],
  ['/v3/election/leader', `{${name}}`],
  ['/v3/election/proclaim', `{"leader":{${name},"key":"Zm9vLzg=","rev":"1","lease":"8"},"value":"Yw=="}`],
  ['/v3/election/resign', `{"leader":{${name},"key":"Zm9vLzg=","rev":"1","lease":"8"}}`],
  ['/v3/election/resign', '{}'],
  ['/v3/election/proclaim', '{"leader":{"lease":"8"}}'],
  ['/v3/lease/revoke', '{"ID":"8"}'],
  ['/v3/nothing', '{}'],
  ['/nothing', '{}'],
];

t.test('answers', async (t) => {
  for (const [path, body] of requests) {
    t.same(await answerOf(ours, path, body), await answerOf(theirs, path, body), `${path} ${body}`);
  }
  for (const body of ['{"key":5}', '{"key":"Zm9']) {
    const { status, body: answer } = await answerOf(ours, '/v3/kv/put', body);
    t.match(
      { status, answer },
      { status: 400, answer: /"code":3/ },
      'each says in its own words what is wrong with it',
    );
  }
});

t.test('a watch is one message to a line, without end', async (t) => {
  const watch = async (post: Post, from: number, last: string) =>
    readUntil(await post('/v3/watch', `{"create_request":{${foo},"start_revision":"${from}"}}`), last);
  t.equal(await watch(ours, 4, 'DELETE'), await watch(theirs, 4, 'DELETE'));
  t.equal(await watch(ours, 1, 'canceled'), await watch(theirs, 1, 'canceled'), 'from before a compaction');
});

t.test('a lock or an election is won once those who came before have gone', async (t) => {
  const story = async (post: Post) => {
    const json = async (path: string, body: unknown) =>
      JSON.parse(await text(await post(path, JSON.stringify(body)))) as Record<string, never>;
    const name = Buffer.from('queue').toString('base64');
    const waiting = async (count: number) => {
      const keys = { key: name, range_end: Buffer.from('queuf').toString('base64'), count_only: true };
      await eventually(`${count} wait`, async () => (await json('/v3/kv/range', keys))['count'] === `${count}`);
    };
    const { key } = await json('/v3/lock/lock', { name });
    for (const ID of [11, 12, 13]) await json('/v3/lease/grant', { TTL: 1000, ID });
    const second = json('/v3/lock/lock', { name, lease: 11 });
    await waiting(2);
    const expired = json('/v3/lock/lock', { name, lease: 12 });
    await waiting(3);
    const client = new AbortController();
    const impatient = post('/v3/lock/lock', JSON.stringify({ name, lease: 13 }), client.signal).catch(() => 'gone');
    await waiting(4);
    client.abort();
    await impatient;
    await waiting(3);
    await json('/v3/lease/revoke', { ID: 12 });
    await json('/v3/lock/unlock', { key });
    const locked = await second;
    await json('/v3/lock/unlock', { key: locked['key'] });
    const said = [locked['key']];
    // An etcd before 3.5 takes it for held although its key is gone.
    if (post === ours) t.match(await expired, { code: 2, message: 'mutex: session is expired' });

    const first = await json('/v3/election/campaign', { name, lease: 11, value: 'YQ==' });
    const observer = await post('/v3/election/observe', JSON.stringify({ name }));
    const next = json('/v3/election/campaign', { name, lease: 13, value: 'Yg==' });
    await waiting(2);
    await json('/v3/election/proclaim', { leader: first['leader'], value: 'Yw==' });
    await json('/v3/election/resign', { leader: first['leader'] });
    said.push((await next)['leader']);
    const observed = await readUntil(observer, '"Yg=="');
    // Which revision it was by the time it was told, is a matter of speed.
    return [...said, observed.replace(/"revision":"\d+"/g, '')];
  };
  t.same(await story(ours), await story(theirs));
});

t.test('figures have the names that dashboards of etcd know', async (t) => {
  const names = async (make: typeof httpRequest, url: string, options: { agent?: Agent }) => {
    const [response] = await once(make(url, options).end(), 'response');
    return [...(await text(response)).matchAll(/^(\w+) [-\d.e+]+$/gm)].map(([, name]) => name);
  };
  const [own, known] = await Promise.all([
    names(httpsRequest, `https://127.0.0.1:${balsa.clientAddress?.port}/metrics`, { agent }),
    names(httpRequest, `http://${etcd.endpoint}/metrics`, {}),
  ]);
  t.ok(own.includes('process_resident_memory_bytes'), '`etcdctl check datascale` asks for this');
  t.same(
    own.filter((name) => !known.includes(name)),
    [],
  );
});
