import t, { type Test } from 'tap';
import { apiError } from '../apimachinery/api-error.ts';
import type { LoadedPlugins } from '../apimachinery/balsa/plugin-hooks.ts';
import { findCondition } from '../apimachinery/conditions.ts';
import { node, type PodFields, pod } from '../apimachinery/testing/objects.ts';
import { claim, claimVolumes, delayedClass, driver, volume } from '../apimachinery/testing/storage-objects.ts';
import type { Event, Node, Pod } from '../apimachinery/types/core-v1.ts';
import {
  csidrivers,
  csinodes,
  csistoragecapacities,
  events,
  namespaces,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  poddisruptionbudgets,
  pods,
  storageclasses,
} from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { until } from '../lib/testing/eventually.ts';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { startTestScheduler } from './testing/test-scheduler.ts';

const inX = { namespace: 'x' };
const key = (name: string) => ({ ...inX, name });
const pendingPod = (
  name: string,
  { cpu, labels, ...spec }: PodFields & { cpu?: string; labels?: Pod['metadata']['labels'] } = {},
) => pod(name, { ...(cpu && { requests: { cpu } }), ...spec }, { ...inX, ...(labels && { labels }) });
const claiming = (name: string, claimName = name) => pendingPod(name, { volumes: claimVolumes(claimName) });

/** The term that means the pods of an app on the same node. */
const onNodeOf = (app: string) => ({ labelSelector: { matchLabels: { app } }, topologyKey: 'kubernetes.io/hostname' });
const near = (term) => ({ podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } });
const apart = (term) => ({ podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } });

async function setUp(
  t: Test,
  objects: { nodes?: Node[]; pods?: Pod[]; loadedPlugins?: LoadedPlugins } = {},
  prepare?: (client: FakeClient) => void,
) {
  const clock = new ManualClock();
  const client = new FakeClient({ clock });
  client.seed(namespaces, { metadata: { name: 'x', labels: { team: 'a' } }, spec: {} });
  client.seed(nodes, ...(objects.nodes ?? []));
  client.seed(pods, ...(objects.pods ?? []));
  prepare?.(client);
  t.teardown((await startTestScheduler(client, clock, { loadedPlugins: objects.loadedPlugins })).stop);
  const settle = () => client.settle();
  const get = (name: string) => settle().then(() => client.get(pods, key(name)));
  const condition = async (name: string) => findCondition((await get(name)).status?.conditions, 'PodScheduled');
  await settle();
  return {
    client,
    clock,
    settle,
    get,
    condition,
    nodeOf: async (name: string) => (await get(name)).spec.nodeName,
    why: async (name: string) => (await condition(name))?.message,
    async events(reason: string): Promise<Event[]> {
      await settle();
      return (await client.list(events)).items.filter((event) => event.reason === reason);
    },
  };
}

t.test('a pod gets a node, and an event says so', async (t) => {
  const cluster = await setUp(t, { nodes: [node('n1')], pods: [pendingPod('a')] });
  t.equal(await cluster.nodeOf('a'), 'n1');
  t.match(await cluster.events('Scheduled'), [
    {
      type: 'Normal',
      message: 'Successfully assigned x/a to n1',
      action: 'Binding',
      reportingComponent: 'default-scheduler',
      involvedObject: { kind: 'Pod', namespace: 'x', name: 'a' },
    },
  ]);
  t.match(await cluster.condition('a'), { status: 'True' });
  await cluster.client.create(pods, pendingPod('b'));
  t.equal(await cluster.nodeOf('b'), 'n1');
  await cluster.client.create(pods, pendingPod('other', { schedulerName: 'mine' }));
  t.equal(await cluster.nodeOf('other'), undefined, 'left to its own scheduler');
});

t.test('a pod with a new field waits until a node is upgraded', async (t) => {
  const volumes = [{ name: 'v', emptyDir: { mode: 0o700 } }];
  const cluster = await setUp(t, { nodes: [node('n1')] });
  const runs = (kubeletVersion: string) =>
    cluster.client.patch(
      nodes,
      { name: 'n1' },
      { status: { nodeInfo: { kubeletVersion } } },
      { type: 'merge', subresource: 'status' },
    );
  await runs('v1.36.0');
  await cluster.settle();
  await cluster.client.create(pods, pendingPod('a', { volumes }));
  t.match(await cluster.why('a'), "1 node(s) didn't match Pod's required features");
  await runs('v1.38.0');
  await cluster.settle();
  await cluster.clock.advance(10_000);
  t.equal(await cluster.nodeOf('a'), 'n1');
});

t.test('why a pod has no node is told in its condition and an event', async (t) => {
  const cluster = await setUp(t, {
    nodes: [node('n1')],
    pods: [pendingPod('big', { cpu: '3' }), pendingPod('huge', { cpu: '5' })],
  });
  await cluster.client.create(pods, pendingPod('second', { cpu: '2' }));
  const insufficient =
    '0/1 nodes are available: 1 Insufficient cpu. no new claims to deallocate, preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod.';
  t.match(await cluster.condition('second'), { status: 'False', reason: 'Unschedulable', message: insufficient });
  t.equal(
    await cluster.why('huge'),
    '0/1 nodes are available: 1 Insufficient cpu. no new claims to deallocate, preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling.',
  );
  t.match(
    (await cluster.events('FailedScheduling')).map(({ type, message }) => ({ type, message })),
    [{ type: 'Warning' }, { type: 'Warning', message: insufficient }],
  );
  await cluster.client.delete(pods, key('big'), { gracePeriodSeconds: 0 });
  t.equal(await cluster.nodeOf('second'), 'n1', 'tried again when a pod leaves');
});

t.test('without any node', async (t) => {
  const cluster = await setUp(t, { pods: [pendingPod('a')] });
  t.match(await cluster.condition('a'), {
    reason: 'Unschedulable',
    message: 'no nodes available to schedule pods',
  });
  await cluster.client.create(nodes, node('n1'));
  t.equal(await cluster.nodeOf('a'), 'n1');
});

t.test('filters', async (t) => {
  const taint = { key: 'only', value: 'gpu', effect: 'NoSchedule' };
  const cases: [string, Node, Pod, string][] = [
    ['cordoned', node('n', { unschedulable: true }), pendingPod('p'), '1 node(s) were unschedulable.'],
    ['tainted', node('n', { taints: [taint] }), pendingPod('p'), '1 node(s) had untolerated taint(s).'],
    [
      'selector',
      node('n'),
      pendingPod('p', { nodeSelector: { disk: 'ssd' } }),
      "1 node(s) didn't match Pod's node affinity/selector.",
    ],
    [
      "k3s's role label",
      node('n', { labels: { 'node-role.kubernetes.io/control-plane': '' } }),
      pendingPod('p', { nodeSelector: { 'node-role.kubernetes.io/master': 'true' } }),
      "1 node(s) didn't match Pod's node affinity/selector (servers have k3s's role labels after: balsactl config set k3s-names=true).",
    ],
    [
      'pod affinity',
      node('n'),
      pendingPod('p', { affinity: near(onNodeOf('db')) }),
      "1 node(s) didn't match pod affinity rules.",
    ],
    [
      'spread over a label that is not there',
      node('n'),
      pendingPod('p', {
        topologySpreadConstraints: [{ maxSkew: 1, topologyKey: 'rack', whenUnsatisfiable: 'DoNotSchedule' }],
      }),
      "1 node(s) didn't match pod topology spread constraints (missing required label).",
    ],
    ['claim', node('n'), claiming('p', 'no'), 'persistentvolumeclaim "no" not found.'],
  ];
  for (const [name, onlyNode, wanting, reason] of cases) {
    const cluster = await setUp(t, { nodes: [onlyNode], pods: [wanting] });
    t.equal(
      await cluster.why('p'),
      `0/1 nodes are available: ${reason} no new claims to deallocate, preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling.`,
      name,
    );
  }
});

t.test('host ports', async (t) => {
  const withPort = (name: string, hostPort: number, hostIP?: string) =>
    pendingPod(name, { container: { ports: [{ containerPort: 80, hostPort, hostIP }] } });
  const cluster = await setUp(t, { nodes: [node('n')], pods: [withPort('a', 80)] });
  for (const next of [withPort('b', 80, '10.0.0.1'), withPort('c', 81, '10.0.0.1'), withPort('d', 81, '10.0.0.2')]) {
    await cluster.client.create(pods, next);
  }
  t.match(
    await cluster.why('b'),
    /^0\/1 nodes are available: 1 node\(s\) didn't have free ports for the requested pod ports\./,
  );
  t.equal(await cluster.nodeOf('c'), 'n');
  t.equal(await cluster.nodeOf('d'), 'n');
});

t.test('reasons of several nodes are counted and sorted', async (t) => {
  const cluster = await setUp(t, {
    nodes: [
      node('n1', { unschedulable: true }),
      node('n2', { capacity: { cpu: '1' } }),
      node('n3', { capacity: { cpu: '1' } }),
    ],
    pods: [pendingPod('p', { cpu: '2' })],
  });
  t.match(
    await cluster.why('p'),
    /^0\/3 nodes are available: 1 node\(s\) were unschedulable, 2 Insufficient cpu\. no new claims to deallocate, preemption: 0\/3 nodes are available: 3 Preemption is not helpful for scheduling\.$/,
  );
});

t.test('pods of one node by name are tried there alone', async (t) => {
  const wanted = (name: string) => ({
    affinity: {
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: {
          nodeSelectorTerms: [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: [name] }] }],
        },
      },
    },
  });
  const cluster = await setUp(t, {
    nodes: [node('n1'), node('n2', { capacity: { cpu: '1' } })],
    pods: [pendingPod('a', wanted('n1'))],
  });
  t.equal(await cluster.nodeOf('a'), 'n1');
  await cluster.client.create(pods, pendingPod('b', { cpu: '2', ...wanted('n2') }));
  t.match(
    await cluster.why('b'),
    /^0\/2 nodes are available: 1 Insufficient cpu, 1 node\(s\) didn't satisfy plugin\(s\) \[NodeAffinity\]\./,
  );
});

t.test('emptier nodes, preferred nodes and nodes away from siblings win', async (t) => {
  const cluster = await setUp(t, { nodes: [node('n1'), node('n2'), node('n3', { labels: { disk: 'ssd' } })] });
  for (const name of ['a', 'b', 'c']) {
    await cluster.client.create(pods, pendingPod(name, { cpu: '1' }));
    await cluster.settle();
  }
  const used = new Set(await Promise.all(['a', 'b', 'c'].map((name) => cluster.nodeOf(name))));
  t.equal(used.size, 3);
  const preference = { matchExpressions: [{ key: 'disk', operator: 'In', values: ['ssd'] }] };
  const affinity = { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } };
  await cluster.client.create(pods, pendingPod('fast', { affinity }));
  t.equal(await cluster.nodeOf('fast'), 'n3');
});

t.test('spread constraints keep the skew', async (t) => {
  const zones = (['a', 'a', 'b'] as const).map((zone, i) => node(`n${i}`, { labels: { zone } }));
  const cluster = await setUp(t, { nodes: zones });
  const spread = { ...onNodeOf('w'), topologyKey: 'zone', maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' };
  const count = { a: 0, b: 0 };
  for (let i = 0; i < 6; i++) {
    await cluster.client.create(
      pods,
      pendingPod(`p${i}`, { labels: { app: 'w' }, topologySpreadConstraints: [spread] }),
    );
    const chosen = await cluster.nodeOf(`p${i}`);
    count[chosen === 'n2' ? 'b' : 'a']++;
    t.ok(Math.abs(count.a - count.b) <= 1, `skew after ${i + 1}`);
  }
});

t.test('anti-affinity of the pod and of those that are there', async (t) => {
  const affinity = apart(onNodeOf('w'));
  const cluster = await setUp(t, { nodes: [node('n1'), node('n2')] });
  for (const name of ['a', 'b', 'c']) {
    await cluster.client.create(pods, pendingPod(name, { labels: { app: 'w' }, affinity }));
    await cluster.settle();
  }
  t.not(await cluster.nodeOf('a'), await cluster.nodeOf('b'));
  t.match(await cluster.why('c'), /^0\/2 nodes are available: 2 node\(s\) didn't match pod anti-affinity rules\./);
  await cluster.client.create(pods, pendingPod('d', { labels: { app: 'w' } }));
  t.match(
    await cluster.why('d'),
    /^0\/2 nodes are available: 2 node\(s\) didn't satisfy existing pods anti-affinity rules\./,
  );
  await cluster.client.delete(pods, key('a'), { gracePeriodSeconds: 0 });
  t.ok(await cluster.nodeOf('c'));
});

t.test('affinity of a group that wants to be together', async (t) => {
  const affinity = near({ ...onNodeOf('w'), namespaceSelector: { matchLabels: { team: 'a' } } });
  const cluster = await setUp(t, { nodes: [node('n1'), node('n2'), node('n3')] });
  const used = new Set();
  for (const name of ['a', 'b', 'c']) {
    await cluster.client.create(pods, pendingPod(name, { labels: { app: 'w' }, affinity }));
    used.add(await cluster.nodeOf(name));
  }
  t.equal(used.size, 1);
});

t.test('an affinity term looks into the namespaces that it lists', async (t) => {
  const nearDb = (name: string, namespaces: string[]) =>
    pendingPod(name, { affinity: near({ ...onNodeOf('db'), namespaces }) });
  const db = pod('db', { nodeName: 'n' }, { namespace: 'y', labels: { app: 'db' } });
  const cluster = await setUp(t, { nodes: [node('n')], pods: [db, nearDb('own', []), nearDb('other', ['y'])] });
  t.same([await cluster.nodeOf('own'), await cluster.nodeOf('other')], [undefined, 'n']);
});

t.test('a term does not look into the namespaces that its selector excludes', async (t) => {
  const namespaceSelector = { matchExpressions: [{ key: 'team', operator: 'NotIn', values: ['a'] }] };
  const affinity = apart({ ...onNodeOf('web'), namespaceSelector });
  const labels = { app: 'web' };
  const placed = [pendingPod('there', { labels, affinity, nodeName: 'n1' }), pendingPod('p', { labels, affinity })];
  const cluster = await setUp(t, { nodes: [node('n1')], pods: placed });
  t.equal(await cluster.nodeOf('p'), 'n1');
});

t.test('a pod that is created again while the watch is broken is scheduled', async (t) => {
  const { client, clock, settle, nodeOf } = await setUp(t, {
    nodes: [node('n1')],
    pods: [pendingPod('p', { cpu: '3' })],
  });
  const allow = client.react(({ verb }) => {
    if (verb === 'watch' || verb === 'list') throw apiError('Forbidden', 'refused');
  });
  client.dropWatches();
  await settle();
  await client.delete(pods, key('p'), { gracePeriodSeconds: 0 });
  await client.create(pods, pendingPod('p', { cpu: '3' }));
  client.compact();
  allow();
  t.equal(await nodeOf('p'), undefined);
  for (let round = 0; round < 3; round++) {
    clock.advance(30_000);
    await settle();
  }
  t.equal(await nodeOf('p'), 'n1');
});

t.test('gates hold a pod back without an attempt', async (t) => {
  const cluster = await setUp(t, { nodes: [node('n')], pods: [pendingPod('p', { schedulingGates: [{ name: 'g' }] })] });
  t.equal(await cluster.nodeOf('p'), undefined);
  t.equal((await cluster.events('FailedScheduling')).length, 0);
  const opened = [{ op: 'remove', path: '/spec/schedulingGates' }];
  await cluster.client.patch(pods, key('p'), opened, { type: 'json' });
  t.equal(await cluster.nodeOf('p'), 'n');
});

t.test('a pod of higher priority makes the least important leave', async (t) => {
  const low = (name: string, priority: number) => pendingPod(name, { cpu: '2', priority, nodeName: 'n' });
  const cluster = await setUp(t, { nodes: [node('n')], pods: [low('l1', 1), low('l2', 2)] });
  await cluster.client.create(pods, pendingPod('high', { cpu: '2', priority: 10 }));
  const high = await cluster.get('high');
  t.equal(high.status?.nominatedNodeName, 'n');
  t.match(await cluster.why('high'), /^0\/1 nodes are available: 1 Insufficient cpu\.$/);
  const victim = await cluster.get('l1');
  t.type(victim.metadata.deletionTimestamp, 'string');
  t.match(victim.status?.conditions, [
    {
      type: 'DisruptionTarget',
      reason: 'PreemptionByScheduler',
      message: 'default-scheduler: preempting to accommodate a higher priority pod',
    },
  ]);
  t.equal((await cluster.get('l2')).metadata.deletionTimestamp, undefined);
  t.match(await cluster.events('Preempted'), [
    { type: 'Normal', message: `Preempted by pod ${high.metadata.uid} on node n`, involvedObject: { name: 'l1' } },
  ]);
  await cluster.client.create(pods, pendingPod('thief', { cpu: '1', priority: 5 }));
  const relabelled = { metadata: { annotations: { retry: 'now' } } };
  await cluster.client.patch(pods, key('high'), relabelled, { type: 'merge' });
  t.match(await cluster.why('high'), /preemption: not eligible due to a terminating pod on the nominated node\.$/);
  await cluster.client.delete(pods, key('l1'), { gracePeriodSeconds: 0 });
  t.equal(await cluster.nodeOf('high'), 'n');
  t.equal(await cluster.nodeOf('thief'), undefined, 'the room is kept for the one who made it');
});

t.test('preemption spares what a disruption budget protects, and respects Never', async (t) => {
  const low = (name: string, app: string) =>
    pendingPod(name, { cpu: '4', labels: { app }, priority: 1, nodeName: name });
  const cluster = await setUp(
    t,
    { nodes: [node('kept'), node('free')], pods: [low('kept', 'guarded'), low('free', 'other')] },
    (client) => {
      client.seed(poddisruptionbudgets, {
        metadata: { name: 'b', namespace: 'x' },
        spec: { selector: { matchLabels: { app: 'guarded' } } },
        status: { disruptionsAllowed: 0, currentHealthy: 1, desiredHealthy: 1, expectedPods: 1 },
      });
    },
  );
  await cluster.client.create(pods, pendingPod('meek', { cpu: '4', priority: 10, preemptionPolicy: 'Never' }));
  t.match(await cluster.why('meek'), /preemption: not eligible due to preemptionPolicy=Never\.$/);
  await cluster.client.create(pods, pendingPod('high', { cpu: '4', priority: 10 }));
  t.equal((await cluster.get('high')).status?.nominatedNodeName, 'free');
  t.equal((await cluster.get('kept')).metadata.deletionTimestamp, undefined);
});

t.test('preemption looks beyond a hundred nodes for one that keeps the budgets', async (t) => {
  const names = Array.from({ length: 120 }, (_, index) => `n${100 + index}`);
  // The search starts in the middle, and comes to this node last.
  const free = names[59];
  const placed = names.map((name) =>
    pendingPod(name, { cpu: '4', labels: name === free ? {} : { app: 'guarded' }, nodeName: name }),
  );
  const high = pendingPod('high', { cpu: '4', priority: 1 });
  const cluster = await setUp(t, { nodes: names.map((name) => node(name)), pods: [...placed, high] }, (client) => {
    client.seed(poddisruptionbudgets, {
      metadata: { name: 'b', namespace: 'x' },
      spec: { selector: { matchLabels: { app: 'guarded' } } },
    });
  });
  t.equal((await cluster.client.get(pods, high.metadata)).status?.nominatedNodeName, free);
});

t.test('anti-affinity ends with the node of the other pod, or with the label of its namespace', async (t) => {
  const term = { topologyKey: 'zone', labelSelector: {}, namespaceSelector: { matchLabels: { team: 'a' } } };
  const affinity = apart(term);
  for (const change of [
    (client) => client.delete(nodes, { name: 'n1' }),
    (client) => client.patch(namespaces, { name: 'x' }, { metadata: { labels: null } }, { type: 'merge' }),
  ]) {
    const cluster = await setUp(t, {
      nodes: ['n1', 'n2'].map((name) => node(name, { labels: { zone: 'a' } })),
      pods: [pendingPod('other', { nodeName: 'n1' }), pendingPod('p', { affinity })],
    });
    t.equal(await cluster.nodeOf('p'), undefined);
    await change(cluster.client);
    t.equal(await cluster.nodeOf('p'), 'n2');
  }
});

t.test('a binding that fails gives the room back and is tried again after its back-off', async (t) => {
  const cluster = await setUp(t, { nodes: [node('n')] });
  let failures = 1;
  cluster.client.react((action) => {
    if (action.subresource === 'binding' && failures-- > 0) {
      throw apiError('InternalError', 'store is busy');
    }
  });
  await cluster.client.create(pods, pendingPod('a', { cpu: '4' }));
  t.match(await cluster.condition('a'), { reason: 'SchedulerError', message: 'store is busy' });
  t.equal(await cluster.nodeOf('a'), undefined);
  cluster.clock.advance(999);
  t.equal(await cluster.nodeOf('a'), undefined);
  cluster.clock.advance(1);
  t.equal(await cluster.nodeOf('a'), 'n');
});

const isBound = { annotations: { 'pv.kubernetes.io/bind-completed': 'yes' } };

t.test('volumes', async (t) => {
  const cluster = await setUp(t, { nodes: [node('n1'), node('n2')] }, (client) => {
    const provisioner = 'kubernetes.io/no-provisioner';
    client.seed(storageclasses, delayedClass('late'), delayedClass('local', { provisioner }));
    const available = (name: string, fields) => ({
      ...volume(name, { storageClassName: 'local', ...fields }),
      status: { phase: 'Available' },
    });
    client.seed(
      persistentvolumes,
      available('smaller-but-gold', { volumeAttributesClassName: 'gold' }),
      volume('pv1', { node: 'n2' }),
      available('pv2', { size: '2Gi', node: 'n1' }),
    );
    client.seed(
      persistentvolumeclaims,
      claim('bound', { storageClassName: '', volumeName: 'pv1' }, { ...inX, ...isBound }),
      claim('now', { storageClassName: '' }, inX),
      claim('later', { storageClassName: 'late' }, inX),
      claim('disk', { storageClassName: 'local' }, inX),
    );
  });
  const { client } = cluster;
  await client.create(pods, claiming('a', 'bound'));
  t.equal(await cluster.nodeOf('a'), 'n2', 'follows its volume');
  await client.create(pods, claiming('b', 'now'));
  t.match(await cluster.why('b'), /^0\/2 nodes are available: pod has unbound immediate PersistentVolumeClaims\. /);
  await client.create(pods, claiming('c', 'later'));
  t.equal(await cluster.nodeOf('c'), undefined);
  const later = await client.get(persistentvolumeclaims, key('later'));
  const chosen = later.metadata.annotations?.['volume.kubernetes.io/selected-node'];
  t.match(chosen, /^n[12]$/);
  await client.create(persistentvolumes, { metadata: { name: 'made' }, spec: {} });
  const bind = (name: string, volumeName: string) =>
    client.patch(persistentvolumeclaims, key(name), { metadata: isBound, spec: { volumeName } }, { type: 'merge' });
  await bind('later', 'made');
  t.equal(await cluster.nodeOf('c'), chosen);
  await client.create(pods, claiming('d', 'disk'));
  await cluster.settle();
  const pv2 = await client.get(persistentvolumes, { name: 'pv2' });
  t.match(pv2.spec?.claimRef, { kind: 'PersistentVolumeClaim', namespace: 'x', name: 'disk' });
  await bind('disk', 'pv2');
  t.equal(await cluster.nodeOf('d'), 'n1');
});

t.test('minDomains and the node policies decide which domains count for the skew', async (t) => {
  const labels = { app: 'w' };
  const taints = [{ key: 'k', effect: 'NoSchedule' }];
  /** Whether a second pod joins the first in zone a, when it cannot run in zone b. */
  const fits = async (constraint: object, other: Parameters<typeof node>[1]) => {
    const spread = { maxSkew: 1, topologyKey: 'zone', whenUnsatisfiable: 'DoNotSchedule', ...constraint };
    const topologySpreadConstraints = [{ ...spread, labelSelector: { matchLabels: labels } }];
    const cluster = await setUp(t, {
      nodes: [node('a', { labels: { zone: 'a', disk: 'ssd' } }), node('b', other)],
      pods: [
        pendingPod('first', { labels, nodeName: 'a' }),
        pendingPod('p', { labels, nodeSelector: { disk: 'ssd' }, topologySpreadConstraints }),
      ],
    });
    return (await cluster.nodeOf('p')) === 'a';
  };
  const unselected = { labels: { zone: 'b' } };
  t.ok(await fits({}, unselected));
  t.notOk(await fits({ nodeAffinityPolicy: 'Ignore' }, unselected));
  t.notOk(await fits({ minDomains: 2 }, unselected));
  const tainted = { labels: { zone: 'b', disk: 'ssd' }, taints };
  t.notOk(await fits({}, tainted));
  t.ok(await fits({ nodeTaintsPolicy: 'Honor' }, tainted));
});

t.test('a new volume needs an allowed topology, room in one piece, and its driver if that says so', async (t) => {
  const reason = async ({ storageClass = {}, csiDriver = {}, room = {} }) => {
    const metadata = key('c');
    const cluster = await setUp(t, { nodes: [node('n')], pods: [claiming('p', 'c')] }, (client) => {
      client.seed(storageclasses, delayedClass('disk', storageClass));
      client.seed(csidrivers, { metadata: { name: driver }, spec: { storageCapacity: true, ...csiDriver } });
      const capacity = { metadata, storageClassName: 'disk', capacity: '9Gi', nodeTopology: {}, ...room };
      client.seed(csistoragecapacities, capacity);
      client.seed(persistentvolumeclaims, claim('c', { storageClassName: 'disk', size: '2Gi' }, inX));
    });
    return cluster.why('p');
  };
  const only = (name: string) => ({
    allowedTopologies: [{ matchLabelExpressions: [{ key: 'kubernetes.io/hostname', values: [name] }] }],
  });
  t.equal(await reason({ storageClass: only('n') }), undefined);
  t.match(await reason({ storageClass: only('other') }), "didn't find available persistent volumes");
  t.match(await reason({ room: { maximumVolumeSize: '1Gi' } }), 'did not have enough free storage');
  t.match(
    await reason({ csiDriver: { preventPodSchedulingIfMissing: true } }),
    `${driver} CSI driver is not installed`,
  );
});

t.test('the node whose storage a claim fills least wins', async (t) => {
  const chosen = async (sizes: Record<string, string>, existing: boolean) => {
    const cluster = await setUp(t, { nodes: [node('a'), node('b')], pods: [claiming('p', 'c')] }, (client) => {
      client.seed(storageclasses, delayedClass('disk'));
      client.seed(csidrivers, { metadata: { name: driver }, spec: { storageCapacity: true } });
      client.seed(persistentvolumeclaims, claim('c', { storageClassName: 'disk' }, inX));
      for (const [name, size] of Object.entries(sizes)) {
        const nodeTopology = { matchLabels: { 'kubernetes.io/hostname': name } };
        const room = { metadata: key(name), storageClassName: 'disk', capacity: size, nodeTopology };
        const free = {
          ...volume(name, { size, node: name, storageClassName: 'disk' }),
          status: { phase: 'Available' },
        };
        if (existing) client.seed(persistentvolumes, free);
        else client.seed(csistoragecapacities, room);
      }
    });
    const { metadata } = await cluster.client.get(persistentvolumeclaims, key('c'));
    const taken = (await cluster.client.list(persistentvolumes)).items.find(({ spec }) => spec.claimRef);
    return taken?.metadata.name ?? metadata.annotations?.['volume.kubernetes.io/selected-node'];
  };
  for (const existing of [false, true]) {
    t.equal(await chosen({ a: '2Gi', b: '9Gi' }, existing), 'b');
    t.equal(await chosen({ a: '9Gi', b: '2Gi' }, existing), 'a');
  }
});

t.test('a spread constraint with an empty selector counts all pods of the namespace', async (t) => {
  const spread = { maxSkew: 1, topologyKey: 'kubernetes.io/hostname', whenUnsatisfiable: 'DoNotSchedule' };
  const cluster = await setUp(t, {
    nodes: [node('a'), node('b', { unschedulable: true })],
    pods: [
      pendingPod('there', { nodeName: 'a' }),
      pendingPod('p', { topologySpreadConstraints: [{ ...spread, labelSelector: {} }] }),
    ],
  });
  t.match(await cluster.why('p'), "didn't match pod topology spread constraints");
});

t.test('preemption respects a budget with an empty selector', async (t) => {
  const guarded = pendingPod('guarded', { cpu: '4', priority: 1, nodeName: 'a' });
  const other = pod('other', { requests: { cpu: '4' }, priority: 2, nodeName: 'b' });
  const placed = [guarded, other, pendingPod('high', { cpu: '4', priority: 10 })];
  const cluster = await setUp(t, { nodes: [node('a'), node('b')], pods: placed }, (client) => {
    client.seed(poddisruptionbudgets, {
      metadata: key('all'),
      spec: { selector: {} },
      status: { disruptionsAllowed: 0 },
    });
  });
  t.equal((await cluster.get('high')).status?.nominatedNodeName, 'b');
});

t.test('a volume of a zone keeps its pod there', async (t) => {
  const zone = 'topology.kubernetes.io/zone';
  const placed = [node('a', { labels: { [zone]: 'a' } }), node('b', { labels: { [zone]: 'b' } })];
  const cluster = await setUp(t, { nodes: placed }, (client) => {
    for (const [name, zones] of Object.entries({ near: 'b__c', far: 'z' })) {
      client.seed(persistentvolumes, { metadata: { name, labels: { [zone]: zones } }, spec: {} });
      client.seed(persistentvolumeclaims, claim(name, { volumeName: name }, { ...inX, ...isBound }));
    }
  });
  for (const name of ['near', 'far']) await cluster.client.create(pods, claiming(name));
  t.equal(await cluster.nodeOf('near'), 'b');
  t.match(await cluster.why('far'), /^0\/2 nodes are available: 2 node\(s\) had no available volume zone\. /);
});

t.test('volumes of storage drivers: as many as a node takes, where there is room', async (t) => {
  const cluster = await setUp(t, { nodes: [node('n1'), node('n2', { labels: { rack: 'r2' } })] }, (client) => {
    client.seed(storageclasses, delayedClass('disk'));
    client.seed(csidrivers, { metadata: { name: driver }, spec: { storageCapacity: true } });
    for (const name of ['n1', 'n2'])
      client.seed(csinodes, {
        metadata: { name },
        spec: { drivers: [{ name: driver, nodeID: name, allocatable: { count: 1 } }] },
      });
    client.seed(csistoragecapacities, {
      metadata: { name: 'r2', namespace: 'x' },
      storageClassName: 'disk',
      capacity: '10Gi',
      nodeTopology: { matchLabels: { rack: 'r2' } },
    });
    for (const [name, size] of Object.entries({ fits: '5Gi', large: '20Gi', more: '1Gi' }))
      client.seed(persistentvolumeclaims, claim(name, { storageClassName: 'disk', size }, inX));
  });
  const { client } = cluster;
  const chosenFor = async (name: string): Promise<string | undefined> => {
    await cluster.settle();
    const { metadata } = await client.get(persistentvolumeclaims, key(name));
    return metadata.annotations?.['volume.kubernetes.io/selected-node'];
  };
  await client.create(pods, claiming('large'));
  t.match(await cluster.why('large'), /^0\/2 nodes are available: 2 node\(s\) did not have enough free storage\. /);
  await client.create(pods, claiming('fits'));
  t.equal(await chosenFor('fits'), 'n2', 'the only rack with room');
  await client.create(pods, claiming('more'));
  t.match(await cluster.why('more'), /1 node\(s\) exceed max volume count/);

  const reset = { metadata: { annotations: { 'volume.kubernetes.io/selected-node': null } } };
  await client.patch(persistentvolumeclaims, key('fits'), reset, { type: 'merge' });
  await cluster.settle();
  const failures = (await cluster.events('FailedScheduling')).map(({ message }) => message ?? '');
  t.ok(failures.some((message) => message.endsWith('selectedNode annotation reset for PVC "fits"')));
});

t.test('what happens while TypeScript plug-ins are asked is not missed', async (t) => {
  const questions: { pod: string; answer: () => void }[] = [];
  const schedule = (asked: Pod, all: Node[]) =>
    new Promise((resolve) => {
      const verdicts = all.map(({ metadata }) => (metadata.name === 'late' ? 0 : 'refused'));
      questions.push({ pod: asked.metadata.name!, answer: () => resolve({ verdicts }) });
    });
  const loadedPlugins = { plugins: [{ name: 'p', schedules: true, schedule }], onChange: () => () => {} };
  const world = await setUp(t, { nodes: [node('early')], pods: [pendingPod('gone')], loadedPlugins });
  const next = () => until(() => questions.shift());

  const first = await next();
  await world.client.delete(pods, key('gone'), { gracePeriodSeconds: 0 });
  await world.client.create(pods, pendingPod('a'));
  await world.settle();
  t.equal(questions.length, 0, 'one pod at a time');
  first.answer();

  const second = await next();
  await world.client.create(nodes, node('late'));
  await world.settle();
  second.answer();
  const third = await next();
  t.strictSame([second.pod, third.pod, await world.nodeOf('a')], ['a', 'a', undefined]);
  third.answer();
  t.equal(await until(() => world.nodeOf('a')), 'late');
});

t.test('a machine that the other nodes cannot reach gets no pod until it is back', async (t) => {
  const lost = node('n1');
  const conditions = [{ type: 'HeartbeatLost', status: 'True', reason: 'MachineUnreachable' }];
  const cluster = await setUp(t, {
    nodes: [{ ...lost, status: { ...lost.status, conditions } }],
    pods: [pendingPod('a')],
  });
  t.equal(await cluster.nodeOf('a'), undefined);
  await cluster.client.patch(
    nodes,
    { name: 'n1' },
    { status: { conditions: [] } },
    { type: 'merge', subresource: 'status' },
  );
  await cluster.settle();
  cluster.clock.advance(10_000);
  t.equal(await cluster.nodeOf('a'), 'n1');
});

t.test('a replacement preempts only once the pod that it replaces is deleted', async (t) => {
  const old = pendingPod('old', { cpu: '4', priority: 10, nodeName: 'n1' });
  old.status = { conditions: [{ type: 'ReplacementRequested', status: 'True', reason: 'NodeDrain' }] };
  const replacement = pendingPod('new', { cpu: '4', priority: 10 });
  for (const { metadata } of [old, replacement])
    metadata.ownerReferences = [
      { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web', uid: 'web', controller: true },
    ];
  const cluster = await setUp(t, {
    nodes: [node('n1', { unschedulable: true }), node('n2')],
    pods: [old, pendingPod('low', { cpu: '4', nodeName: 'n2' }), replacement],
  });
  t.match(await cluster.condition('new'), { message: /not eligible while the pod that it replaces exists/ });
  t.same(await cluster.events('Preempted'), []);
  await cluster.client.delete(pods, key('old'), { gracePeriodSeconds: 30 });
  await cluster.settle();
  cluster.clock.advance(10_000);
  t.match(await cluster.events('Preempted'), [{ involvedObject: { name: 'low' } }]);
});
