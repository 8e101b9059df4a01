import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { promisify } from 'node:util';
import t from 'tap';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { persistentvolumeclaims, pods } from '../../../daemon/apimachinery/types/resources.ts';
import { processesWith } from '../../../daemon/lib/processes.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { createCa } from '../../../sdk/test-cluster/process/certificate.ts';

/** The built `balsa/testing`. npm-package.test.ts runs the guide's examples from the installed package. */
const entry = new URL('../../../bin/testing.js', import.meta.url).href;
const { startCluster } = await import(entry);
t.setTimeout(600_000);
t.jobs = 1;

const directory = temporaryDirectory(t);
const temporary = join(directory, 'tmp');
mkdirSync(temporary);
process.env['TMPDIR'] = temporary;
const remains = () => [
  ...readdirSync(temporary),
  ...processesWith((words) => words.at(-1)?.includes(temporary) === true),
];

const cluster = await startCluster({ nodes: [{ labels: { 'node-role.kubernetes.io/worker': '' }, cpus: 4 }, {}, {}] });
t.teardown(() => cluster.stop());

const run = promisify(execFile);
const env = { PATH: process.env['PATH'], TMPDIR: temporary, HOME: directory, KUBECONFIG: cluster.kubeconfigPath };
const kubectl = async (...args: string[]) => (await run('kubectl', args, { env })).stdout;
const balsactlPath = join(import.meta.dirname, '../../../dist/balsactl.js');
const balsactl = (...args: string[]) => run(process.execPath, [balsactlPath, ...args], { env });

const simulatedPod = (name: string, simulation = '', spec = {}, container = {}) =>
  pod(
    name,
    { containers: [{ name: 'app', image: 'app:v1', ...container }], ...spec },
    { annotations: { 'balsa.io/simulate': simulation } },
  );
const containerOf = async (name: string, test) =>
  (await cluster.waitFor(`pod/${name}`, ({ status }) => status.containerStatuses?.some(test))).status
    .containerStatuses[0];
const eventOf = (name: string, reason: string) =>
  cluster
    .waitFor('events', (all) => all.some((one) => one.involvedObject.name === name && one.reason === reason))
    .then((all) => all.find((one) => one.involvedObject.name === name && one.reason === reason).message);

await t.test('nodes are Ready, and pods run at once with addresses, logs and metrics', async (t) => {
  const nodes = await cluster.get('nodes');
  t.same(
    nodes.map(({ spec, status }) => [spec.taints, status.conditions.at(-1).type, status.conditions.at(-1).status]),
    Array(3).fill([undefined, 'Ready', 'True']),
  );
  t.match(nodes[0], {
    metadata: { labels: { 'node-role.kubernetes.io/worker': '' } },
    status: { capacity: { cpu: '4' } },
  });
  for (const name of 'abcdef')
    await cluster.client.create(pods, { ...simulatedPod(name), metadata: { name, namespace: 'default' } });
  const running = await cluster.waitFor('pods', 'Ready');
  t.equal(new Set(running.map(({ status }) => status.podIP)).size, 6);

  await cluster.simulate('pod/a', { output: 'one\ntwo', memory: '1Gi' });
  await eventually('the log', async () => (await kubectl('logs', 'a')) === 'one\ntwo\n');
  await eventually('metrics', async () => /^a +1m +1024Mi/m.test(await kubectl('top', 'pods').catch(() => '')));
  t.match((await balsactl('status')).stdout, /^node-3 +Ready /m, 'balsactl needs only the kubeconfig');
  for (const words of ['snapshot list', 'token create', 'ca rotate'])
    await t.rejects(balsactl(...words.split(' ')), /a test cluster/);
  await t.rejects(kubectl('get', '--raw', '/api/v1/namespaces/default/pods/a/proxy/'), /connection refused/);
  await cluster.client.delete(pods, { namespace: 'default', name: 'f' });
  await cluster.waitFor('pod/f', 'deleted');
});

await t.test('pods fail as their annotation says', async (t) => {
  await cluster.apply(
    simulatedPod('crash', '{exitCode: 3, output: boom}', {}, { terminationMessagePolicy: 'FallbackToLogsOnError' }),
    simulatedPod('done', '{exitCode: 0, after: 100ms}', { restartPolicy: 'Never' }),
    simulatedPod('unready', '{ready: false, output: no database}'),
    simulatedPod('hung', 'live: false'),
    simulatedPod('unpulled', 'pullError: no such tag', { nodeName: (await cluster.get('pod/a')).spec.nodeName }),
    simulatedPod('setup', '{container: setup, running: true}', {
      initContainers: [{ name: 'setup', image: 'app:v1' }],
    }),
    simulatedPod('typo', 'exitcode: 1'),
    simulatedPod(
      'unconfigured',
      '',
      { volumes: [{ name: 'v', configMap: { name: 'absent' } }] },
      { volumeMounts: [{ name: 'v', mountPath: '/v' }] },
    ),
  );
  const crashed = await containerOf('crash', ({ state }) => state.waiting?.reason === 'CrashLoopBackOff');
  t.match(crashed.lastState.terminated, { exitCode: 3, message: 'boom' });
  await cluster.waitFor('pod/done', ({ status }) => status.phase === 'Succeeded');
  t.equal(await eventOf('unready', 'Unhealthy'), 'Readiness probe failed: no database');
  await containerOf('hung', ({ restartCount }) => restartCount > 0);
  await containerOf('unpulled', ({ state }) => state.waiting?.message?.includes('no such tag'));
  t.match(await eventOf('typo', 'InvalidSimulation'), /unknown field "exitcode"/);
  t.match(await eventOf('unconfigured', 'FailedMount'), /"absent" not found/);
  await cluster.waitFor('pod/setup', ({ status }) => status.initContainerStatuses?.[0].state.running);
  for (const name of ['unready', 'setup']) {
    await cluster.simulate(`pod/${name}`, {});
    await cluster.waitFor(`pod/${name}`, 'Ready');
  }
});

await t.test('claims bind, and nothing of a pod reaches the host', async (t) => {
  const hostPath = join(directory, 'host-path');
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const volumes = [
    { name: 'claim', persistentVolumeClaim: { claimName: 'data' } },
    { name: 'host', hostPath: { path: hostPath, type: 'DirectoryOrCreate' } },
    { name: 'memory', emptyDir: { medium: 'Memory' } },
  ];
  const httpGet = { host: '127.0.0.1', port: 1 };
  await cluster.apply(
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'data' }, spec: claim },
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'lb' },
      spec: { type: 'LoadBalancer', ports: [{ port: 80 }] },
    },
    simulatedPod(
      'stateful',
      '',
      { volumes, securityContext: { fsGroup: 7, runAsNonRoot: true } },
      {
        volumeMounts: volumes.map(({ name }) => ({ name, mountPath: `/${name}`, subPath: 'below' })),
        readinessProbe: { httpGet },
        lifecycle: { postStart: { httpGet } },
      },
    ),
  );
  await cluster.waitFor('pod/stateful', 'Ready');
  t.equal(
    (await cluster.client.get(persistentvolumeclaims, { namespace: 'default', name: 'data' })).status.phase,
    'Bound',
  );
  t.notOk(existsSync(hostPath));
  await cluster.waitFor('service/lb', ({ status }) => status.loadBalancer.ingress);
});

await t.test('a node goes down and comes back', async (t) => {
  const { nodeName } = (await cluster.get('pod/b')).spec;
  await cluster.simulate(`node/${nodeName}`, { down: true });
  await cluster.waitFor('pod/b', ({ status }) =>
    status.conditions.some(({ type, status }) => type === 'Ready' && status === 'False'),
  );
  await cluster.waitFor(`node/${nodeName}`, ({ spec }) => spec.taints?.some(({ effect }) => effect === 'NoExecute'));
  await cluster.simulate(`node/${nodeName}`, {});
  await cluster.waitFor(`node/${nodeName}`, ({ spec }) => spec.taints === undefined);
  t.equal((await cluster.waitFor('pod/b', 'Ready')).status.containerStatuses[0].restartCount, 0);
});

await t.test("CRDs, RBAC and a test's own webhook work", async (t) => {
  const ca = createCa('webhooks');
  const webhook = createServer(
    ca.issue({ commonName: 'hook', names: ['127.0.0.1'], usages: ['server'] }),
    async (request, response) => {
      const review = await json(request);
      const answer = {
        uid: review.request.uid,
        allowed: review.request.name !== 'bad',
        status: { message: 'no bad widgets' },
      };
      response.setHeader('content-type', 'application/json').end(JSON.stringify({ ...review, response: answer }));
    },
  ).listen(0, '127.0.0.1');
  t.teardown(() => void webhook.close().closeAllConnections());
  await once(webhook, 'listening');
  const widget = (name: string) => ({
    apiVersion: 'example.com/v1',
    kind: 'Widget',
    metadata: { name, namespace: 'shop' },
  });
  await cluster.apply(
    `{ apiVersion: v1, kind: Namespace, metadata: { name: shop } }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: widgets.example.com }
spec:
  group: example.com
  scope: Namespaced
  names: { plural: widgets, kind: Widget }
  versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object } } }]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: { name: widgets }
webhooks:
  - name: widgets.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: { url: 'https://127.0.0.1:${webhook.address().port}/', caBundle: ${btoa(ca.cert)} }
    rules: [{ apiGroups: [example.com], apiVersions: [v1], resources: [widgets], operations: ['*'] }]`,
    [widget('good')],
  );
  await t.rejects(cluster.apply(widget('bad')), /no bad widgets/);
  t.match(await cluster.get('widgets', { namespace: 'shop' }), [widget('good')]);
  await t.rejects(kubectl('get', 'secrets', '--as=system:serviceaccount:shop:default'), /forbidden/);
});

await t.test('mistakes get a clear error', async (t) => {
  await t.rejects(cluster.apply(simulatedPod('x', '', { replicas: 2 })), /replicas/);
  await t.rejects(cluster.apply('kind: ['), /manifest 1/);
  await t.rejects(cluster.waitFor('gadget/x', 'Ready'), /doesn't have a resource type "gadget"/);
  await t.rejects(
    cluster.waitFor('pod/typo', 'Ready', { timeoutMs: 1 }),
    /waiting for pod\/typo: Ready\ntypo has the status .*Pending/,
  );
  await t.rejects(cluster.simulate('service/lb', {}), /cannot simulate service\/lb/);
});

await t.test("balsa/sdk knows the errors of a cluster's client", async (t) => {
  const { ApiError, isApiError } = await import(new URL('../../../dist/sdk.js', import.meta.url).href);
  const error = await cluster.client.get(pods, { namespace: 'default', name: 'absent' }).catch((error) => error);
  t.same(
    [isApiError(error, 'NotFound'), isApiError(error, 'Conflict'), error instanceof ApiError],
    [true, false, true],
  );
  t.notOk([null, 'text', new Error(), { ...error }].some((other) => isApiError(other)));
  t.notOk(error instanceof class extends ApiError {});
});

await t.test('without the controllers and the scheduler, only a bound pod runs', async (t) => {
  const bare = await startCluster({ nodes: 2, disable: ['controllers', 'scheduler'] });
  try {
    await bare.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'other' } });
    await bare.apply(simulatedPod('unbound'), simulatedPod('bound', '', { nodeName: 'node-2' }));
    t.equal((await bare.waitFor('pod/bound', 'Ready')).status.podIP, '10.244.1.2');
    t.equal((await bare.get('pod/unbound')).spec.nodeName, undefined);
    t.same(await bare.get('serviceaccounts'), []);
    t.same(await bare.get('leases', { namespace: 'kube-system' }), []);
    t.match(await bare.get('componentstatuses'), { length: 1 });
  } finally {
    await bare.stop();
  }
});

await t.test('balsactl dev runs and ends pods on a host without /proc, in a long path', async (t) => {
  const TMPDIR = join(directory, 'long'.repeat(30));
  mkdirSync(TMPDIR);
  const script = `mount -t tmpfs none /proc
    dev() { "$0" "$balsactl" dev "$@"; }
    trap 'dev down' EXIT
    dev up --disable controllers > "$KUBECONFIG"
    echo "$1" | kubectl create --validate=false -f -
    kubectl wait --for condition=Ready --timeout 2m pod/a
    kubectl delete --timeout 2m pod/a
    dev list
    cat "$TMPDIR"/*/dev/log`;
  const withVolume = simulatedPod(
    'a',
    '',
    { volumes: [{ name: 'v' }] },
    { volumeMounts: [{ name: 'v', mountPath: '/v' }] },
  );
  const { stdout } = await run(
    'unshare',
    ['--mount', 'sh', '-ec', script, process.execPath, JSON.stringify(withVolume)],
    {
      env: { ...env, TMPDIR, balsactl: balsactlPath, KUBECONFIG: join(directory, 'kubeconfig') },
    },
  );
  t.match(stdout, /running +1 simulated node, without controllers .*cluster dev removed/s);
  t.notMatch(stdout, '/proc');
  t.same(readdirSync(TMPDIR), []);
});

await t.test('clusters share nothing, and leave nothing', async (t) => {
  const apiPort = Number(new URL(cluster.server).port);
  const [other] = await Promise.all([
    startCluster({ nodes: 0, config: { serviceCidr: '10.43.0.0/16' } }),
    t.rejects(startCluster({ config: { dataDir: '/x' } }), /dataDir has no effect on a test cluster/),
    t.rejects(startCluster({ config: { apiPort } }), /did not start: .*EADDRINUSE/),
  ]);
  t.match(await other.get('services'), { length: 1, 0: { spec: { clusterIP: '10.43.0.1' } } });
  await Promise.all([other[Symbol.asyncDispose](), other.stop(), cluster.stop()]);
  await t.rejects(other.get('pods'), /the cluster has been stopped/);
  t.same(remains(), []);
});

await t.test('a test with fake timers is silent and ends; one that is killed leaves nothing', async (t) => {
  const script = (rest: string): string => {
    const file = join(directory, 'script.mjs');
    writeFileSync(file, `import { mock } from 'node:test'; import { startCluster } from '${entry}';\n${rest}`);
    return file;
  };
  const faked = script(`mock.timers.enable();
    const cluster = await startCluster();
    await cluster.apply(${JSON.stringify(simulatedPod('a', '{exitCode: 0, after: 100ms}', { restartPolicy: 'Never' }))});
    await cluster.waitFor('pod/a', ({ status }) => status.phase === 'Succeeded');
    await cluster.client.list(${JSON.stringify(pods)});
    await cluster.stop();`);
  t.same({ ...(await run(process.execPath, ['--no-warnings', faked], { env })) }, { stdout: '', stderr: '' });

  const child = spawn(process.execPath, [script("await startCluster(); console.log('ready');")], {
    env,
    detached: true,
  });
  await once(child.stdout, 'data');
  t.equal(remains().length, 2, 'a directory and a process');
  process.kill(-child.pid!, 'SIGKILL');
  await eventually('nothing is left', () => remains().length === 0);
});

await t.test('balsactl dev keeps clusters by name, and gets over one that has died', async (t) => {
  const dev = async (...args: string[]) => (await balsactl('dev', ...args)).stdout;
  t.teardown(async () => void (await Promise.all([dev('down'), dev('down', '--name=other')])));
  const locks = join(temporary, `balsa-dev-${process.geteuid()}`);
  mkdirSync(locks, { mode: 0o700 });
  writeFileSync(join(locks, `.dev.lock.${2 ** 22 + 1}.of-a-killed-process`), '');
  const [first, again, other] = await Promise.all([dev('up'), dev('up'), dev('up', '--name=other', '--nodes=0')]);
  t.equal(first, again, 'two at once start one cluster');
  t.not(first, other);
  await t.rejects(dev('up', '--nodes=2'), /is up with 1 simulated node/);
  await t.rejects(dev('up', '--disable=scheduler'), /is up with 1 simulated node/);
  await t.rejects(dev('up', '--disable=schedular'), { code: 2 });
  await t.rejects(dev('down', '--name=../x'), { code: 2 });

  const [pid] = processesWith(
    (words) => words.at(-1)?.startsWith(`balsa-test-cluster=${temporary}`) && words.at(-1).includes('/dev/'),
  );
  process.kill(pid!, 'SIGKILL');
  await eventually('it is seen to have stopped', async () =>
    /^dev +stopped .*\nother +running /m.test(await dev('list')),
  );
  t.not(await dev('up'), first);
  t.equal((await dev('down')) + (await dev('down', '--name=other')), 'cluster dev removed\ncluster other removed\n');
  t.same(remains(), []);

  const state = join(temporary, `balsa-dev-${process.geteuid()}`);
  mkdirSync(state, { mode: 0o755 });
  await t.rejects(dev('up'), /a directory that only you can use/);
  rmSync(state, { recursive: true });
});
