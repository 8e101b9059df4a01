import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { PluginDirectory, validator } from '../../../daemon/plugins/testing/plugin-directory.ts';
import * as sdk from '../../../dist/sdk.js';
import { startCluster } from '../../../dist/testing.js';
import { root } from '../../docs/pages.ts';
import { runCommand } from '../../harness/commands.ts';
import { builtPrograms, kubectls } from '../../harness/test-node.ts';

/** The plug-ins of docs/examples/policies, and what users see of the mistakes that are made in writing such. */
t.setTimeout(600_000);

const { configmaps, cronjobs, namespaces, networkpolicies, pods, resourcequotas, rolebindings, secrets } = sdk;
const examples = join(root, 'docs/examples/policies');
const widgets = sdk.customResource({
  group: 'example.com',
  kind: 'Widget',
  plural: 'widgets',
  spec: { type: 'object' },
});
const controller = (resource: string, body: string, fields = '') => `import * as sdk from 'balsa/sdk'; let calls = 0;
export default { timeoutSeconds: 30, controller: { resource: ${resource}, ${fields} async reconcile({ metadata }, context) { ${body} } } };`;
/** Its hook runs the code that a ConfigMap holds. */
const script = `import * as sdk from 'balsa/sdk';
export default { timeoutSeconds: 30, permissions: [{ resource: sdk.secrets, verbs: ['get', 'list', 'create', 'patch', 'deletecollection'] },
  { resource: { group: 'certificates.k8s.io', resource: 'signers' }, verbs: ['approve'] }, { resource: { group: 'example.com', resource: 'widgets' }, verbs: ['create'] }],
  admission: { resources: [sdk.configmaps], async mutate(map, { client, informers }) { await eval(map.data?.code); } } };`;
const directory = new PluginDirectory(t, {
  ...Object.fromEntries(readdirSync(examples).map((name) => [name, readFileSync(join(examples, name))])),
  'script.ts': script,
  'no-crd.ts': controller(
    JSON.stringify({ ...widgets, crd: undefined }),
    'if (++calls === 1) context.requeueAfter(-1); else await context.apply(sdk.secrets, {});',
    'owns: [sdk.secrets], watches: [{ resource: sdk.namespaces, name: "default" }],',
  ),
  'no-bind.ts': controller(
    'sdk.secrets',
    "if (metadata.name === 'bind') await context.apply(sdk.rolebindings, { roleRef: { kind: 'ClusterRole', name: 'cluster-admin' } });",
    'owns: [sdk.rolebindings],',
  ),
  'no-list.ts': validator(
    "if (map.metadata.name === 'wait') { context.informers.informer(configmaps); await context.informers.start(); }",
  ),
});
const cluster = await startCluster({ nodes: 0, pluginDir: directory.path });
t.teardown(() => cluster.stop());
const { client } = cluster;

const run = ([program, ...args]: readonly string[]) =>
  runCommand(program!, [...args, `--kubeconfig=${cluster.kubeconfigPath}`], {
    env: { ...process.env, HOME: directory.root },
  });
const listed = (...rows: RegExp[]) =>
  eventually(
    rows.join(),
    async () => {
      const result = await run([...builtPrograms.balsactl, 'plugin', 'list']);
      if (rows.every((row) => row.test(result.stdout))) return result;
      throw new Error(result.stdout);
    },
    120_000,
    1000,
  );
const key = (name: string, namespace = 'default') => ({ name, namespace });
const merge = { type: 'merge' };
const main = { name: 'main', image: 'registry.example.com/web:1' };
const foreign = { name: 'other', image: 'registry.example.com.test/web:1' };
const createPod = (metadata: object, spec = {}) =>
  client.create(pods, { metadata, spec: { containers: [main], ...spec } });
const runInHook = (code: string) => client.create(configmaps, { metadata: key('a'), data: { code } }, { dryRun: true });

// These take 10 s to count as failing, in which the examples are tested.
await client.create(secrets, { metadata: key('bind') });
const waited = client.create(configmaps, { metadata: key('wait') }).catch((error) => error);

await t.test('allowed-registries checks pods, workloads and debug containers', async (t) => {
  const refusal = { code: 403, message: /registry.example.com.test\/web:1 is not from/ };
  await t.rejects(createPod(key('a'), { initContainers: [foreign] }), refusal);
  await createPod(key('a'));
  const debug = { spec: { ephemeralContainers: [foreign] } };
  await t.rejects(client.patch(pods, key('a'), debug, { ...merge, subresource: 'ephemeralcontainers' }), refusal);
  const template = { spec: { restartPolicy: 'Never', containers: [foreign] } };
  const spec = { schedule: '@yearly', jobTemplate: { spec: { template } } };
  await t.rejects(client.create(cronjobs, { metadata: key('a'), spec }), refusal);
  await t.resolves(client.create(cronjobs, { metadata: key('a', 'kube-system'), spec }));
});

await t.test('default-requests stays within a limit', async (t) => {
  const { spec } = await createPod(key('b'), { containers: [{ ...main, resources: { limits: { memory: '8Mi' } } }] });
  t.strictSame(spec.containers[0].resources.requests, { cpu: '50m', memory: '8Mi' });
});

await t.test('team-namespaces creates, restores and removes its objects', async (t) => {
  const team = key('team', 'red');
  await client.create(namespaces, { metadata: { name: 'red', labels: { 'example.com/team': 'reds' } } });
  t.match(await eventually('the binding', () => client.get(rolebindings, team)), { subjects: [{ name: 'reds' }] });
  t.equal((await client.get(resourcequotas, team)).spec.hard.pods, '50');
  await client.delete(networkpolicies, team);
  await eventually('the policy', () => client.get(networkpolicies, team));
  await client.patch(namespaces, { name: 'red' }, { metadata: { labels: { 'example.com/team': null } } }, merge);
  await eventually(
    'the removal',
    async () => (await client.list(rolebindings, { namespace: 'red' })).items.length === 0,
  );
});

await t.test('sync-secret follows its source', async (t) => {
  const copied = (value: string) =>
    eventually(value, async () => atob((await client.get(secrets, key('registry-login', 'red'))).data.a) === value);
  await client.create(secrets, { metadata: key('registry-login'), stringData: { a: 'one' } });
  for (const a of ['two', 'three', 'four']) {
    await client.patch(secrets, key('registry-login'), { stringData: { a } }, merge);
    t.ok(await copied(a));
  }
});

await t.test('clean-up-pods deletes a pod when its week is over', async (t) => {
  for (const [name, ageSeconds] of Object.entries({ a: 0, b: 7 * 86_400 - 2 })) {
    const terminated = { exitCode: 0, finishedAt: new Date(Date.now() - ageSeconds * 1000).toISOString() };
    const status = { phase: 'Succeeded', containerStatuses: [{ ...main, state: { terminated } }] };
    await client.patch(pods, key(name), { status }, { ...merge, subresource: 'status' });
  }
  await cluster.waitFor('pod/b', 'deleted');
  await t.resolves(cluster.get('pod/a'));
});

await t.test('a misspelt field is reported', async (t) => {
  const create = ['create', 'configmap', 'typo', '--from-literal=code=map.metadata.lables = {}'];
  const { stderr } = await run([kubectls[0]!.program, ...create]);
  t.equal(stderr, 'Warning: plug-in "script": mutate: unknown field "metadata.lables" is ignored\n');
  await listed(/script +running .* script.ts:4: mutate: unknown field "metadata.lables"/);
  await runInHook("client.create(sdk.secrets, { metadata: { name: 'typo', namespace: 'default' }, date: {} })");
  await listed(/script +running .* create of secrets: unknown field "date" is ignored/);
});

await t.test('errors name their cause', async (t) => {
  const mistakes = {
    "client.get(sdk.secrets, 'typo', 'default')": /get takes { name, namespace }/,
    "client.get(sdk.secrets, { name: 'typo' })": /get takes { name, namespace }/,
    "client.patch(sdk.secrets, { name: 'typo', namespace: 'default' }, {})": /patch takes { type/,
    "client.deleteCollection(sdk.secrets, 'red')": /deleteCollection takes options/,
    "client.list(sdk.secrets, { labelSelector: { a: 'b' } })": /labelSelector must be a string/,
    'client.list(sdk.pods)': /cannot list resource "pods".*; add it to the plugin's permissions/,
    "throw new Error('outer', { cause: new AggregateError([new Error('inner')]) })": /outer: AggregateError: inner/,
  };
  for (const [code, message] of Object.entries(mistakes)) await t.rejects(runInHook(code), { message }, code);
  t.match((await waited).message, /no answer within 5 s: cannot list configmaps: .* is forbidden/);
});

await t.test('a plug-in that keeps failing shows in status until it recovers', async (t) => {
  const { code } = await listed(
    /no-bind +failing .* reconcile of default\/bind: .* add the verb bind/,
    /no-crd +failing .* cannot list widgets: .* its CRD is installed/,
    /no-list +failing .* cannot list configmaps: .* permissions/,
    /script +failing .* script.ts:4: /,
    ...readdirSync(examples).map((name) => new RegExp(`${name.replace('.ts', '')} +running`)),
  );
  t.equal(code, 1);
  t.match(await run([...builtPrograms.balsactl, 'status']), {
    code: 1,
    stdout: /plugins\/no-bind +unhealthy .* failing: no-bind.ts:2: reconcile of/,
  });
  await client.delete(secrets, key('bind'));
  for (let calls = 0; calls < 5; calls++) await runInHook('');
  await cluster.apply(widgets.crd);
  await eventually('the CRD', () => client.list(widgets));
  await runInHook(
    `client.create(${JSON.stringify(widgets)}, { metadata: { name: 'w', namespace: 'default' }, spec: {} })`,
  );
  await listed(/no-bind +running/, /script +running/, /no-crd +running/);
  await cluster.waitFor('secret/w', () => true);
});
