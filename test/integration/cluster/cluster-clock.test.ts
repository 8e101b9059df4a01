import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { writePair } from '../../../daemon/pki/pki.ts';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { joinFlags } from '../../harness/cluster.ts';
import { demoPod, object } from '../../harness/manifests.ts';
import {
  builtPrograms,
  createTestNodesOf,
  eventually,
  onEtcd,
  requireRoot,
  type TestNode,
} from '../../harness/test-node.ts';
import { MovableClock } from './movable-clock.ts';
import { shownAt } from './shown-certificate.ts';

/** What the calendar does to a cluster that nobody restarts: a year passes, clocks are set forward and back by months. */
requireRoot();
t.setTimeout(900_000);
t.jobs = 1;

/** Days: a certificate lasts for 90 and is replaced when 30 are left. */
const replacedAfter = 60;
/** So long may a host be off, or asleep, for its certificates to be good still. */
const step = 85;

const clock = new MovableClock();
// The year ends before today: clients that have the host's clock come last.
clock.set(-440);
const programs = { balsad: clock.command(builtPrograms.balsad), balsactl: clock.command(builtPrograms.balsactl) };
const [first, second, agent] = createTestNodesOf(t, programs, 3) as [TestNode, TestNode, TestNode];
t.teardown(() => clock.destroy());

const balsactl = first.balsactlOutput;

/** kubectl has the host's clock, and so would refuse the server's certificate. */
function apply(manifest: object): Promise<string> {
  const file = join(first.directory, 'manifest.json');
  writeFileSync(file, JSON.stringify(manifest));
  return balsactl('apply', '-f', file);
}

/** Judges changes of pods over TLS; it has the host's clock. */
const hookPort = 9443;
const hookProgram = `
  const { readFileSync } = require('node:fs');
  const [cert, key] = ['crt', 'key'].map((end) => readFileSync(process.argv[1] + '.' + end));
  require('node:https').createServer({ cert, key }, (request, response) => {
    let text = '';
    request.on('data', (chunk) => (text += chunk)).on('end', () => {
      const { apiVersion, kind, request: { uid, object } } = JSON.parse(text);
      const allowed = object.metadata.annotations.looked !== 'never';
      response.end(JSON.stringify({ apiVersion, kind, response: { uid, allowed } }));
    });
  }).listen(${hookPort});
`;

async function startWebhook(): Promise<void> {
  const began = new Date(Date.now() - 500 * 86_400_000);
  const ca = await createCa('webhook-ca', began);
  const { address } = first.namespace;
  const leaf = { commonName: 'webhook', names: [address], usages: ['server'] as const, days: 1000 };
  writePair(first.directory, 'webhook', await issue(ca, leaf, began));
  const command = [process.execPath, '-e', hookProgram, join(first.directory, 'webhook')];
  const hook = spawn(...first.namespace.enter(command), { stdio: 'inherit' });
  t.teardown(() => hook.kill());
  const webhook = {
    name: 'judge.example.com',
    clientConfig: { url: `https://${address}:${hookPort}/`, caBundle: btoa(ca.cert) },
    rules: [{ operations: ['UPDATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['pods'] }],
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
  };
  await apply(
    object('admissionregistration.k8s.io/v1', 'ValidatingWebhookConfiguration', 'judge', { webhooks: [webhook] }),
  );
}

const annotate = (value: string): Promise<string> =>
  balsactl('annotate', 'pod/witness', `looked=${value}`, '--overwrite');

/** Every server and node answers, the API reaches the kubelet of the agent and a webhook. Throws what is amiss. */
async function checkAll(): Promise<void> {
  const [said] = await Promise.all([
    balsactl('exec', 'witness', '--', 'hostname'),
    balsactl('status'),
    annotate(`at-${clock.days}`),
  ]);
  if (said !== 'witness\n') throw new Error(`the pod says ${said}`);
}

/** What the pod has to show to the API says who it is, though its account may do nothing. */
const podIsKnown = (): Promise<unknown> =>
  eventually('the token in the pod is good', async () => {
    const token = await balsactl('exec', 'witness', '--', 'cat', '/var/run/secrets/kubernetes.io/serviceaccount/token');
    const url = `https://${first.namespace.address}:6443/api/v1/nodes`;
    const answer = await first.namespace.exec(['curl', '-sk', '-H', `Authorization: Bearer ${token}`, url]);
    return answer.includes('system:serviceaccount:default:default');
  });

const allIsWell = (): Promise<unknown> => eventually('all is well', async () => (await checkAll()) === undefined);

/** The agent, too, reaches the API with what it has now. */
const agentIsHeardOf = (): Promise<unknown> =>
  eventually('a heartbeat of the agent', async () => {
    const lease = JSON.parse(await balsactl('get', 'lease', agent.name, '-n', 'kube-node-lease', '-o', 'json'));
    return Math.abs(clock.now().getTime() - Date.parse(lease.spec.renewTime)) < 60_000;
  });

const ports = [
  ['API', first, 6443],
  ['control API', second, 6440],
  ['join API', second, 6443, 'join.balsa.invalid'],
  ...(onEtcd
    ? []
    : [
        ['store', first, 2379],
        ['store of peers', second, 2380],
      ]),
  ['kubelet of a server', first, 10250],
  ['kubelet of the agent', agent, 10250],
] as const;

/** Days until the certificate ends that ends first, by the cluster's clock; below zero for one that is not valid yet. */
async function daysLeft(): Promise<number> {
  const now = clock.now().getTime();
  const left = await Promise.all(
    ports.map(async ([, node, port, name]) => {
      const { validFrom, validTo } = await shownAt(node, port, name);
      return Math.min(Date.parse(validTo) - now, Date.parse(validFrom) <= now ? Number.POSITIVE_INFINITY : -1);
    }),
  );
  return Math.min(...left) / 86_400_000;
}

const freshEverywhere = (): Promise<unknown> =>
  eventually('fresh certificates at every port', async () => (await daysLeft()) > replacedAfter);

await t.test('two servers and an agent begin', async (t) => {
  await first.start();
  const joining = await joinFlags(first, 'server');
  await second.start(90_000, [...joining, '--role=server,agent']);
  await agent.start(90_000, joining);
  await apply(demoPod('witness', { nodeName: agent.name }));
  await startWebhook();
  await allIsWell();
  await eventually('the webhook is asked', () =>
    annotate('never').then(
      () => false,
      (error: Error) => error.message.includes('judge.example.com'),
    ),
  );
  const left = await daysLeft();
  t.ok(left > 89 && left < 91, `certificates last for ${left} days`);
});

await t.test('for most of a year every certificate is replaced before it ends, and nothing fails', async () => {
  for (let days = 0; days < 340; days += step) {
    clock.set(clock.days + step);
    await checkAll();
    await freshEverywhere();
  }
  await Promise.all([agentIsHeardOf(), podIsKnown()]);
});

for (const [what, days] of [
  ['forward so far that all certificates have expired', 120],
  ['back to when none was valid yet', -150],
] as const)
  await t.test(`the clocks are set ${what}`, async () => {
    clock.set(clock.days + days);
    await freshEverywhere();
    await allIsWell();
    await Promise.all([agentIsHeardOf(), podIsKnown()]);
  });

await t.test('the authorities can be replaced then', async (t) => {
  t.match(await balsactl('ca', 'rotate'), /the old CAs are removed/);
  await checkAll();
});

await t.test('today others find the cluster as it was', async (t) => {
  clock.set(0);
  await freshEverywhere();
  await eventually('kubectl', async () => (await first.tryKubectl(['get', 'nodes'])).code === 0);
  const pod = JSON.parse(await first.kubectl(['get', 'pod', 'witness', '-o', 'json']));
  t.equal(pod.status.containerStatuses[0].restartCount, 0);
  t.equal(await first.kubectl(['exec', 'witness', '--', 'hostname']), 'witness\n');
  // A node that has just come up is tainted for a moment; pods that were to leave because of that need not.
  const path = '{range .items[*]}{.reason}: {.message}; {end}';
  t.notMatch(
    await first.kubectl(['get', 'events', '-A', '-o', `jsonpath=${path}`]),
    /NodeNotReady|Marking for deletion/,
  );
});
