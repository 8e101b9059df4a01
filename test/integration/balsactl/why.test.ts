import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startCluster } from 'balsa/testing';
import t from 'tap';
import { connect } from '../../../ctl/client/connection.ts';
import { list, parseReference } from '../../../ctl/objects/objects.ts';
import { unhealthyObjects, why } from '../../../ctl/why/index.ts';
import { explanationText } from '../../../ctl/why/text.ts';
import { isConditionTrue } from '../../../daemon/apimachinery/conditions.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { causeIds } from '../../../daemon/health/rules/levels.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { pages, root } from '../../docs/pages.ts';
import { runCommand } from '../../harness/commands.ts';
import { compileCache } from '../../harness/compile-cache.ts';
import { demoPod, deployment, object } from '../../harness/manifests.ts';
import { gatewayCrds } from '../ingress/gateway-crds.ts';
import { edits } from './why/edits.ts';
import {
  broken,
  guardPlugin,
  healthy,
  type Place,
  reserved,
  type Setup,
  shopCertificate,
  testNodes,
  warned,
} from './why/setups.ts';

/** `balsactl why` on one cluster with simulated nodes, in which every set-up has a namespace. */
t.setTimeout(900_000);
t.jobs = 1;

const timeoutMs = 180_000;
const directory = t.testdir({
  plugins: { 'guard.ts': guardPlugin },
  'tls.crt': shopCertificate.cert,
  'tls.key': shopCertificate.key,
});
const cluster = await startCluster({ nodes: testNodes, config: { pluginDir: join(directory, 'plugins') } });
const control = connect({ kubeconfig: cluster.kubeconfigPath });
t.teardown(() => {
  control[Symbol.dispose]();
  return cluster.stop();
});

writeFileSync(join(directory, 'balsactl'), `#!/bin/sh\nexec "${process.execPath}" "${root}/dist/balsactl.js" "$@"\n`, {
  mode: 0o755,
});

async function sh(line: string, edit = ''): Promise<{ code: number; output: string }> {
  const env = {
    ...compileCache,
    PATH: `${directory}:${process.env['PATH']}`,
    KUBECONFIG: cluster.kubeconfigPath,
    HOME: directory,
    EDITOR: `sed -i '${edit}'`,
  };
  const { code, stdout, stderr } = await runCommand('sh', ['-c', line], { cwd: directory, env });
  return { code, output: stdout + stderr };
}

function placeOf(namespace: string): Place {
  const isGlobal = ({ kind }) =>
    Object.values(resources).some((resource) => resource.kind === kind && !resource.namespaced);
  return {
    cluster,
    namespace,
    apply: (...objects) =>
      cluster.apply(objects.map((one) => (isGlobal(one) ? one : { ...one, metadata: { ...one.metadata, namespace } }))),
    // Dozens of set-ups wait at once, and `cluster.waitFor` would ask ten times a second for each.
    waitFor(target, condition) {
      const holds =
        typeof condition === 'string' ? ({ status }) => isConditionTrue(status?.conditions, condition) : condition;
      const read = () => cluster.get(target, { namespace }).then((found) => holds(found) && found);
      return eventually(`${target} in ${namespace}: ${condition}`, read, timeoutMs, 1000);
    },
    async remove(target) {
      const { kind, metadata } = await cluster.get(target, { namespace });
      await cluster.client.delete(
        Object.values(resources).find((resource) => resource.kind === kind),
        metadata,
      );
    },
  };
}

async function prepare(
  namespace: string,
  { namespaceLabels, objects = [], next }: Partial<Setup> = {},
): Promise<Place> {
  const place = placeOf(namespace);
  await cluster.client.create(
    resources.namespaces,
    object('v1', 'Namespace', namespace, {}, { labels: namespaceLabels }),
  );
  await place.waitFor('serviceaccount/default', () => true);
  await place.apply(...objects);
  await next?.(place);
  return place;
}

/** Asks in the future, when what is normal for a while has become a cause. */
async function ask(
  namespace: string,
  { ask: target, from, afterMs = 120_000 }: Pick<Setup, 'ask' | 'from' | 'afterMs'>,
) {
  const reference = parseReference(target === 'namespace' ? `namespace/${namespace}` : target, undefined, namespace);
  const client = from && (await cluster.waitFor(`pod/${from}`, 'Ready', { namespace, timeoutMs }));
  return why(control, reference, { from: client, passive: true, now: Date.now() + afterMs });
}

const answer = (namespace: string, setup: Setup, verdict: string) =>
  eventually(
    `${namespace} is ${verdict} with [${setup.causes}] and says ${setup.says}`,
    async () => {
      await setup.hold?.(placeOf(namespace));
      const explanation = await ask(namespace, setup);
      const text = explanationText(explanation, false, true);
      const isRight =
        explanation.verdict === verdict && explanation.causes.map(({ id }) => id).join() === setup.causes.join();
      if (!isRight || !setup.says.test(text)) throw new Error(text);
      return { explanation, text };
    },
    timeoutMs,
  );

await t.test('all set-ups are applied', async () => {
  for (const name of ['down', 'drained', 'resting'])
    await cluster.client.patch(resources.nodes, { name }, { spec: reserved }, { type: 'merge' });
  const [{ spec }] = gatewayCrds;
  const widgets = object('apiextensions.k8s.io/v1', 'CustomResourceDefinition', 'widgets.example.com', {
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { kind: 'Widget', plural: 'widgets' },
      versions: [{ ...spec.versions[0], name: 'v1', subresources: undefined }],
    },
  });
  await cluster.apply(
    gatewayCrds,
    widgets,
    object('networking.k8s.io/v1', 'IngressClass', 'balsa', { spec: { controller: 'balsa.io/haproxy' } }),
  );
  for (const { metadata } of [...gatewayCrds, widgets])
    await cluster.waitFor(`crd/${metadata.name}`, 'Established', { timeoutMs });
  await Promise.all(Object.entries({ ...broken, ...warned, ...healthy }).map(([name, setup]) => prepare(name, setup)));
});

const commands = new Map<string, string>();

for (const [verdict, setups] of Object.entries({ broken, warning: warned, healthy }))
  for (const [name, setup] of Object.entries(setups))
    await t.test(`${verdict}: ${name}`, async (t) => {
      const { explanation } = await answer(name, setup, verdict);
      const { causes, checked, notChecked } = explanation;
      t.strictSame(
        notChecked.filter(({ reason }) => reason !== 'passive'),
        [],
      );
      t.equal(checked.length > 0, verdict !== 'broken', 'a calm verdict says what it rests on');
      t.ok(
        causes.filter(({ severity, warns }) => severity === 'fault' || warns).every(({ next }) => next),
        'every fault and warning has a next step',
      );
      t.notMatch(JSON.stringify(explanation), new RegExp(`hunter2|${btoa('hunter2-value')}`));
      const command = causes[setup.mendedBy ?? 0]?.command;
      if (command) commands.set(name, command);
    });

await t.test('a survey of objects in memory finds the same', async (t) => {
  const names = [
    ...[
      'pods',
      'replicasets',
      'deployments',
      'statefulsets',
      'daemonsets',
      'jobs',
      'cronjobs',
      'services',
      'ingresses',
    ],
    ...['ingressclasses', 'persistentvolumeclaims', 'storageclasses', 'nodes', 'namespaces', 'events'],
  ];
  const held = {};
  for (const resource of names) held[resource] = await list(control, { resource, allNamespaces: true });
  const found = unhealthyObjects(held, Date.now() + 120_000);
  const idsIn = (namespace) =>
    found
      .filter(({ object }) => object.namespace === namespace)
      .map(({ object, causes }) => `${object.kind}: ${causes.map(({ id }) => id)}`);
  t.strictSame(idsIn('ingress-to-quota'), ['Deployment: Quota', 'Service: Quota', 'Ingress: Quota']);
  t.strictSame(idsIn('selector-typo'), ['Service: SelectorMatchesNothing']);
  t.strictSame(idsIn('too-much-memory'), ['Deployment: Unschedulable']);
  t.strictSame(idsIn('missing-key'), ['Pod: MissingKey'], "without Secrets, from the kubelet's words");
  t.strictSame(
    Object.keys(healthy).flatMap(idsIn),
    ['Service: TargetPort'],
    'only the port that the Ingress does not use',
  );
});

await t.test('a rollout in progress raises no alarm', async (t) => {
  // At this time, nothing has waited too long however slow the machine is.
  const now = Date.now();
  const place = await prepare('rolling', { objects: [deployment('web', {}, { replicas: 4 })] });
  const verdicts = new Set<string>();
  const watch = (until: string) =>
    eventually(
      until,
      async () => {
        const { verdict } = await why(control, parseReference('deployment/web', undefined, 'rolling'), { now });
        return verdicts.add(verdict) && verdict === until;
      },
      timeoutMs,
      10,
    );
  await watch('healthy');
  await place.apply(deployment('web', { container: { args: ['next'] } }, { replicas: 4, minReadySeconds: 500 }));
  await watch('progressing');
  await place.apply(deployment('web', { container: { args: ['next'] } }, { replicas: 4 }));
  await watch('healthy');
  t.strictSame([...verdicts].sort(), ['healthy', 'progressing']);
});

await t.test("an earlier pod's events do not count for one of the same name", async (t) => {
  const place = await prepare('namesake');
  const involvedObject = { kind: 'Pod', namespace: 'namesake', name: 'web', uid: 'of-an-earlier-pod' };
  await place.apply(
    object('v1', 'Event', 'old', { involvedObject, type: 'Warning', reason: 'FailedMount', message: 'old trouble' }),
  );
  await place.apply(demoPod('web', { nodeName: 'full', tolerations: [{ operator: 'Exists' }] }));
  const setup = { ask: 'pod/web', hold: broken['disk-pressure'].hold, causes: ['Starting'], says: /too long to start/ };
  t.notMatch((await answer('namesake', setup, 'broken')).text, /old trouble/);
});

await t.test('exit codes, JSON, and text from the cluster', async (t) => {
  const output = 'one\u001b[2J\u009b31m\rtwo\nNext: run this';
  await prepare('escapes', {
    objects: [
      object('example.com/v1', 'Widget', 'odd', {
        status: { conditions: [{ type: 'Ready', status: 'False', reason: output, message: output }] },
      }),
    ],
  });
  const text = await sh('balsactl why widget odd -n escapes');
  t.equal(text.code, 1);
  t.notMatch(text.output, /[^\n -~]|^ *Next: run/m);
  t.match(text.output, '  | one\\u001b[2J\\u009b31m\\u000dtwo\n  | Next: run this\n');
  t.match(JSON.parse((await sh('balsactl why deploy/web -n too-much-memory -o json')).output), {
    object: { apiVersion: 'apps/v1', kind: 'Deployment', namespace: 'too-much-memory', name: 'web' },
    verdict: 'broken',
    causes: [
      {
        id: 'Unschedulable',
        objects: { length: 3 },
        path: [{ kind: 'Deployment' }, { kind: 'ReplicaSet' }, { kind: 'Pod' }],
      },
    ],
  });
  t.match(await sh('balsactl why pod/none'), { code: 3, output: /not found/ });
  t.match(await sh('balsactl why svc/kubernetes --from a/b/c'), { code: 2, output: /expected a pod/ });
  t.strictSame(await sh('balsactl why web -n scaled-to-zero'), {
    code: 0,
    output: 'deployment/web is healthy: scaled to zero\n',
  });
  t.match(await sh('balsactl why -n selector-typo --passive'), { code: 1, output: /^namespace\/selector-typo needs/ });
  t.match(await sh('balsactl why svc/kubernetes --verbose'), {
    code: 0,
    output: /^service\/kubernetes is healthy\n\nChecked: /,
  });
  t.match(await sh('balsactl why svc/db -n no-selector'), { code: 0, output: /has warnings/ });
  t.match(await sh('balsactl why ing/shop -n whole-chain'), {
    code: 0,
    output: /Not checked: requests to ingress\/shop \(no node reports a running proxy\)/,
  });
});

await t.test('a name without a type, and a mistyped name', async (t) => {
  const about = (resource, name, namespace = 'selector-typo') =>
    why(control, { resource, name, namespace }, { passive: true });
  t.match(await about('', 'web'), { object: { kind: 'Service' }, verdict: 'broken' }, 'of two, the broken one');
  t.match(await about('', 'a'), { object: { kind: 'Node' } });
  t.match(await about('', 'shop', 'failed-release'), { object: { kind: 'Release' } });
  await t.rejects(about('', 'pods'), { message: /name one object/ });
  for (const [resource, name, meant] of [
    ['', 'wbe', 'deployment/web -n selector-typo'],
    ['svc', 'wbe', 'service/web -n selector-typo'],
    ['deploymnet', 'web', 'deployment/web -n selector-typo'],
    ['pod', 'db', 'deployment/db -n selector-typo'],
    ['pod', 'big', 'pod/big -n each-node-refuses'],
    ['namespaces', 'selector-tpyo', 'namespace/selector-typo'],
  ])
    await t.rejects(about(resource, name), { status: 5, message: `did you mean: balsactl why ${meant}` });
});

await t.test('every command that it suggests runs, and each that changes something heals its object', async (t) => {
  const setups = { ...broken, ...warned, ...healthy };
  // A Gateway is pending until a node reports its ports, which no simulated node does.
  const sockets = Array.from({ length: 254 }, (_, index) =>
    [80, 8443].map((port) => `${port}_198-18-1-${index + 1}`),
  ).flat();
  const annotations = { 'balsa.io/haproxy': JSON.stringify({ ports: { ingress: [80], gateway: [] }, sockets }) };
  await cluster.client.patch(resources.nodes, { name: 'a' }, { metadata: { annotations } }, { type: 'merge' });
  const looks = new Map<string, string>();
  const cures = [...commands].filter(([, command]) => {
    const [look] =
      /^helm history|^balsactl (logs|get \w+|describe|history|plugin list|volume list|doctor)/.exec(command) ?? [];
    if (look) looks.set(look, command);
    return !look;
  });
  // It is meant for a node, and these are simulated.
  looks.delete('balsactl doctor');
  // The release's record is not a real helm's.
  looks.delete('helm history');
  const queue = [...cures, ...looks].values();
  const work = async () => {
    for (const [name, command] of queue) {
      const { code, output } = await sh(command.replace(/^balsactl undo /, '$&--yes '), edits[name]);
      // `plugin list` exits with 1 while it shows a plug-in that keeps failing.
      const expected = name === 'balsactl plugin list' && / failing /.test(output) ? 1 : 0;
      t.equal(code, expected, `${name}: ${command}`, { output });
    }
  };
  await Promise.all([work(), work(), work()]);
  const heals = async (name: string) => {
    await setups[name].reconcile?.(placeOf(name));
    const found = await ask(name, setups[name]).catch((error) => error);
    const isHealed = found.verdict === 'healthy' && !(name in healthy && found.causes.length > 0);
    if (isHealed || (setups[name].causes[0] === 'Finalizer' && /not found/.test(found.message))) return true;
    // A controller that was refused for minutes backs off for minutes. Any change of its object makes it try again now.
    for (const { objects } of found.causes?.filter(({ id }) => id === 'CreateFailed') ?? []) {
      const resource = Object.values(resources).find(({ kind }) => kind === objects[0].kind);
      const metadata = { annotations: { retried: String(Date.now()) } };
      await cluster.client.patch(resource, objects[0], { metadata }, { type: 'merge' });
    }
    throw found.verdict ? new Error(explanationText(found, false)) : found;
  };
  // In turn, since most have healed by the time that they are asked about.
  for (const [name] of cures)
    await t.resolves(
      eventually(name, () => heals(name), timeoutMs),
      `${name} heals`,
    );
});

const timeless = (text: string): string =>
  text
    // A policy counts as a change only if the examples before it took over 30 s.
    .replace(/^ {2}\| networkpolicy\/\S+ was created .*\n {2}\| without that change.*\n/m, '')
    .replace(/\w+ ago/g, 'ago')
    .replace(/\(\d{4}-\S+\)/g, '')
    .replace(/--to \d+/g, '');

await t.test("the guide's examples, and its list of causes", async (t) => {
  const { blocks } = pages.find(({ path }) => path === 'docs/guide/why.md');
  const { inlineCode } = pages.find(({ path }) => path === 'docs/reference/why.md');
  t.strictSame(
    causeIds.filter((id) => !inlineCode.some(({ text }) => text === id)),
    [],
  );
  for (const { language, text } of blocks) {
    if (language === 'yaml') {
      await cluster.apply(text);
      await cluster.waitFor('deployment/shop', ({ status }) => status.readyReplicas === 2, { timeoutMs });
      continue;
    }
    for (const step of `${text}\n`.split(/^\$ /m).slice(1)) {
      const [, line, expected] = /^(.*?)\n(.*)$/s.exec(step);
      await eventually(line, async () => {
        const { output } = await sh(line);
        if (timeless(output) !== timeless(expected)) throw new Error(output);
        return t.pass(line);
      });
    }
  }
});
