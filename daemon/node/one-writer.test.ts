// Workloads whose only pod writes data, with the real admission, controllers, scheduler and kubelet.

import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { ContainerState } from '../../proto/generated/cri/runtime/v1/api.ts';
import { componentsAnnotation } from '../apimachinery/balsa/component-report.ts';
import { isPodActive, isPodReady } from '../apimachinery/conditions.ts';
import { unitsOf } from '../apimachinery/quantity.ts';
import type { Resource } from '../apimachinery/resource.ts';
import { type PodFields, podSpec, podTemplate, workload } from '../apimachinery/testing/objects.ts';
import type { Pod } from '../apimachinery/types/core-v1.ts';
import * as r from '../apimachinery/types/resources.ts';
import { objectKey } from '../controllers/object-key.ts';
import { HollowRuntime } from '../kubelet/hollow/hollow-runtime.ts';
import { startHollowKubelet } from '../kubelet/testing/hollow-node.ts';
import { eventually } from '../lib/testing/eventually.ts';
import { administrator } from './identities.ts';
import { startInProcessCluster } from './testing/in-process-cluster.ts';

t.setTimeout(600_000);
const cluster = await startInProcessCluster({ controllers: { fastFailover: false }, scheduler: true });
t.teardown(() => cluster.stop());
const client = cluster.api.clientFor(administrator);

const runtime = new HollowRuntime({
  pull(image) {
    if (image.includes('typo')) throw new Error('not found');
  },
});
const kubelet = await startHollowKubelet(runtime, {
  client: cluster.api.clientFor({ name: 'system:node:n1', groups: ['system:nodes', 'system:authenticated'] }),
  dataDir: mkdtempSync(join(cluster.directory, 'n1')),
});
t.teardown(() => kubelet.stop());

const namespaceOf = (id: string) => runtime.containers.get(id)?.config.labels['io.kubernetes.pod.namespace'] ?? '';
const runningIn = (namespace: string) =>
  [...runtime.containers].filter(
    ([id, { status }]) => namespaceOf(id) === namespace && status.state === ContainerState.CONTAINER_RUNNING,
  );

/** By namespace: each start, with the number of containers that ran at that moment, and each stop. */
const logs = new Map<string, string[]>();
/** By namespace: its containers stop only once this resolves. */
const slowStops = new Map<string, Promise<void>>();
const { startContainer, stopContainer } = HollowRuntime.prototype;
runtime.startContainer = (id) => {
  logs.get(namespaceOf(id))?.push(runningIn(namespaceOf(id)).length === 0 ? 'start' : 'second writer');
  return startContainer.call(runtime, id);
};
runtime.stopContainer = async (id) => {
  const isRunning = runningIn(namespaceOf(id)).some(([other]) => other === id);
  if (isRunning) logs.get(namespaceOf(id))?.push('stop');
  await slowStops.get(namespaceOf(id));
  return stopContainer.call(runtime, id);
};

const writing = ({ container, ...fields }: PodFields = {}): PodFields => ({
  volumes: [{ name: 'data', hostPath: { path: cluster.directory } }],
  container: { volumeMounts: [{ name: 'data', mountPath: '/data' }], ...container },
  ...fields,
});

/** A namespace for one workload, named `db`. */
async function site(resource: Resource = r.deployments) {
  const namespace = `site-${logs.size}`;
  const log: string[] = [];
  logs.set(namespace, log);
  await client.create(r.namespaces, { metadata: { name: namespace } });
  await eventually('the account', async () => (await client.list(r.serviceaccounts, { namespace })).items.length);

  const key = { namespace, name: 'db' };
  const pods = async () => (await client.list(r.pods, { namespace })).items;
  const patch = (spec: object) => client.patch(resource, key, { spec }, { type: 'merge' });
  const podThat = (what: string, accept: (pod: Pod) => unknown) =>
    eventually(what, async () => (await pods()).find((pod) => isPodActive(pod) && accept(pod)));
  const says = (text: RegExp) =>
    eventually(`the event ${text}`, async () =>
      (await client.list(r.events, { namespace })).items.some((one) => text.test(`${one.reason} ${one.message}`)),
    );
  const runsOnly = (image: string) =>
    eventually(`only ${image} runs`, async () => {
      const [pod, ...others] = await pods();
      return pod && others.length === 0 && isPodReady(pod) && pod.spec.containers[0]?.image === image && pod;
    });
  return {
    namespace,
    key,
    log,
    patch,
    podThat,
    says,
    runsOnly,
    change: (fields: PodFields) => patch({ template: { spec: podSpec(writing(fields)) } }),
    waits: (reason: RegExp) => podThat(`${reason}`, ({ status }) => reason.test(JSON.stringify(status ?? {}))),
    async create(spec: object = {}, fields: PodFields = {}) {
      await client.create(resource, { ...workload('db', spec, writing(fields)), metadata: key });
      return runsOnly('app:1');
    },
    /** Returns what lets the containers stop. */
    stopSlowly() {
      const { promise, resolve } = Promise.withResolvers<void>();
      slowStops.set(namespace, promise);
      return resolve;
    },
  };
}

const inTurn = ['start', 'stop', 'start'];
const surge = { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } };

for (const [name, resource, spec] of [
  ['no strategy', r.deployments, {}],
  ['maxUnavailable: 0', r.deployments, { strategy: surge }],
  ['Recreate', r.deployments, { strategy: { type: 'Recreate' } }],
  ["a DaemonSet's surge", r.daemonsets, { updateStrategy: surge }],
] as const)
  t.test(`with ${name}, a mistyped tag stops nothing, and the corrected one starts after the old pod`, async (t) => {
    const db = await site(resource);
    await db.create(spec);
    await db.change({ image: 'app:typo' });
    await db.waits(/ErrImagePull|ImagePullBackOff/);
    await db.says(/^OneWriter /);
    t.same(db.log, ['start']);

    const letStop = db.stopSlowly();
    await db.change({ image: 'app:2' });
    await db.waits(/WaitingForOldPod/);
    await eventually('the signal', () => db.log.includes('stop'));
    letStop();
    await db.runsOnly('app:2');
    t.same(db.log, inTurn);
  });

for (const [name, mistake, reason] of [
  ["an init container's tag", { initContainers: [{ name: 'init', image: 'init:typo' }] }, /ErrImagePull|BackOff/],
  ['a missing Secret', { container: { envFrom: [{ secretRef: { name: 'none' } }] } }, /CreateContainerConfigError/],
  ['a request that fits nowhere', { requests: { cpu: '9999' } }, /Unschedulable/],
  [
    'a missing ConfigMap',
    {
      volumes: [...writing().volumes!, { name: 'settings', configMap: { name: 'none' } }],
      container: { volumeMounts: [...writing().container!.volumeMounts!, { name: 'settings', mountPath: '/etc/db' }] },
    },
    /ConfigMap none/,
  ],
] satisfies [string, PodFields, RegExp][])
  t.test(`${name} stops nothing, and neither does the rollback`, async (t) => {
    const db = await site();
    const old = await db.create();
    const { spec } = await client.get(r.deployments, db.key);
    await db.change(mistake);
    await db.waits(reason);

    await client.patch(r.deployments, db.key, [{ op: 'replace', path: '/spec', value: spec }], { type: 'json' });
    t.equal((await db.runsOnly('app:1')).metadata.uid, old.metadata.uid);
    t.same(db.log, ['start']);
  });

const apart = { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app: 'db' } } };

t.test(
  "a pod that needs the old pod's port, quota and distance takes its place, and so does the old one",
  async (t) => {
    const db = await site();
    const hard = { pods: '1', 'count/pods': '1', 'requests.cpu': '100m' };
    await client.create(r.resourcequotas, { metadata: db.key, spec: { hard } });
    await eventually('the quota', async () => (await client.get(r.resourcequotas, db.key)).status?.used);
    const alone = {
      requests: { cpu: '100m' },
      container: { ports: [{ containerPort: 5432, hostPort: 5432 }] },
      affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [apart] } },
    };
    const old = await db.create({}, alone);

    await db.change({ ...alone, requests: { cpu: '200m' } });
    await db.says(/^FailedCreate .*exceeded quota/);
    await db.change({ ...alone, image: 'app:typo' });
    const held = await db.waits(/ErrImagePull|ImagePullBackOff/);
    t.same(db.log, ['start']);

    const release = { metadata: { annotations: { 'balsa.io/successor-of': null } } };
    await t.rejects(client.patch(r.pods, objectKey(held), release, { type: 'merge' }), /exceeded quota/);

    await client.delete(r.pods, objectKey(old));
    await db.podThat('the old version', (pod) => isPodReady(pod) && pod.metadata.uid !== old.metadata.uid);
    await db.change({ ...alone, image: 'app:2' });
    await db.runsOnly('app:2');
    t.same(db.log, [...inTurn, 'stop', 'start']);
  },
);

t.test('a held pod leaves the room on its node and in its quota to others', async (t) => {
  const db = await site();
  await client.create(r.resourcequotas, { metadata: db.key, spec: { hard: { pods: '2' } } });
  await eventually('the quota', async () => (await client.get(r.resourcequotas, db.key)).status?.used);
  const { status } = await client.get(r.nodes, { name: 'n1' });
  const requests = { memory: String(Math.floor(unitsOf(status?.allocatable?.['memory']) * 0.4)) };
  await db.create({}, { requests });
  await db.change({ requests, image: 'app:typo' });
  await db.waits(/ErrImagePull|ImagePullBackOff/);

  const create = (name: string) =>
    client.create(r.pods, { metadata: { ...db.key, name }, spec: podSpec({ requests }) });
  await create('other');
  await db.podThat('the other pod runs', (pod) => pod.metadata.name === 'other' && isPodReady(pod));
  await t.rejects(create('third'), /exceeded quota/);
});

t.test('an only replica with a host port and no data is rolled out on its only node', async (t) => {
  const broker = await site();
  const container = { ports: [{ containerPort: 1883, hostPort: 1883 }], volumeMounts: [] };
  await broker.create({}, { container, volumes: [] });
  await broker.change({ container, volumes: [], image: 'app:typo' });
  await broker.waits(/ErrImagePull|ImagePullBackOff/);
  await broker.says(/^OneWriter .*has a host port/);
  t.same(broker.log, ['start']);

  await broker.change({ container, volumes: [], image: 'app:2' });
  await broker.runsOnly('app:2');
  t.same(broker.log, inTurn);
});

t.test('a rollback while the old pod stops starts that version again, after it', async (t) => {
  const db = await site();
  await db.create();
  const letStop = db.stopSlowly();
  await db.change({ image: 'app:2' });
  await eventually('the signal', () => db.log.includes('stop'));
  await db.change({ image: 'app:1' });
  await db.podThat('the next pod', ({ spec }) => spec.containers[0]?.image === 'app:1');
  letStop();
  await eventually('the start', () => db.log.length >= 3);
  await db.runsOnly('app:1');
  t.notOk(db.log.includes('second writer'), db.log.join());
});

t.test('a paused rollout keeps the old pod, and goes on when it is resumed', async (t) => {
  const db = await site();
  const old = await db.create();
  await db.change({ image: 'app:2', container: { envFrom: [{ secretRef: { name: 'db' } }] } });
  await db.waits(/CreateContainerConfigError/);
  await db.patch({ paused: true });
  await client.create(r.secrets, { metadata: db.key });
  await db.waits(/WaitingForOldPod/);
  await client.delete(r.pods, objectKey(old));
  const next = await db.podThat('a pod that serves', (pod) => isPodReady(pod) && pod.metadata.uid !== old.metadata.uid);
  t.equal(next.spec.containers[0]?.image, 'app:1');

  await db.patch({ paused: false });
  await db.runsOnly('app:2');
  t.same(db.log, [...inTurn, 'stop', 'start']);
});

t.test('a Deployment that is scaled up in the middle of a rollout finishes it', async (t) => {
  const db = await site();
  await db.create();
  await db.change({ image: 'app:2', container: { envFrom: [{ secretRef: { name: 'db' } }] } });
  await db.waits(/CreateContainerConfigError/);
  await db.patch({ replicas: 2 });
  await client.create(r.secrets, { metadata: db.key });
  const status = await eventually('the end', async () => {
    const { status } = await client.get(r.deployments, db.key);
    return status?.updatedReplicas === 2 && status.replicas === 2 && status.availableReplicas === 2 && status;
  });
  t.equal(status.readyReplicas, 2);
});

t.test('the annotation lets the new pod start first', async (t) => {
  const db = await site();
  await db.create();
  const metadata = { annotations: { 'balsa.io/fast-failover': 'true' } };
  await db.patch({ template: { metadata, spec: podSpec(writing({ image: 'app:2' })) } });
  await db.runsOnly('app:2');
  t.same(db.log, ['start', 'second writer', 'stop']);
});

t.test("a Job's pod waits for a deleted pod, and for the pod of the run that it replaces", async (t) => {
  const db = await site();
  const template = podTemplate('db', writing({ restartPolicy: 'Never' }));
  const schedule = { schedule: '0 0 1 1 *', suspend: true, jobTemplate: { spec: { template } } };
  const { metadata } = await client.create(r.cronjobs, { metadata: db.key, spec: schedule });
  const ownerReferences = [
    { apiVersion: 'batch/v1', kind: 'CronJob', name: 'db', uid: metadata.uid!, controller: true },
  ];
  const run = (name: string) =>
    client.create(r.jobs, { metadata: { ...db.key, name, ownerReferences }, spec: { template } });
  await run('db-1');
  await db.runsOnly('app:1');

  let letStop = db.stopSlowly();
  await client.delete(r.jobs, { ...db.key, name: 'db-1' }, { propagationPolicy: 'Background' });
  await run('db-2');
  await db.says(/^Waiting Waiting for pod db-1-/);
  letStop();
  const second = await db.podThat('the second run', (pod) => isPodReady(pod) && pod.metadata.name?.startsWith('db-2'));
  t.same(db.log, inTurn);

  letStop = db.stopSlowly();
  await client.delete(r.pods, objectKey(second));
  await db.says(/^Waiting Waiting for pod db-2-/);
  letStop();
});

t.test('a kubelet that would start a successor at once gets the pod after the old one has stopped', async (t) => {
  const db = await site();
  await db.create();
  const annotations = { [componentsAnnotation]: '{"total":9,"components":[]}' };
  await client.patch(r.nodes, { name: 'n1' }, { metadata: { annotations } }, { type: 'merge' });
  const letStop = db.stopSlowly();
  await db.change({ image: 'app:2' });
  await eventually('the signal', () => db.log.includes('stop'));
  t.equal((await db.waits(/WaitingForOldPod/)).spec.nodeName, undefined);
  letStop();
  await db.runsOnly('app:2');
  t.same(db.log, inTurn);
});
