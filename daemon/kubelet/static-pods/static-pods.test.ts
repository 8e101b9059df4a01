import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import t from 'tap';
import { completePod, decodePod } from '../../api/resources/complete-pod.ts';
import { isPodReady } from '../../apimachinery/conditions.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { createLogger } from '../../lib/logger.ts';
import { until } from '../../lib/testing/eventually.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { HollowRuntime } from '../hollow/hollow-runtime.ts';
import { startHollowKubelet, startHollowNode } from '../testing/hollow-node.ts';
import { readManifest } from './manifest.ts';
import { ManifestDirectory } from './manifest-directory.ts';

const logger = createLogger('test', 'silent');
const codec = { decode: decodePod, complete: completePod };
const reader = { nodeName: 'n1', ...codec };
const key = { namespace: 'default', name: 'web-n1' };
const manifest = (image: string): string => `
apiVersion: v1
kind: Pod
metadata: { name: web, labels: { app: web } }
spec:
  terminationGracePeriodSeconds: 0
  containers: [{ name: c, image: '${image}' }]
`;

t.test('a manifest becomes a pod of its node', async (t) => {
  const warnings: string[] = [];
  const read = (spec: string): Pod =>
    readManifest(
      Buffer.from(`{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: ${spec}}`),
      '/a.yaml',
      reader,
      (warning) => warnings.push(warning),
    );
  const pod = read('{containers: [{name: c, image: i}], tolerations: [{key: k, operator: Exists}]}');
  const { uid } = pod.metadata;
  t.match(uid, /^[0-9a-f]{32}$/);
  t.match(pod, {
    metadata: {
      name: 'a-n1',
      namespace: 'default',
      annotations: { 'kubernetes.io/config.hash': uid, 'kubernetes.io/config.source': 'file' },
    },
    spec: {
      nodeName: 'n1',
      restartPolicy: 'Always',
      tolerations: [{ key: 'k' }, { operator: 'Exists', effect: 'NoExecute' }],
    },
    status: { phase: 'Pending' },
  });
  t.throws(() => read('{containers: []}'), /spec.containers: Required value/);
  t.throws(() => read('{containers: [{name: c, image: i}], serviceAccountName: x}'), /has a serviceAccountName/);
  const service = Buffer.from('{apiVersion: v1, kind: Service}');
  t.throws(() => readManifest(service, '/b.yaml', reader, t.fail), /does not describe a Pod/);

  const plain = read('{containers: [{name: c, image: i, env: , resources: {limits: {cpu: 1}, requests: {cpu: 0.1}}}]}');
  t.strictSame(plain.spec?.containers[0]?.resources, { limits: { cpu: '1' }, requests: { cpu: '100m' } });
  t.throws(() => read('{containers: [{name: c, image: i, args: one}]}'), /cannot unmarshal string into .*args/);
  t.throws(() => read('{containers: [{name: c, image: i}'), /^\/a\.yaml:1: /);
  t.same(warnings, []);
  read('{containers: [{name: c, image: i, comand: [x]}]}');
  t.same(warnings, ['/a.yaml: unknown field "spec.containers[0].comand" is ignored']);
});

t.test('one bad file harms only itself', async (t) => {
  const directory = t.testdir({ 'web.yaml': manifest('new'), 'web.yaml~': manifest('old'), folder: {} });
  symlinkSync('nowhere', join(directory, 'a-dangling.yaml'));
  symlinkSync('folder', join(directory, 'b-folder.yaml'));
  execFileSync('mkfifo', [join(directory, 'c-fifo.yaml')]);
  const manifests = new ManifestDirectory({ ...reader, directory, logger: pino({ level: 'silent' }), onChange() {} });
  await manifests.start();
  await manifests.stop();
  t.same(
    [...manifests.pods.values()].map(({ spec }) => spec?.containers[0]?.image),
    ['new'],
  );
});

t.test('a restart with manifests that cannot be read leaves their pods running', async (t) => {
  // Not t.testdir: the path of the device plug-ins' socket would be too long.
  const dataDir = temporaryDirectory(t);
  mkdirSync(join(dataDir, 'real'));
  writeFileSync(join(dataDir, 'real/web.yaml'), manifest('app:v1'));
  const directory = join(dataDir, 'manifests');
  const runtime = new HollowRuntime({ images: ['app:v1'] });
  const start = (target: string) => {
    rmSync(directory, { force: true });
    symlinkSync(target, directory);
    const manifests = { directory, ...codec };
    return startHollowKubelet(runtime, { client: new FakeClient(), dataDir, manifests, logger });
  };
  const running = async () => (await runtime.listContainers({ state: { state: 1 } })).map(({ id }) => id);
  const first = await start('real');
  await until(async () => (await running()).length > 0);
  await first.stop();
  const before = await running();
  // A link to itself: ELOOP. Stopping waits for the steps that the start has begun.
  await (await start('manifests')).stop();
  t.same(await running(), before);
  const third = await start('nowhere');
  await until(async () => (await running()).length === 0);
  await third.stop();
});

t.test('it runs without an API, is mirrored there, and goes with its file', async (t) => {
  const dataDir = temporaryDirectory(t);
  const directory = join(dataDir, 'manifests');
  mkdirSync(directory);
  writeFileSync(join(directory, 'web.yaml'), manifest('app:v1'));
  const client = new FakeClient();
  const runtime = new HollowRuntime({ images: ['app:v1', 'app:v2'] });
  const mirror = (accept: (pod: Pod) => boolean): Promise<Pod> =>
    until(async () => {
      const { items } = await client.list(pods, {});
      return items.find(({ metadata }) => metadata.name === key.name && accept(items[0] as Pod));
    });

  const create = client.create.bind(client);
  const { promise: cutOff, resolve: reachable } = Promise.withResolvers<void>();
  client.create = async (...args) => {
    await cutOff;
    return create(...args);
  };
  const starting = startHollowKubelet(runtime, { client, dataDir, manifests: { directory, ...codec }, logger });
  await until(() => runtime.containers.size > 0 || undefined);
  reachable();
  const kubelet = await starting;
  t.teardown(() => kubelet.stop());

  const first = await mirror(isPodReady);
  const hash = first.metadata.annotations?.['kubernetes.io/config.hash'];
  const { uid } = (await client.get(nodes, { name: 'n1' })).metadata;
  t.match(first.metadata, {
    labels: { app: 'web' },
    annotations: { 'kubernetes.io/config.mirror': hash },
    ownerReferences: [{ apiVersion: 'v1', kind: 'Node', name: 'n1', uid, controller: true }],
  });
  t.not(first.metadata.uid, hash);
  const [container] = runtime.containers.keys();

  const none = () => until(async () => (await client.list(pods, {})).items.length === 0 || undefined);
  await client.delete(pods, key, { gracePeriodSeconds: 30 });
  await none(); // Long enough for whoever waits for its end.
  const second = await mirror((pod) => pod.metadata.uid !== first.metadata.uid && isPodReady(pod));
  t.same([...runtime.containers.keys()], [container], 'the pod itself was not touched');

  writeFileSync(join(directory, 'web.yaml'), manifest('app:v2'));
  const third = await mirror((pod) => pod.spec.containers[0]?.image === 'app:v2' && isPodReady(pod));
  t.not(third.metadata.annotations?.['kubernetes.io/config.mirror'], hash);
  t.not(third.metadata.uid, second.metadata.uid);
  t.equal(runtime.sandboxes.size, 1, 'the old one has gone');

  rmSync(join(directory, 'web.yaml'));
  await none();
  t.equal(runtime.sandboxes.size, 0);
});

t.test('no annotation makes a pod of the API static', async (t) => {
  const isolated: string[] = [];
  const isolate = async ({ metadata }) => void isolated.push(metadata.name ?? '');
  const manifests = { directory: t.testdir({ 'web.yaml': manifest('app:v1') }), ...codec };
  const node = await startHollowNode(t, {}, { isolate, manifests });
  const annotations = { 'kubernetes.io/config.source': 'file', 'kubernetes.io/config.hash': '0'.repeat(32) };
  const { sandbox } = await node.run('marked', {}, {}, { annotations });
  t.equal(sandbox.annotations['kubernetes.io/config.source'], 'api');
  await until(() => node.containerOf('c'));
  const real = node.runtime.sandboxes.get(node.containerOf('c')!.sandboxId)!.config;
  t.equal(real.annotations['kubernetes.io/config.source'], 'file');
  t.same([...new Set(isolated)], ['marked'], 'it waits for its NetworkPolicies');

  const { allocatable } = (await node.client.get(nodes, { name: 'n1' })).status ?? {};
  const resources = { requests: { cpu: allocatable?.['cpu'] ?? '' } };
  await node.run('other', {}, { resources });
  await node.create('large', {}, { resources }, { annotations });
  t.equal((await node.inPhase('large', 'Failed')).status?.reason, 'OutOfcpu', 'it preempts no pod');
});

t.test('a mirror that a user has made is deleted, also on a node without manifests', async (t) => {
  const node = await startHollowNode(t);
  await node.run('plain');
  await node.create('fake', {}, {}, { annotations: { 'kubernetes.io/config.mirror': 'any' } });
  await until(async () => (await node.client.list(pods, {})).items.length === 1);
  t.equal(node.containerOf('fake'), undefined);
  t.equal((await node.inPhase('plain', 'Running')).metadata.deletionTimestamp, undefined);
});

t.test('after a restart of the kubelet, a static pod is still ready and initialized', async (t) => {
  const probe = "{ exec: { command: ['true'] }, periodSeconds: 1 }";
  const text = `{ apiVersion: v1, kind: Pod, metadata: { name: web }, spec: {
    initContainers: [{ name: init, image: 'app:v1' }],
    containers: [{ name: c, image: 'app:v1', startupProbe: ${probe}, readinessProbe: ${probe} }] } }`;
  const node = await startHollowNode(t, {}, { manifests: { directory: t.testdir({ 'web.yaml': text }), ...codec } });
  const init = await until(() => node.containerOf('init')?.status.startedAt && node.containerOf('init'));
  node.exit('init', 0);
  await until(async () => (await node.client.list(pods)).items.some(isPodReady));

  const written: Pod['status'][] = [];
  const patch = node.client.patch.bind(node.client);
  await node.restart(async () => {
    await node.runtime.removeContainer(init.status.id);
    node.runtime.execSync = () => new Promise(() => {});
    node.client.patch = (resource, name, body, options) => {
      if (resource === pods) written.push(body.status);
      return patch(resource, name, body, options);
    };
  });
  await until(() => written.length > 0);
  t.strictSame(new Set(written.map((status) => status.containerStatuses[0].ready)), new Set([true]));
  t.match(written[0].initContainerStatuses, [{ state: { terminated: { exitCode: 0 } } }]);
});
