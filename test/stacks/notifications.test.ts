// Three servers and an agent with a receiver: each fault gives one message and one all-clear, and routine work gives none.
// Then the real Alertmanager and ntfy, from Debian, take the cluster's messages. It takes a quarter of an hour.
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { unpackPackages } from '../../scripts/lib/debian.ts';
import { joinFlags } from '../harness/cluster.ts';
import { startReceiver } from '../harness/receiver.ts';
import { createTestCluster, eventually, requireRoot } from '../harness/test-node.ts';

requireRoot();
t.setTimeout(3_600_000);

const promisedMs = 180_000;
const debian = unpackPackages({
  suite: 'forky',
  packages: ['prometheus-alertmanager', 'ntfy'],
  withDependencies: true,
});
const cluster = createTestCluster(t, 4);
const [first, second, third, agent] = cluster.nodes;
const outside = cluster.outside();
const receiver = await startReceiver(outside);
await first.start();
for (const server of [second, third])
  await server.start(undefined, [...(await joinFlags(first, 'server')), '--role=server']);
await agent.start(undefined, await joinFlags(first));
await first.kubectl(['create', 'deployment', 'web', '--image=balsa.local/demo:v1', '--replicas=4']);
await first.balsactlOutput('config', 'set', `notify-url=${receiver.url}/news`, `heartbeat-url=${receiver.url}/beat`);

const messages = () =>
  receiver.requests
    .filter(({ path }) => path === '/news')
    .map(({ body }) => JSON.parse(body))
    .filter(({ test }) => !test)
    .map(({ problems, resolved }) =>
      [...problems.map(({ id }) => `+${id}`), ...resolved.map(({ id }) => `-${id}`)].join(' '),
    );
const expected = [];

async function expectMessage(t, message) {
  expected.push(message);
  await eventually(message, () => messages().length >= expected.length, promisedMs);
  t.strictSame(messages(), expected);
}

await t.test('a rollout, a drain and a new leader send nothing', async (t) => {
  await first.kubectl(['set', 'image', 'deployment/web', '*=balsa.local/demo:v2']);
  await first.kubectl(['rollout', 'status', 'deployment/web']);
  await first.balsactlOutput('node', 'drain', first.name);
  await first.balsactlOutput('node', 'uncordon', first.name);
  await first.stop();
  await first.start();
  await delay(120_000);
  t.strictSame(messages(), []);
  t.ok(receiver.requests.filter(({ path }) => path === '/beat').length > 1, 'the heartbeat goes on');
});

await t.test('a dead node is one message', async (t) => {
  agent.namespace.connect(false);
  await expectMessage(t, `+node/${agent.name}`);
  agent.namespace.connect(true);
  await expectMessage(t, `-node/${agent.name}`);
});

await t.test('a lost quorum is one message', async (t) => {
  await Promise.all([second.kill(), third.kill()]);
  await expectMessage(t, '+quorum');
  await Promise.all([second.start(), third.start()]);
  await expectMessage(t, '-quorum');
});

function startDebianProgram(program, ...args) {
  const libraries = join(debian, 'usr/lib/x86_64-linux-gnu');
  const command = [
    join(libraries, 'ld-linux-x86-64.so.2'),
    '--library-path',
    libraries,
    join(debian, 'usr/bin', program),
  ];
  spawn(...outside.enter([...command, ...args]), { cwd: first.directory, stdio: 'ignore' });
}
const ask = (url) => outside.exec(['curl', '-sSf', '--noproxy', '*', url]);

await t.test('the real ntfy and Alertmanager take an open problem, and its end', async (t) => {
  const [ntfy, alerts] = [`http://${outside.address}:2586/balsa`, `http://${outside.address}:9093/api/v2/alerts`];
  writeFileSync(join(first.directory, 'am.yml'), '{ route: { receiver: none }, receivers: [{ name: none }] }');
  startDebianProgram(
    'prometheus-alertmanager',
    '--config.file=am.yml',
    '--storage.path=am',
    '--cluster.listen-address=',
  );
  startDebianProgram('ntfy', 'serve', '--config=/dev/null', '--listen-http=:2586');
  await first.kubectl(['run', 'broken', '--image=balsa.local/demo:v1', '--command', '--', 'false']);
  await eventually('both listen', () => Promise.all([ask(`${ntfy}/json?poll=1`), ask(alerts)]));

  await first.balsactlOutput('config', 'set', `notify-url=${ntfy}`, 'notify-format=ntfy');
  const hasMessage = async () => /"title":"Balsa: problem".*pod\/broken.*Next:/.test(await ask(`${ntfy}/json?poll=1`));
  t.ok(await eventually('ntfy has the problem', hasMessage, promisedMs));

  await first.balsactlOutput('config', 'set', `notify-url=${alerts}`, 'notify-format=alertmanager');
  const isFiring = async () => (await ask(alerts)).includes('"problem":"pod/default/broken"');
  t.ok(await eventually('the alert fires', isFiring, promisedMs));
  await first.kubectl(['delete', 'pod/broken', '--now']);
  t.ok(await eventually('the alert is resolved', async () => !(await isFiring()), promisedMs));
});
