// balsactl history and trace on a test cluster: the guide's examples, and what it says in words.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startCluster } from 'balsa/testing';
import t from 'tap';
import { apiOf } from '../../../ctl/client/api-client.ts';
import { connect } from '../../../ctl/client/connection.ts';
import { traceObject } from '../../../ctl/trace/trace.ts';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { until } from '../../../daemon/lib/testing/eventually.ts';
import { startingWith } from '../../../daemon/lib/testing/starting-with.ts';
import { GrpcError, grpcStatus } from '../../../daemon/transport/grpc/status.ts';
import { pages, root } from '../../docs/pages.ts';
import { runCommand } from '../../harness/commands.ts';
import { compileCache } from '../../harness/compile-cache.ts';

t.setTimeout(300_000);

const directory = t.testdir();
const cluster = await startCluster();
t.teardown(() => cluster.stop());

async function sh(command: string): Promise<{ code: number; out: string; err: string }> {
  const script = `balsactl() { '${process.execPath}' '${join(root, 'dist/balsactl.js')}' "$@"; }\n${command}`;
  const env = { ...compileCache, PATH: process.env.PATH, TZ: 'UTC', KUBECONFIG: cluster.kubeconfigPath };
  const { code, stdout, stderr } = await runCommand('sh', ['-c', script], { cwd: directory, env });
  return { code, out: stdout, err: stderr };
}
const json = async (command: string) => JSON.parse((await sh(`${command} -o json`)).out);
const names = (trace) => trace.steps.map(({ step }) => step).join(' ');

/** Without what differs from run to run. */
const shape = (text: string): string =>
  text
    .replace(/Slowest: .*/, 'Slowest')
    .replace(/web-\w+(-\w+)?|, already present|#/g, '')
    .replace(/[\d.]+m?s\b|\d+/g, '0')
    .replace(/ as \S+/g, ' as user')
    .replace(/[ \t]+/g, ' ')
    .replace(/ $/gm, '')
    .trim();

const hasEndpoints = (count: number) =>
  cluster.waitFor(
    'endpointslices',
    (slices) =>
      slices.flatMap(({ endpoints }) => endpoints ?? []).filter(({ conditions }) => conditions.ready).length === count,
    { labelSelector: 'kubernetes.io/service-name=web' },
  );
const hasStarted = (container: string, count: number) =>
  cluster.waitFor(
    'events',
    (events) =>
      events.filter(
        ({ reason, involvedObject }) => reason === 'Started' && involvedObject.fieldPath.endsWith(`{${container}}`),
      ).length >= count,
  );

t.test('the examples of the guide', async (t) => {
  const { blocks } = pages.find(({ path }) => path === 'docs/guide/history.md')!;
  const revisions = new Map<string, string>();
  const revisionsIn = (text: string) => [...text.matchAll(/revision (\d+)/g)].map(([, revision]) => revision);
  for (const { language, text } of blocks) {
    if (language === 'yaml') writeFileSync(join(directory, /^# (\S+)/.exec(text)![1]), text);
    if (language !== 'console') continue;
    for (const example of text.split(/^\$ /m).slice(1)) {
      const [command, ...expected] = example.split('\n');
      if (command.includes('trace'))
        await Promise.all([hasEndpoints(1), hasStarted('web', 1), cluster.waitFor('deployment/web', 'Available')]);
      const { out, err } = await sh(command.replace(/(?<=--at )\d+/, (revision) => revisions.get(revision)!));
      t.equal(shape(out + err), shape(expected.join('\n')), command);
      for (const [index, revision] of revisionsIn(example).entries()) revisions.set(revision, revisionsIn(out)[index]);
    }
  }
});

t.test('history: moments, exit codes, and text that stays text', async (t) => {
  const { changes } = await json('balsactl history cm settings');
  t.same(
    changes.map(({ type }) => type),
    ['Created', 'Modified', 'Deleted', 'Created'],
  );
  t.same((await json(`balsactl history cm/settings --at ${changes[0].time}`)).metadata, {
    name: 'settings',
    namespace: 'default',
  });
  t.match(await sh(`balsactl history cm/settings --at ${changes[2].time}`), {
    code: 3,
    err: `--at ${changes[1].revision} shows its last state`,
  });
  t.match(await sh('balsactl history cm/settings --at 23h'), { code: 1, err: 'reaches back only to' });
  t.match(await sh('balsactl history cm/never'), { code: 3, err: 'does not exist in namespace default' });
  t.match(await sh('balsactl history lease/a'), { code: 1, err: 'leases have no history' });

  await cluster.apply({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'odd' },
    data: { a: 'x\x1b[2J\r\u009b' },
  });
  const { out } = await sh('balsactl history cm/odd');
  t.match(out, '2J');
  t.notOk(['\x1b', '\r', '\u009b'].some((character) => out.includes(character)));
});

t.test('a deleted Deployment and its Service are applied again', async (t) => {
  const before = await json('balsactl history deployment/web --no-status');
  t.notOk(before.changes.some(({ isStatusOnly }) => isStatusOnly));
  const at = (await cluster.get('deployment/web')).metadata.resourceVersion;
  await sh('balsactl delete deployment/web; balsactl delete service/web');
  await cluster.waitFor('pods', (pods) => pods.length === 0);
  await cluster.waitFor('replicasets', (sets) => sets.length === 0);
  for (const object of ['service/web', 'deployment/web'])
    t.match(await sh(`balsactl history ${object} --at ${at} | balsactl apply -f -`), { code: 0, out: 'created' });
  await Promise.all([hasEndpoints(1), cluster.waitFor('deployment/web', 'Available')]);
});

t.test('trace follows the last scaling, to a pod that it created', async (t) => {
  const [old] = await cluster.get('pods');
  await sh('balsactl scale deployment/web --replicas 3');
  await Promise.all([hasEndpoints(3), hasStarted('web', 4)]);
  await cluster.waitFor('deployment/web', ({ status }) => status.availableReplicas === 3);
  const trace = await json('balsactl trace deployment/web');
  t.equal(names(trace), 'request replicaset create schedule admit sandbox pull start ready endpoint');
  t.match(trace, {
    isFinished: true,
    steps: startingWith({ detail: 'scale from 1 to 3' }),
    notes: [/last of 2 new pods/],
  });
  t.not(trace.pod, old.metadata.name);
  t.ok(trace.steps.every(({ precision, tookMs = 0 }) => precision === 'millisecond' && tookMs >= 0));
  t.match(names(await json(`balsactl trace pod/${trace.pod}`)), /^request replicaset create/);
  t.match(
    names(await json(`balsactl trace pod/${old.metadata.name}`)),
    /^create schedule/,
    'that request did not create it',
  );
});

t.test('trace of a deleted pod, and for a user who may read only pods', async (t) => {
  using client = connect({ kubeconfig: cluster.kubeconfigPath });
  const [{ metadata }] = await cluster.get('pods');
  const reference = { resource: 'pod', name: metadata.name, namespace: '' };
  const raw: typeof client.raw = (request, options) => {
    if (/\/namespaces\/default\/(?!pods)/.test(request.path)) throw new GrpcError(grpcStatus.permissionDenied, '');
    return client.raw(request, options);
  };
  const restricted = await traceObject(apiOf({ ...client, raw }), reference);
  t.equal(names(restricted), 'create schedule admit sandbox start ready');
  t.match(restricted.notes.join(), 'you may not read events');

  await sh(`balsactl delete pod/${metadata.name}`);
  await cluster.waitFor(`pod/${metadata.name}`, 'deleted');
  const deleted = await traceObject(apiOf(client), reference);
  t.match(names(deleted), /create schedule admit sandbox pull start ready endpoint$/);
  t.match([deleted.isFinished, deleted.notes], [true, ['the pod is deleted']]);
  const isReady = ({ status }) => status.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True');
  const pods = await cluster.waitFor('pods', (pods) => pods.filter(isReady).length === 3);
  await cluster.waitFor('endpointslices', (slices) => {
    const ready = slices.flatMap(({ endpoints }) => endpoints ?? []).filter(({ conditions }) => conditions.ready);
    return pods.every(({ metadata }) => ready.some(({ targetRef }) => targetRef?.uid === metadata.uid));
  });
});

t.test('an unfinished way says where it stands', async (t) => {
  const simulatedPod = (name: string, simulation: object, spec: object) =>
    pod(
      name,
      { containers: [{ name: 'main', image: 'example.com/main:1' }], ...spec },
      { annotations: { 'balsa.io/simulate': JSON.stringify(simulation) } },
    );
  await cluster.apply(
    simulatedPod('nowhere', {}, { nodeSelector: { no: 'node' } }),
    simulatedPod(
      'preparing',
      { container: 'prep', running: true },
      { initContainers: [{ name: 'prep', image: 'example.com/prep:1' }] },
    ),
  );
  await hasStarted('prep', 1);
  t.match((await sh('balsactl trace pod/nowhere')).out, /stands at schedule.*balsactl why pod\/nowhere -n default\n$/);
  const trace = await json('balsactl trace pod/preparing');
  t.equal(names(trace), 'create schedule admit sandbox pull start init');
  t.match([trace.isFinished, trace.steps.at(-1).state], [false, 'waiting']);
  t.match(await sh('balsactl trace service/web'), { code: 2, err: 'name a Deployment or a pod' });
  t.match(await sh('balsactl trace pod/never'), { code: 3 });
});

t.test('after balsactl compact, trace falls back on timestamps and says so', async (t) => {
  await sh('balsactl compact --yes');
  await until(async () => (await json('balsactl history cm/settings')).changes.length === 0);
  const trace = await json('balsactl trace deployment/web');
  t.match(trace, { isFinished: true });
  t.match(trace.notes.join(), 'whole seconds');
  t.ok(trace.steps.every(({ precision = 'second', tookMs = 0 }) => precision === 'second' && tookMs >= 0));
});
