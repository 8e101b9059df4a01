import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { PluginDirectory, validator } from '../../../daemon/plugins/testing/plugin-directory.ts';
import { configmaps, deployments, leases, nodes, pods, services } from '../../../dist/sdk.js';
import { startCluster } from '../../../dist/testing.js';
import { pages, root } from '../../docs/pages.ts';
import { runCommand } from '../../harness/commands.ts';
import { builtPrograms, kubectls } from '../../harness/test-node.ts';

/** The examples, and what plug-ins do to requests, pods and objects, on a test cluster. */
t.setTimeout(600_000);

const example = (name: string) => [name, readFileSync(join(root, 'examples/plugins', name), 'utf8')];
const examples = Object.fromEntries(readdirSync(join(root, 'examples/plugins')).map(example));
const guide = pages
  .find(({ path }) => path === 'docs/guide/plugins.md')!
  .blocks.filter(({ language }) => language === 'ts');
const [policy, battery, controller, permissions, test, program] = guide.map(({ text }) => `${text}\n`) as string[];
const patient = 'timeoutSeconds: 30,';
const directory = new PluginDirectory(t, {
  ...examples,
  'public.ts': permissions!,
  'strict.ts': validator(
    `const { name } = map.metadata; if (name === 'throw') throw new Error('oops'); if (name === 'false') return false;` +
      `if (name === 'read') return (await context.client.get(namespaces, { name: 'default' })).metadata.name + ' ' + context.user.name;` +
      `if (name === 'steal') await context.client.list(secrets); if (name === 'own') return 'refused';` +
      `if (name === 'write') await context.client.create(configmaps, { metadata: { name: 'own', namespace: 'default' } });`,
    "import { namespaces, secrets } from 'balsa/sdk';",
    `${patient} permissions: [{ resource: namespaces, verbs: ['get'] }, { resource: configmaps, verbs: ['create'] }],`,
  ),
  'lax.ts': `import { configmaps, deployments } from 'balsa/sdk';
export default { failurePolicy: 'Ignore', ${patient} admission: {
  resources: [configmaps, deployments], subresources: ['scale'], operations: ['CREATE', 'UPDATE', 'DELETE'],
  objectSelector: { matchLabels: { lax: 'yes' } },
  mutate(object) { if (object.metadata.name === 'wrong') object.data = 5; },
  validate(object, { operation, old }) {
    if (object.metadata.name === 'crash') process.exit(1);
    if (operation === 'DELETE') return 'kept';
    if (object.spec?.replicas > 5) return 'from ' + old.spec.replicas + ' to ' + object.spec.replicas + ' of ' + object.kind;
  },
} };`,
});
const cluster = await startCluster({ nodes: 2, pluginDir: directory.path });
t.teardown(() => cluster.stop());
const { client } = cluster;

const run = ([program, ...args]: readonly string[]) =>
  runCommand(program!, [...args, `--kubeconfig=${cluster.kubeconfigPath}`], {
    env: { ...process.env, HOME: directory.root },
  });
const balsactl = (...args: string[]) => run([...builtPrograms.balsactl, ...args]);
const metadataOf = (name: string, labels = {}) => ({ name, namespace: 'default', labels });
const createMap = (name: string, labels = {}) => client.create(configmaps, { metadata: metadataOf(name, labels) });
const createPod = (name: string, image = 'web:1') =>
  client.create(pods, { metadata: metadataOf(name), spec: { containers: [{ name: 'main', image }] } });
const merge = (resource, name: string, patch: object, options = {}) =>
  client.patch(resource, { name, namespace: 'default' }, patch, { type: 'merge', ...options });
const charge = (node: string, value: string) =>
  merge(nodes, node, { metadata: { annotations: { 'example.com/charge': value } } });
const nodeOf = async (pod: string) =>
  (await cluster.waitFor(`pod/${pod}`, ({ spec }) => !!spec.nodeName)).spec.nodeName;
const eventOf = (name: string, reason: string, message: RegExp) =>
  cluster.waitFor('events', (all) =>
    all.some((event) => event.involvedObject.name === name && event.reason === reason && message.test(event.message)),
  );
const website = (name: string, spec: object) => ({
  apiVersion: 'example.com/v1',
  kind: 'Website',
  metadata: { name },
  spec,
});

await t.test('the guide shows the examples, each under 40 lines', async (t) => {
  t.equal(guide.length, 6);
  t.strictSame(examples, { 'pod-policy.ts': policy, 'battery.ts': battery, 'website.ts': controller });
  for (const text of Object.values<string>(examples)) t.ok(text.split('\n').length < 40);
});

await t.test("the guide's programs run against the package", async (t) => {
  const project = new PluginDirectory(t, { 'pod-policy.ts': policy!, 'website.ts': controller! }).root;
  mkdirSync(join(project, 'node_modules'));
  symlinkSync(root, join(project, 'node_modules/balsa'));
  const start = (name: string, source: string) => {
    writeFileSync(join(project, name), source);
    const env = { PATH: process.env['PATH'], KUBECONFIG: cluster.kubeconfigPath };
    const child = spawn(process.execPath, [name], { cwd: project, env, stdio: ['ignore', 'pipe', 'inherit'] });
    t.teardown(() => void child.kill());
    return { child, exited: once(child, 'exit') };
  };
  t.strictSame(await start('test.mjs', test!).exited, [0, null]);
  const { child, exited } = start('program.mjs', program!);
  let output = '';
  child.stdout.on('data', (text) => (output += text));
  await cluster.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'early' } });
  await eventually('the first list', () => output.includes('early Active'));
  await cluster.apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'late', labels: { public: 'true' } } });
  await eventually('the watch', () => output.includes('late Active'));
  child.kill('SIGINT');
  t.strictSame(await exited, [0, null]);
  const balancer = (namespace: string) =>
    client.create(services, {
      metadata: { name: 'lb', namespace },
      spec: { type: 'LoadBalancer', ports: [{ port: 80 }] },
    });
  await t.rejects(balancer('early'), { message: /this namespace is not public/ });
  await t.resolves(balancer('late'));
});

await t.test('the admission example mutates, refuses and warns', async (t) => {
  const { stdout, stderr } = await run([
    kubectls[0]!.program,
    'run',
    'a',
    '--image=web:1',
    '--as=ann',
    '--as-group=team-red',
    '--as-group=system:masters',
    '-ojson',
    '--show-managed-fields',
  ]);
  const { metadata } = JSON.parse(stdout);
  t.strictSame([metadata.labels, metadata.managedFields.length], [{ run: 'a', team: 'team-red' }, 1]);
  t.equal(stderr, 'Warning: the container a has no memory limit\n');
  await t.rejects(createPod('b', 'web'), {
    code: 403,
    message: 'pods "b" is forbidden: plug-in "pod-policy" denied the request: web needs a fixed tag',
  });
});

await t.test('the failure policy says what a failing hook means', async (t) => {
  await t.rejects(createMap('throw'), { code: 500, message: /plug-in "strict" failed: strict.ts:5: oops/ });
  await t.rejects(createMap('false'), {
    message: /strict.ts:4: validate must return the reason to refuse, or nothing; it returned false/,
  });
  const lax = { lax: 'yes' };
  t.equal((await createMap('wrong', lax)).data, undefined);
  await t.rejects(client.delete(configmaps, metadataOf('wrong')), { message: /kept/ });
  const template = { metadata: { labels: lax }, spec: { containers: [{ name: 'main', image: 'web:1' }] } };
  await client.create(deployments, {
    metadata: metadataOf('d', lax),
    spec: { replicas: 0, selector: { matchLabels: lax }, template },
  });
  await t.rejects(merge(deployments, 'd', { spec: { replicas: 6 } }, { subresource: 'scale' }), {
    message: /from 0 to 6 of Deployment/,
  });
  await t.resolves(createMap('crash', lax));
  const listed = await eventually('the restart', async () => {
    const result = await balsactl('plugin', 'list');
    return /lax +running .* 1 /.test(result.stdout) && result;
  });
  t.equal(listed.code, 0);
  t.match(
    listed.stdout,
    /lax +running +mutate,validate +Ignore +\w{12} +\d+Mi +1 +lax.ts:7: called process.exit\(1\) \(\w+ ago\)/,
  );
});

await t.test('a plug-in has only the rights that it declares, and does not see its own writes', async (t) => {
  await t.rejects(createMap('read'), { message: /denied the request: default kubernetes-admin/ });
  await t.rejects(createMap('steal'), {
    message: /strict.ts:5: secrets is forbidden: User "system:plugin:strict" cannot list/,
  });
  await createMap('write');
  await t.resolves(cluster.get('configmap/own'));
});

await t.test('what mutate adds or removes is decoded and defaulted, at any size', async (t) => {
  directory.write(
    'edit.ts',
    `import { configmaps, customResource, pods } from 'balsa/sdk';
const websites = customResource({ group: 'example.com', kind: 'Website', plural: 'websites', spec: {} });
export default { ${patient} admission: { resources: [configmaps, pods, websites], objectSelector: { matchLabels: { edit: 'yes' } },
  mutate(object) {
    delete object.metadata.annotations;
    if (object.kind === 'Pod') object.spec.containers.push({ name: 'side', image: 'side:1' });
    else if (object.kind === 'Website') object.spec = { image: 'web:3', unknown: 1 };
    else if (object.data.large) object.data.large += '!';
    else delete object.data;
  } } };`,
  );
  const metadata = { generateName: 'e', namespace: 'default', labels: { edit: 'yes' }, annotations: { a: 'b' } };
  const edited = (data: object) => client.create(configmaps, { metadata, data });
  await eventually('the plug-in', async () => (await edited({ a: 'b' })).data === undefined);
  const large = 'é€'.repeat(150_000);
  t.ok((await Promise.all([1, 2, 3].map(() => edited({ large })))).every(({ data }) => data.large === `${large}!`));
  const pod = await client.create(
    pods,
    { metadata, spec: { containers: [{ name: 'main', image: 'web:1' }] } },
    { dryRun: true },
  );
  t.equal(pod.metadata.annotations, undefined);
  t.match(pod.spec.containers[1], { imagePullPolicy: 'IfNotPresent', volumeMounts: [{ name: /^kube-api-access/ }] });
  const [site] = await cluster.apply({
    ...website('e', { image: 'web:1' }),
    metadata: { name: 'e', labels: metadata.labels },
  });
  t.strictSame(site.spec, { image: 'web:3', replicas: 1 });
});

await t.test('the scheduler example scores and filters', async (t) => {
  await Promise.all([charge('node-1', '5'), charge('node-2', '10')]);
  // The scheduler hears of nodes and of pods in no fixed order.
  const waiting = await eventually('a pod that is refused', async () => {
    const { metadata } = await createPod(`p${Date.now()}`);
    const { status } = await cluster.waitFor(`pod/${metadata.name}`, (pod) => pod.status.conditions?.length > 0);
    return status.conditions.some(({ reason }) => reason === 'Unschedulable') && metadata.name;
  });
  await eventOf(waiting, 'FailedScheduling', /^0\/2 nodes are available: 2 node\(s\) had a low battery\./);
  directory.write('battery.ts', examples['battery.ts'].replace('< 20', '< 8'));
  t.equal(await nodeOf(waiting), 'node-2', 'a change of the plug-in retries the pod');

  directory.write('battery.ts', 'export default { scheduler: { score: () => 101 } };');
  await eventually('the failure', async () => {
    const { metadata } = await createPod(`q${Date.now()}`);
    const { status } = await cluster.waitFor(`pod/${metadata.name}`, (pod) => pod.status.conditions?.length > 0);
    return status.conditions.some(({ message }) =>
      /plug-in "battery" failed: battery.ts:1: score must return/.test(message),
    );
  });
  await charge('node-1', '100');
  await charge('node-2', '20');
  await createPod('scored');
  directory.write('battery.ts', examples['battery.ts']);
  t.equal(await nodeOf('scored'), 'node-1');
});

await t.test('the controller example owns its objects and reports their status', async (t) => {
  await t.rejects(cluster.apply(website('bad', {})), { message: /spec.image: Required/ });
  await cluster.apply(website('shop', { image: 'web:1', replicas: 2 }));
  await cluster.waitFor('website/shop', ({ status }) => status?.ready === 2);
  await merge(deployments, 'shop', { spec: { replicas: 0 } });
  await cluster.waitFor('deployment/shop', ({ spec }) => spec.replicas === 2);

  await cluster.apply(website('d', { image: 'web:2' }));
  await eventOf('d', 'ReconcileFailed', /the Deployment d exists and does not belong to this Website/);
  t.match(
    (await balsactl('plugin', 'list')).stdout,
    /website +(running|failing) .* website.ts:23: reconcile of default\/d: the Deployment d exists/,
  );
  await merge(deployments, 'd', { metadata: { labels: null } });
  await client.delete(deployments, metadataOf('d'));
  await cluster.waitFor('website/d', ({ status }) => status?.ready === 1);
  await client.delete({ group: 'example.com', version: 'v1', resource: 'websites', namespaced: true }, metadataOf('d'));
  await cluster.waitFor('deployment/d', 'deleted');
});

await t.test(
  'a version with an invalid CRD does not load; requeueAfter repeats; removal keeps the objects',
  async (t) => {
    directory.write('website.ts', examples['website.ts'].replace("type: 'string'", "type: 'text'"));
    const listed = await eventually('the refusal', async () => {
      const result = await balsactl('plugin', 'list');
      return /website +outdated .*is invalid/.test(result.stdout) && result;
    });
    t.equal(listed.code, 1);
    const counting = examples['website.ts']
      .replace('{ apply, setStatus }', '{ apply, setStatus, requeueAfter }')
      .replace(/await setStatus.*/, 'if (++calls < 20) requeueAfter(0.01); await setStatus({ calls });');
    directory.write('website.ts', `let calls = 0;\n${counting}`);
    await cluster.waitFor('website/shop', ({ status }) => status.calls >= 20);

    directory.remove('website.ts');
    await cluster.waitFor('clusterrole/system:plugin:website', 'deleted');
    t.equal((await cluster.get('website/shop')).spec.replicas, 2);
    await t.resolves(cluster.get('deployment/shop'));
  },
);

await t.test('a reconcile that never ends restarts its plug-in', async (t) => {
  directory.write(
    'stuck.ts',
    `import { nodes } from 'balsa/sdk';
export default { ${patient} controller: { resource: nodes, timeoutSeconds: 1, reconcile: () => new Promise(() => {}) } };`,
  );
  const stuck = await eventually(
    'the restart',
    async () => {
      const { plugins } = JSON.parse((await balsactl('plugin', 'list', '-ojson')).stdout);
      return plugins.find(({ name, restarts }) => name === 'stuck' && restarts > 0);
    },
    120_000,
    1000,
  );
  t.match(stuck, { errorLocation: 'stuck.ts:2', error: /^reconcile of node-\d took more than 1 s$/ });
  directory.remove('stuck.ts');
});

await t.test('a broken plug-in does not stop heartbeats', async (t) => {
  directory.write(
    'all.ts',
    `import { leases, nodes } from 'balsa/sdk';
export default { admission: { resources: [leases, nodes], subresources: ['status'], validate() { throw new Error('broken'); } } };`,
  );
  const lease = (namespace: string) => client.create(leases, { metadata: { generateName: 'l', namespace } });
  await eventually('the plug-in', () =>
    lease('default').then(
      () => false,
      ({ message }) => /broken/.test(message),
    ),
  );
  for (const namespace of ['kube-node-lease', 'kube-system']) await t.resolves(lease(namespace));
  const patch = [kubectls[0]!.program, 'annotate', 'node/node-1', 'a=b'];
  t.match((await run(patch)).stderr, /broken/);
  t.equal((await run([...patch, '--as=system:node:node-1', '--as-group=system:nodes'])).stderr, '');
});

await t.test('a test cluster does not start with a plug-in that does not load', async (t) => {
  const broken = new PluginDirectory(t, { 'bad.ts': '\nconst = 1;' });
  await t.rejects(startCluster({ nodes: 0, pluginDir: broken.path }), { message: /plug-in bad: failed: bad.ts:2: / });
});
