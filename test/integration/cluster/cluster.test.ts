import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { bracketHost } from '../../../daemon/lib/host-port.ts';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { succession } from '../../../daemon/loadbalancer/announcing-node.ts';
import { demoPod, deployment, service, shell } from '../../harness/manifests.ts';
import { createTestCluster, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';

/** A server and an agent: joining, and what then has to work across the two. */
requireRoot();
t.setTimeout(1_200_000);
t.jobs = 1;

const cluster = createTestCluster(t, 2);
const [server, agent] = cluster.nodes as [TestNode, TestNode];

const acrossNodes = {
  maxSkew: 1,
  topologyKey: 'kubernetes.io/hostname',
  whenUnsatisfiable: 'DoNotSchedule',
  matchLabelKeys: ['pod-template-hash'],
  labelSelector: { matchLabels: { app: 'spread' } },
};
const readinessProbe = { httpGet: { path: '/', port: 8080 }, periodSeconds: 1 };
const spread = [
  deployment('spread', { topologySpreadConstraints: [acrossNodes], container: { readinessProbe } }, { replicas: 4 }),
  service('spread', { type: 'NodePort', ports: [{ port: 80, targetPort: 8080, nodePort: 30_090 }] }),
];

interface PlacedPod {
  readonly name: string;
  readonly node: string;
  readonly ip: string;
}

async function placedPods(): Promise<PlacedPod[]> {
  const template = '{range .items[*]}{.metadata.name} {.spec.nodeName} {.status.podIP}{"\\n"}{end}';
  const listed = await server.kubectl(['get', 'pods', '-l', 'app=spread', '-o', `jsonpath=${template}`]);
  return listed
    .trim()
    .split('\n')
    .map((line) => {
      const [name = '', node = '', ip = ''] = line.split(' ');
      return { name, node, ip };
    });
}

const podOn = async (node: TestNode): Promise<PlacedPod> => {
  const pod = (await placedPods()).find((candidate) => candidate.node === node.name);
  if (pod === undefined) throw new Error(`no pod on ${node.name}`);
  return pod;
};

const fetchFrom = (pod: PlacedPod, url: string): Promise<string> =>
  server.kubectl(['exec', pod.name, '--', 'wget', '-qO-', url]);

/** A node's address of the second family. */
const ipv6Of = (node: TestNode): string => `fd00:77::${cluster.nodes.indexOf(node) + 1}`;

/** Static pods of the agent. */
const manifests = join(agent.directory, 'manifests');

let token = '';
const joinFlags = (with_: string): string[] => [`--join=${server.namespace.address}`, `--token=${with_}`];

await t.test('balsactl makes, lists and deletes tokens', async (t) => {
  for (const node of cluster.nodes)
    await node.namespace.exec(['ip', '-6', 'address', 'add', `${ipv6Of(node)}/64`, 'dev', 'eth0', 'nodad']);
  await server.start();
  const made = await server.balsactl('token', 'create', '--ttl', '10m', '--description', 'for the test');
  t.equal(made.code, 0, made.stderr);
  token = made.stdout.trim();
  t.match(token, /^[a-z0-9]{6}\.[a-z0-9]{16}@sha256:[0-9a-f]{64}$/);
  t.match(made.stderr, `balsad join ${server.namespace.address} --token`);
  const spare = (await server.balsactl('token', 'create')).stdout.slice(0, 6);
  t.match(
    (await server.balsactl('token', 'list')).stdout,
    new RegExp(`^${token.slice(0, 6)} +agent +\\w+ +for the test$`, 'm'),
  );
  t.equal((await server.balsactl('token', 'delete', spare)).code, 0);
  t.notMatch((await server.balsactl('token', 'list')).stdout, spare);
  t.equal((await server.balsactl('token', 'delete', spare)).code, 3);
  t.equal((await server.balsactl('token', 'create', '--role', 'king')).code, 1);
});

await t.test('a wrong token, a wrong authority and a server role for an agent token are refused', async (t) => {
  const wrongSecret = token.replace(/\.[^@]+/, '.0000000000000000');
  await t.rejects(agent.start(60_000, joinFlags(wrongSecret)), /cannot join .*: the token is not known or has expired/);
  const wrongHash = token.replace(/[0-9a-f]{64}$/, '0'.repeat(64));
  await t.rejects(agent.start(60_000, joinFlags(wrongHash)), /cannot join .* the hash of its CA differs/);
  await t.rejects(agent.start(60_000, joinFlags('garbage')), /--token: not of the form/);
  await t.rejects(
    agent.start(60_000, [...joinFlags(token), '--role=server,agent']),
    /cannot join .*: this token is for an agent/,
  );
  await t.rejects(agent.start(60_000, ['--role=agent']), /an agent needs a cluster: balsad join/);
});

await t.test('an agent joins and gets pods', async (t) => {
  mkdirSync(manifests);
  agent.configure(`--pod-manifest-path=${manifests}`);
  await agent.start(90_000, joinFlags(token));
  t.match(await server.kubectl(['get', 'nodes']), new RegExp(`^${agent.name} +Ready +<none> `, 'm'));
  t.match(await server.kubectl(['get', 'nodes']), new RegExp(`^${server.name} +Ready +control-plane `, 'm'));
  await server.apply(...spread);
  await server.kubectl(['rollout', 'status', 'deployment/spread', '--timeout=90s']);
  const nodes = new Set((await placedPods()).map((pod) => pod.node));
  t.same([...nodes].sort(), [server.name, agent.name].sort());
});

await t.test('pods reach pods and Services across nodes', async (t) => {
  const [here, there] = [await podOn(server), await podOn(agent)];
  t.match(await fetchFrom(here, `http://${there.ip}:8080/`), there.name);
  t.match(await fetchFrom(there, `http://${here.ip}:8080/`), here.name);
  for (const from of [here, there]) {
    const ask = 'for i in $(seq 24); do wget -qO- http://spread/; done';
    const pods = await placedPods();
    const isSpread = async () => {
      const answers = await server.kubectl(['exec', from.name, '--', 'sh', '-c', ask]);
      const names = answers.match(/spread-[\w-]+/g) ?? [];
      return new Set(names.map((name) => pods.find((pod) => pod.name === name)?.node)).size === 2;
    };
    // A rollout is complete before the nodes' rules have its last pods.
    const what = `a Service asked from ${from.node} answers from both nodes`;
    t.ok(await eventually(what, isSpread, 10_000), what);
  }
  for (const node of [server, agent])
    t.match(
      await node.namespace.exec(['curl', '-sS', '--max-time', '5', `http://${node.namespace.address}:30090/`]),
      'spread-',
    );
});

await t.test('the cluster gets a second IP family while it runs', async (t) => {
  const patch = ['patch', 'service', 'spread', '-p', '{"spec":{"ipFamilyPolicy":"PreferDualStack"}}'];
  const before = await placedPods();
  server.configure('--pod-cidr=10.244.0.0/16,fd00:10:244::/56', '--service-cidr=10.96.0.0/12,fd00:10:96::/112');
  await server.stop();
  await server.start();
  await eventually('the agent has heard of it', async () =>
    readFileSync(join(agent.dataDir, 'cluster.json'), 'utf8').includes('fd00:10:244::/56'),
  );
  await agent.stop();
  await agent.start();
  t.same(await placedPods(), before, 'pods that run keep what they have');
  const ranges = await server.kubectl(['get', 'nodes', '-o', 'jsonpath={.items[*].spec.podCIDRs[*]}']);
  t.equal(new Set(ranges.split(' ')).size, 4, ranges);
  t.match(await server.kubectl(['get', 'servicecidr', 'kubernetes']), '10.96.0.0/12,fd00:10:96::/112');
  await server.kubectl(patch);
  await server.kubectl(['rollout', 'restart', 'deployment/spread']);
  await server.kubectl(['rollout', 'status', 'deployment/spread', '--timeout=90s']);
  await eventually('the old pods gone', async () => (await placedPods()).length === 4);
});

await t.test('pods reach pods and Services over IPv6', async (t) => {
  const [here, there] = [await podOn(server), await podOn(agent)];
  const second = 'jsonpath={.status.podIPs[1].ip}';
  for (const [from, to] of [
    [here, there],
    [there, here],
  ] as const)
    t.match(
      await fetchFrom(from, `http://[${await server.kubectl(['get', 'pod', to.name, '-o', second])}]:8080/`),
      to.name,
    );
  const clusterIp = await server.kubectl(['get', 'service', 'spread', '-o', 'jsonpath={.spec.clusterIPs[1]}']);
  await eventually('the Service answers', async () => /spread-/.test(await fetchFrom(here, `http://[${clusterIp}]/`)));
});

await t.test('Ingresses are served by both nodes', async () => {
  await server.kubectl(['create', 'ingress', 'spread', '--rule=spread.example/*=spread:80']);
  const addresses = [server, agent].flatMap((node) => [node.namespace.address, ipv6Of(node)]).sort();
  await eventually('their addresses in the status', async () => {
    const template = 'jsonpath={.status.loadBalancer.ingress[*].ip}';
    return (await server.kubectl(['get', 'ingress', 'spread', '-o', template])) === addresses.join(' ');
  });
  for (const address of addresses) {
    const url = `http://${bracketHost(address)}/`;
    const request = ['curl', '-sS', '--max-time', '5', '-H', 'Host: spread.example', url];
    await eventually(`an answer from ${address}`, async () => /spread-/.test(await agent.namespace.exec(request)));
  }
  await server.kubectl(['delete', 'ingress', 'spread']);
});

await t.test('logs and exec of a pod on the agent', async (t) => {
  const pod = await podOn(agent);
  t.equal(await server.kubectl(['exec', pod.name, '--', 'hostname']), `${pod.name}\n`);
  await server.kubectl(['exec', pod.name, '--', 'sh', '-c', 'echo to the log > /proc/1/fd/1']);
  await eventually('the line in the log', async () =>
    (await server.kubectl(['logs', pod.name])).includes('to the log'),
  );
});

await t.test('the agent comes back without a token, and its pods live on', async (t) => {
  const before = await podOn(agent);
  t.equal(await agent.stop(), 0);
  await agent.start();
  t.same(await podOn(agent), before);
  const restarts = 'jsonpath={.items[*].status.containerStatuses[0].restartCount}';
  t.equal(await server.kubectl(['get', 'pods', '-o', restarts]), '0 0 0 0');
  t.match(await fetchFrom(await podOn(server), `http://${before.ip}:8080/`), before.name);
});

await t.test('a file on the agent is a pod there, which the API can show but not end', async (t) => {
  const pod = `fixed-${agent.name}`;
  const uid = () => server.kubectl(['get', 'pod', pod, '-o', 'jsonpath={.metadata.uid}']);
  const container = () =>
    server.kubectl(['get', 'pod', pod, '-o', 'jsonpath={.status.containerStatuses[0].containerID}']);
  const manifest = demoPod('fixed', shell('echo from a file; sleep 1000'));
  writeFileSync(join(manifests, 'fixed.json'), JSON.stringify(manifest));
  await eventually('its log', async () => (await server.kubectl(['logs', pod])) === 'from a file\n');
  const [mirror, ran] = [await uid(), await eventually('its container', async () => (await container()) || undefined)];
  await eventuallyMatches(t, () => server.kubectl(['describe', 'pod', pod]), /Controlled By: +Node\/[\s\S]+ Started +/);
  await server.kubectl(['delete', 'pod', pod]);
  await eventually('another mirror', async () => (await uid()) !== mirror);
  await eventually('of the same container', async () => (await container()) === ran);
  rmSync(join(manifests, 'fixed.json'));
  await eventually('gone', async () => (await server.tryKubectl(['get', 'pod', pod])).code !== 0);
});

/** An address that the agent answers for while both nodes are well. */
const agentsAddress = cluster.loadBalancerAddresses.find(
  (address) => succession(address, [server.name, agent.name])[0] === agent.name,
);

const tolerations = ['not-ready', 'unreachable'].map((taint) => ({
  key: `node.kubernetes.io/${taint}`,
  operator: 'Exists',
  effect: 'NoExecute',
  tolerationSeconds: 1,
}));
const preference = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [agent.name] }] };
const nodeAffinity = { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] };
const failover = [
  deployment('moves', { tolerations, affinity: { nodeAffinity } }),
  service('outside', { type: 'LoadBalancer', loadBalancerIP: agentsAddress, selector: { app: 'spread' } }),
  service('local', { type: 'LoadBalancer', externalTrafficPolicy: 'Local', selector: { app: 'moves' } }),
];

const holds = async (node: TestNode, address = agentsAddress): Promise<boolean> =>
  (await node.namespace.exec(['ip', 'address', 'show', 'dev', 'eth0'])).includes(`${address}/32`);
const movingPods = async (): Promise<string[]> => {
  const template = '{range .items[*]}{.spec.nodeName} {.status.phase}{.metadata.deletionTimestamp}{"\\n"}{end}';
  const listed = await server.kubectl(['get', 'pods', '-l', 'app=moves', '-o', `jsonpath=${template}`]);
  return listed.trim().split('\n').sort();
};

const localService = async (): Promise<{ address: string; healthPort: number }> => {
  const { spec, status } = JSON.parse(await server.kubectl(['get', 'service', 'local', '-o', 'json']));
  return { address: status.loadBalancer.ingress[0].ip, healthPort: spec.healthCheckNodePort };
};

await t.test('with externalTrafficPolicy Local the node that has the pod takes the traffic', async (t) => {
  await server.apply(...failover);
  await server.kubectl(['rollout', 'status', 'deployment/moves', '--timeout=90s']);
  t.same(await movingPods(), [`${agent.name} Running`]);
  const { address, healthPort } = await eventually('an address', localService);
  await eventually('the address where the pod is', () => holds(agent, address));
  t.equal(await holds(server, address), false);
  const client = cluster.outside();
  const request = ['curl', '-sS', '--max-time', '5', '-w', ' %{http_code}'];
  await eventually('an answer', async () => /moves-/.test(await client.exec([...request, `http://${address}/`])));
  for (const [node, status] of [
    [agent, 200],
    [server, 503],
  ] as const)
    t.match(
      await client.exec([...request, `http://${node.namespace.address}:${healthPort}/`]),
      new RegExp(`"name": "local"[^]* ${status}$`),
    );
});

await t.test('a load-balancer address leaves a host that falls silent', async (t) => {
  const client = cluster.outside();
  const answers = async (): Promise<boolean> =>
    /spread-/.test(await client.exec(['curl', '-sS', '--max-time', '1', `http://${agentsAddress}/`]));
  await eventually('an answer', answers);
  await eventually('one holder', async () => (await holds(agent)) && !(await holds(server)));
  agent.namespace.connect(false);
  const cut = performance.now();
  await eventually('an answer from the other host', answers, 120_000);
  t.comment(`answered again after ${((performance.now() - cut) / 1000).toFixed(1)} s`);
  t.equal(await holds(server), true);
});

await t.test('pods of a node that gives no sign of life are replaced elsewhere', async (t) => {
  // Nodes are given up sooner than by default: the test need not wait for that.
  await server.stop();
  await server.start(90_000, ['--node-monitor-grace-period=15s', '--node-monitor-period=1s']);
  await eventually(
    'a pod on the other node',
    async () => (await movingPods()).includes(`${server.name} Running`),
    180_000,
  );
  t.match(await server.kubectl(['get', 'nodes']), new RegExp(`^${agent.name} +NotReady `, 'm'));
  t.match(await server.kubectl(['describe', 'node', agent.name]), /node\.kubernetes\.io\/unreachable:NoExecute/);
  const ready = '{.items[*].endpoints[?(@.conditions.ready==true)].nodeName}';
  const slices = ['get', 'endpointslices', '-l', 'kubernetes.io/service-name=spread', '-o', `jsonpath=${ready}`];
  await eventually('no endpoint on the silent node', async () => {
    const names = new Set((await server.kubectl(slices)).split(' '));
    return names.has(server.name) && !names.has(agent.name);
  });
  const { address } = await localService();
  await eventually('the Local address where the pod is now', () => holds(server, address));
});

await t.test('the node is welcomed back, and what was replaced is gone there', async () => {
  agent.namespace.connect(true);
  await eventually(
    'Ready, without taints',
    async () => {
      const { status, spec } = JSON.parse(await server.kubectl(['get', 'node', agent.name, '-o', 'json']));
      const condition = status.conditions.find(({ type }: { type: string }) => type === 'Ready');
      if (condition.status !== 'True' || spec.taints !== undefined)
        throw new Error(`${JSON.stringify([condition, spec.taints])}\n${agent.tail(5)}`);
      return true;
    },
    120_000,
  );
  await eventually('the old pod gone', async () => (await movingPods()).join() === `${server.name} Running`, 120_000);
  await eventually('the address back', async () => (await holds(agent)) && !(await holds(server)), 120_000);
});
