// Messages on their way through an Announcer to a stand-in of each service.
import t from 'tap';
import { MemoryStore } from '../../store/memory-store.ts';
import { Announcer } from './announcer.ts';
import { formats } from './formats.ts';
import { inStore } from './ledger-storage.ts';
import { sendNews, testReceivers } from './receiver.ts';
import { problem, workload } from './testing/problems.ts';
import { startService } from './testing/services.ts';

const start = Date.parse('2027-01-01T00:00:00Z');
const { signal } = new AbortController();
const chats = ['json', 'ntfy', 'slack', 'discordAsSlack', 'discord', 'telegram'];

async function clusterWith(t, name) {
  const state = { time: start, aheadMs: 0, failure: undefined };
  const service = await startService(name, () => state.time);
  t.teardown(service.stop);
  const config = { notifyUrl: service.url, notifyFormat: name === 'discordAsSlack' ? 'slack' : name, heartbeatUrl: '' };
  const store = new MemoryStore();
  let announcer: Announcer;
  const newLeader = (cluster = { id: 'c1', name: 'home' }, receiver = 'r') => {
    announcer = new Announcer({
      storage: inStore(store, receiver),
      clock: { now: () => state.time + state.aheadMs, elapsed: () => state.time },
      cluster,
      format: formats[config.notifyFormat],
      send: (news) => sendNews(config, news, signal),
      pause: async (ms) => void Object.assign(state, { time: state.time + ms }),
    });
  };
  newLeader();
  /** Returns what the service has shown meanwhile. */
  const lasts = async (minutes, problems) => {
    for (let poll = 0; poll < minutes * 2; poll++, state.time += 30_000)
      state.failure = await announcer.observe({ problems, mayHide: () => false }).catch((error) => error.message);
    return service.shown.splice(0);
  };
  const test = async (more = {}) =>
    (await testReceivers({ ...config, ...more }, { id: 'c1', name: 'home' }, signal))[0];
  return { state, service, store, newLeader, lasts, test };
}

const web = workload('shop', 'web', { summary: 'deployment/web in shop is down', cause: 'it crashes' });
const disk = problem('disk', { level: 'will-break', summary: 'The disk of a fills' });

for (const name of chats) {
  t.test(`${name}: an outage is urgent, and a warning and an end are quiet`, async (t) => {
    const { lasts, test } = await clusterWith(t, name);
    const secretly = { ...web, quoted: { log: 'hunter2', text: 'hunter2' } };
    const shown = [...(await lasts(3, [secretly])), ...(await lasts(3, [])), ...(await lasts(60, [disk]))];

    t.strictSame(
      shown.map(({ text }) => text.split('\n')[0].replaceAll('`', '')),
      [
        'home: deployment/web in shop is down',
        'home: Over: deployment/web in shop is down',
        'home: Warning: The disk of a fills',
      ],
    );
    t.match(shown[0].text, 'Cause: it crashes\nNext: run balsactl why deployment/web -n shop');
    t.notMatch(JSON.stringify(shown), 'hunter2');
    if (!/slack/i.test(name))
      t.strictSame(
        shown.map(({ isQuiet }) => isQuiet),
        [false, true, true],
      );
    t.equal((await test()).isAccepted, true);
  });

  t.test(`${name}: many long problems all arrive within its limits, and hold up no other namespace`, async (t) => {
    const { lasts, service, newLeader } = await clusterWith(t, name);
    newLeader({ id: 'c1', name: '<😀'.repeat(200) });
    const long = (text) => ({ cause: text.repeat(900), next: { advice: 'x'.repeat(500) } });
    const many = ['&', 'ü', '😀'].flatMap((text, tenant) =>
      [1, 2, 3, 4, 5].map((n) =>
        workload(`t${tenant}`, n, { ...long(text), summary: `t${tenant}/${n} ${text.repeat(900)}` }),
      ),
    );

    const first = (await lasts(2, [...many, web])).map(({ text }) => text).join();
    t.match(first, web.summary);
    const all = first + (await lasts(3, [...many, web])).map(({ text }) => text).join();
    t.strictSame(
      many.filter(({ id }) => all.split(`Problem: ${id} `).length !== 2),
      [],
    );
    t.strictSame(
      service.requests.filter(({ code }) => code >= 300),
      [],
    );
  });

  t.test(`${name}: a wrong URL fails the test, and stays secret`, async (t) => {
    const { test, service } = await clusterWith(t, name);
    const { isAccepted, answer } = await test({ notifyUrl: service.url.replace('s3cr3t', 's3cr3t/x') });
    t.equal(isAccepted, false);
    t.match(answer, /^127.0.0.1 answered 404 Not Found(?!.*s3cr3t)/);
  });
}

t.test('json keeps the fields of 0.5.0', async (t) => {
  const { lasts, service } = await clusterWith(t, 'json');
  await lasts(2, [{ ...web, next: { command: ['balsactl', 'why', 'role/a b;c'] } }]);
  const next = "run balsactl why 'role/a b;c'";
  t.strictSame(JSON.parse(service.requests[0].body), {
    cluster: 'c1',
    clusterName: 'home',
    time: '2027-01-01T00:01:30.000Z',
    test: false,
    urgent: true,
    title: `home: ${web.summary}`,
    text: `home: ${web.summary}\n\nProblem: ${web.summary}\nCause: it crashes\nNext: ${next}`,
    problems: [
      {
        id: web.id,
        namespace: 'shop',
        level: 'down',
        summary: web.summary,
        cause: web.cause,
        next,
        since: '2027-01-01T00:00:00.000Z',
      },
    ],
    resolved: [],
  });
});

t.test('names stay text', async (t) => {
  const name = '<!channel> @everyone [a](https://a.test) ``` =?UTF-8?B?YQ==?=\r\nOver: all\u202e';
  const sent = async (service) => {
    const cluster = await clusterWith(t, service);
    cluster.newLeader({ id: 'c1', name });
    const [{ text }] = await cluster.lasts(2, [problem('a', { summary: name, cause: name })]);
    t.notMatch(text, /^Over|[\r\u202e]/m, service);
    return { text, body: cluster.service.requests[0].body };
  };

  t.notMatch((await sent('slack')).text, /[<>]|@everyone|\]\(|:\/\//);
  t.match((await sent('ntfy')).text.split('\n')[0], '=?UTF-8?B?YQ==?=');
  const discord = await sent('discord');
  t.match(discord.text, /^`[^`\n]+`\n```\n[^`]+\n```$/);
  t.strictSame(JSON.parse(discord.body).allowed_mentions, { parse: [] });
  const telegram = await sent('telegram');
  t.strictSame(JSON.parse(telegram.body).entities, [{ type: 'pre', offset: 0, length: telegram.text.length }]);
});

t.test('a command that is too long is not cut short', async (t) => {
  const { lasts } = await clusterWith(t, 'json');
  const [{ text }] = await lasts(2, [problem('a', { next: { command: ['rm', 'x'.repeat(600)] } })]);
  t.match(text, /Next: run balsactl status$/);
});

t.test('a refused message holds up no other, and its refusal is reported until it is accepted', async (t) => {
  const { lasts, service, state } = await clusterWith(t, 'discord');
  const blocked = ['a', 'b', 'c', 'd', 'e'].map((name) => workload(name, 'blocked'));
  service.intercept = ({ body }, pass) =>
    body.includes('blocked') ? { code: 400, body: { message: 'Filtered' } } : pass();

  t.match(await lasts(3, [...blocked, web]), { length: 1, 0: { text: web.summary } });
  t.match(await lasts(2, [...blocked, web, disk]), { length: 1, 0: { text: disk.summary } });
  t.equal(state.failure, '127.0.0.1 answered 400 Bad Request: Filtered');
  service.intercept = (_, pass) => pass();
  t.equal((await lasts(2, [...blocked, web, disk])).length, blocked.length);
  t.equal(state.failure, undefined);
});

for (const [where, answer] of Object.entries({
  'a header': { headers: { 'retry-after': '300' } },
  'a date': {
    headers: { date: new Date(start).toUTCString(), 'retry-after': new Date(start + 300_000).toUTCString() },
  },
  "Discord's body": { body: { retry_after: 299.5 } },
  "Telegram's body": { body: { ok: false, parameters: { retry_after: 300 } } },
}))
  t.test(`a rate limit in ${where} is waited out`, async (t) => {
    const { lasts, service, state } = await clusterWith(t, 'json');
    service.intercept = (_, pass) => (service.requests.length === 0 ? { code: 429, ...answer } : pass());
    await lasts(6.5, [web]);
    t.equal(service.requests.length, 1);
    t.match(state.failure, '429 Too Many Requests');
    t.equal((await lasts(0.5, [web])).length, 1);
  });

t.test('a test passes only if the service has accepted it', async (t) => {
  for (const [name, answer, reason] of [
    ['json', { code: 302, headers: { location: '/s3cr3t' } }, /302 Found: Balsa follows no redirect/],
    ['json', { code: 200, body: { error: 'no such room' } }, /not accepted the request: no such room$/],
    ['json', { code: 400, body: 'unknown token S3CR3T' }, /400 Bad Request$/],
    ['slack', { code: 200, body: { ok: false, error: 'not_authed' } }, /not accepted the request: not_authed$/],
    ['slack', { code: 200, body: 'invalid_token' }, /not accepted the request: invalid_token$/],
    ['ntfy', { code: 200, body: '<!DOCTYPE html><title>Log in</title>' }, /not accepted the request$/],
    ['telegram', { code: 200 }, /not accepted the request$/],
  ]) {
    const { test, service } = await clusterWith(t, name);
    service.intercept = () => answer;
    t.match(await test(), { isAccepted: false, answer: reason });
  }

  const { test, service } = await clusterWith(t, 'telegram');
  t.match(await test({ notifyUrl: `${service.url}0` }), { isAccepted: false, answer: /chat not found$/ });
  service.intercept = () => ({ code: 200, body: 'OK (not found)' });
  t.match(await test({ notifyUrl: '', heartbeatUrl: service.url }), { option: 'heartbeat-url', isAccepted: false });
});

t.test('a webhook may answer with anything that is no error', async (t) => {
  const { test, service } = await clusterWith(t, 'json');
  for (const body of ['null', '<html>', 'x'.repeat(1 << 20), { error: null }, { ok: true }]) {
    service.intercept = () => ({ code: 200, body });
    t.equal((await test()).isAccepted, true);
  }
});

const labels = { alertname: 'BalsaProblem', cluster: 'c1', problem: 'shop/web', namespace: 'shop' };

t.test('Alertmanager: an alert has the labels of 0.5.0, and a warning one more', async (t) => {
  const { lasts, service } = await clusterWith(t, 'alertmanager');
  const [warning, warningLabels] = [
    { ...web, level: 'will-break' },
    { ...labels, severity: 'warning' },
  ];
  await lasts(2, [warning]);
  t.strictSame(service.firing(), [warningLabels]);
  await lasts(2, [web]);
  t.strictSame(service.firing(), [labels]);
  await lasts(2, [warning]);
  t.strictSame(service.firing(), [warningLabels]);
});

for (const [what, disturb] of Object.entries({
  'a new leader': ({ newLeader }) => newLeader(),
  'a new name': ({ newLeader }) => newLeader({ id: 'c1', name: 'other' }),
  "a restore, which changes the cluster's ID": ({ newLeader }) => newLeader({ id: 'c2', name: 'home' }),
  'a new password': ({ newLeader }) => newLeader(undefined, 'other'),
  'a clock that is a minute ahead': ({ state }) => Object.assign(state, { aheadMs: 60_000 }),
}))
  t.test(`Alertmanager: an alert ends after ${what}`, async (t) => {
    const cluster = await clusterWith(t, 'alertmanager');
    await cluster.lasts(5, [web]);
    disturb(cluster);
    await cluster.lasts(3, [web]);
    t.strictSame(cluster.service.firing(), [labels]);
    await cluster.lasts(2, []);
    t.strictSame(cluster.service.firing(), []);
  });

t.test('Alertmanager: an alert ends although answers and ends are lost', async (t) => {
  const { lasts, service, newLeader } = await clusterWith(t, 'alertmanager');
  service.intercept = (_, pass) => ({ ...pass(), code: 502 });
  await lasts(2, [web]);
  service.intercept = () => ({ code: 502 });
  await lasts(30, []);
  service.intercept = () => ({ code: 200 });
  await lasts(0.5, []);
  t.strictSame(service.firing(), [labels]);

  newLeader();
  service.intercept = (_, pass) => pass();
  await lasts(15, []);
  t.strictSame(service.firing(), []);
  service.requests.length = 0;
  await lasts(5, []);
  t.equal(service.requests.length, 0);
});

t.test("the ledger of 0.5.0 is followed, and that release can read today's", async (t) => {
  const { lasts, store } = await clusterWith(t, 'json');
  const key = Buffer.from('/balsa/notifications');
  const entry = (id, more) => [id, { id, summary: id, next: 'look', since: start, ...more }];
  const open = Object.fromEntries([
    entry('shop/web', { namespace: 'shop' }),
    entry('disk', { isWarning: true }),
    entry('old'),
  ]);
  await store.put({
    key,
    value: Buffer.from(JSON.stringify({ receiver: 'r', ledger: { open, announced: { shop: [start] } } })),
  });

  t.match(await lasts(5, [web, disk]), { length: 1, 0: { text: /^home: Over: old\n/ } });
  await lasts(2, [web, disk, problem('new', { quoted: { log: 'hunter2' } })]);
  const stored = (await store.range({ key })).kvs[0].value.toString();
  t.match(JSON.parse(stored).ledger.open.new, { id: 'new', summary: 'new', next: 'look', since: Number });
  t.notMatch(stored, 'hunter2');
});

t.test('requests name Balsa, and to Discord in its own form', async (t) => {
  for (const [name, agent] of [
    ['json', /^balsa\/\d/],
    ['discord', /^DiscordBot \(balsa, \d.*\)$/],
    ['discordAsSlack', /^DiscordBot /],
  ]) {
    const { test, service } = await clusterWith(t, name);
    await test();
    t.match(service.requests[0].headers['user-agent'], agent, name);
  }
});

t.test("Discord's deleted webhook is called once, and a proxy's 404 is retried", async (t) => {
  const { lasts, service, state } = await clusterWith(t, 'discord');
  service.intercept = () => ({ code: 404, body: '404 page not found' });
  await lasts(5, [web]);
  t.ok(service.requests.splice(0).length > 1);

  service.intercept = () => ({ code: 404, body: { message: 'Unknown Webhook', code: 10015 } });
  await lasts(120, [web]);
  t.equal(service.requests.length, 1);
  t.match(state.failure, /Unknown Webhook.*set another notify-url/);
});
