// balsactl undo on a test cluster.

import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startCluster } from 'balsa/testing';
import t from 'tap';
import { connect } from '../../../ctl/client/connection.ts';
import { parseReference } from '../../../ctl/objects/objects.ts';
import { applyUndo, planUndo, undoApi } from '../../../ctl/undo/index.ts';
import { crdOf, customKind } from '../../../daemon/apimachinery/testing/custom-kind.ts';
import * as descriptors from '../../../daemon/apimachinery/types/resources.ts';
import { until } from '../../../daemon/lib/testing/eventually.ts';
import { GrpcError, grpcStatus } from '../../../daemon/transport/grpc/status.ts';
import { pages, root } from '../../docs/pages.ts';
import { compileCache } from '../../harness/compile-cache.ts';
import { type Command, onTerminal } from '../../harness/terminal.ts';

t.setTimeout(300_000);

const resources = { ...descriptors };
const directory = t.testdir();
const cluster = await startCluster();
const control = connect({ kubeconfig: cluster.kubeconfigPath });
t.teardown(() => {
  control[Symbol.dispose]();
  return cluster.stop();
});
const api = undoApi(control);

function balsactl(words: string, input = ''): Promise<{ code: number; out: string; err: string }> {
  const options = { cwd: directory, env: { ...compileCache, TZ: 'UTC', KUBECONFIG: cluster.kubeconfigPath } };
  const command: Command = [process.execPath, [join(root, 'dist/balsactl.js'), ...words.split(' ')]];
  return new Promise((resolve) =>
    execFile(...(input === '' ? command : onTerminal(...command)), options, (error, out, err) =>
      resolve({ code: Number(error?.code ?? 0), out, err }),
    ).stdin.end(input),
  );
}

const plan = (target: string, to?, through = api) => planUndo(through, parseReference(target, undefined, ''), to);
async function apply(planned, through = api) {
  const results = await Array.fromAsync(applyUndo(through, planned));
  return results;
}
/** Returns the notes, and throws if a write fails. */
async function undo(target: string, to?): Promise<string> {
  const planned = await plan(target, to);
  const results = await apply(planned);
  for (const { object, error } of results) if (error !== undefined) throw new Error(`${object}: ${error}`);
  return [planned.preview, ...results].flatMap(({ notes }) => notes).join('\n');
}

const key = (resource: string, name: string) => ({
  name,
  ...(resources[resource].namespaced && { namespace: 'default' }),
});
const patch = (resource: string, name: string, change: object) =>
  cluster.client.patch(resources[resource], key(resource, name), change, { type: 'merge' });
async function remove(resource: string, name: string) {
  await cluster.client.delete(resources[resource], key(resource, name), { propagationPolicy: 'Background' });
  await cluster.waitFor(`${resource}/${name}`, 'deleted');
}
const object = (type: string, name: string, fields = {}, metadata = {}) => ({
  apiVersion: type.split('/').slice(0, -1).join('/') || 'v1',
  kind: type.split('/').at(-1),
  metadata: { name, ...metadata },
  ...fields,
});
const at = ({ metadata }) => ({ revision: Number(metadata.resourceVersion) });
const ownedBy = ({ apiVersion, kind, metadata: { name, uid } }) => ({
  ownerReferences: [{ apiVersion, kind, name, uid, controller: true }],
});
const containers = [{ name: 'main', image: 'example.com/main:1' }];
const web = object('apps/v1/Deployment', 'web', {
  spec: {
    selector: { matchLabels: { app: 'web' } },
    template: { metadata: { labels: { app: 'web' } }, spec: { containers } },
  },
});
const job = object('batch/v1/Job', 'migrate', { spec: { template: { spec: { containers, restartPolicy: 'Never' } } } });
const service = (name: string, spec = {}) =>
  object('Service', name, { spec: { type: 'NodePort', selector: { app: 'web' }, ports: [{ port: 80 }], ...spec } });
const crd = { apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition', ...crdOf(customKind('Widget')) };
const shop = { namespace: 'shop' };
const inShop = (one) => ({ ...one, metadata: { ...one.metadata, ...shop } });

t.test("the guide's example, the question and the exit codes", async (t) => {
  const { blocks } = pages.find(({ path }) => path === 'docs/guide/history.md');
  const [manifest, session] = blocks.filter(({ text }) => text.includes('limits.yaml'));
  writeFileSync(join(directory, 'limits.yaml'), manifest.text);
  const shape = (text: string) => text.replace(/\d+| as \S+/g, '').trim();
  for (const example of session.text.split(/^\$ balsactl /m).slice(1)) {
    const [command, ...expected] = example.split('\n');
    t.equal(shape((await balsactl(command)).out), shape(expected.join('\n')), command);
  }
  const before = await cluster.get('cm/limits');
  t.match(await balsactl('undo cm/limits'), { code: 1, out: '+   maintenance', err: '--yes' });
  t.match(await balsactl('undo cm/limits', 'n\n'), { code: 1, err: 'cancelled' });
  t.match(JSON.parse((await balsactl('undo cm/limits --dry-run -y -o json')).out), { changes: [{ action: 'update' }] });
  t.same(await cluster.get('cm/limits'), before);
  t.match(await balsactl('undo cm/limits', 'y\n'), { code: 0 });
  t.same((await cluster.get('cm/limits')).metadata.labels, { maintenance: 'always' }, 'an undo of an undo');
  t.match(await balsactl(`history cm/limits --at ${at(before).revision}`), { err: 'added since: metadata.labels' });
  t.match(await balsactl('undo cm/never'), { code: 3 });
});

t.test('content and field managers come back, and no value of a Secret is shown', async (t) => {
  await cluster.apply(object('Secret', 'key', { data: { a: 'b2xk', same: 'c2FtZQ==' } }));
  const old = await cluster.get('secret/key');
  await t.rejects(plan('secret/key'), /has no earlier state/);
  for (const harm of [
    () => patch('secrets', 'key', { data: { a: 'bmV3', b: 'bmV3' } }),
    () => remove('secrets', 'key'),
  ]) {
    await harm();
    const { preview } = await plan('secret/key');
    t.notMatch(JSON.stringify(preview), /b2xk|bmV3|c2FtZQ/);
    t.match(preview.changes[0].diff[0].path, /^data/);
    await undo('secret/key');
    const now = await cluster.get('secret/key');
    t.strictSame([now.data, now.metadata.managedFields], [old.data, old.metadata.managedFields]);
  }
  t.match(await undo('secret/key'), 'undo deletes nothing');
  await t.rejects(plan('secret/key', { revision: at(old).revision - 1 }), /did not exist then/);
  await patch('secrets', 'key', { immutable: true });
  await t.rejects(plan('secret/key'), /immutable.*delete it and run: balsactl undo secret\/key -n default --to \d+/);
});

t.test('it does not advise deleting a StatefulSet whose claims would go with it', async (t) => {
  const { selector, template } = web.spec;
  const spec = { selector, template, replicas: 0, persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' } };
  const set = (serviceName: string) => ({
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'owner' },
    spec: { ...spec, serviceName },
  });
  await cluster.apply(set('old'));
  const old = await cluster.get('statefulset/owner');
  await remove('statefulsets', 'owner');
  await cluster.apply(set('new'));
  await t.rejects(plan('statefulset/owner', at(old)), /cannot be restored: (?!.*delete it)/s);
});

t.test("a user's change after the diff stops the undo, and a controller's does not", async (t) => {
  await cluster.apply(web);
  await cluster.waitFor('deployment/web', 'Available');
  await patch('deployments', 'web', { spec: { template: { metadata: { labels: { bad: 'yes' } } } } });
  await cluster.waitFor(
    'deployment/web',
    ({ metadata }) => metadata.annotations['deployment.kubernetes.io/revision'] === '2',
  );
  const planned = await plan('deployment/web');
  t.same(planned.preview.changes[0].diff, [{ path: 'spec.template.metadata.labels.bad', before: 'yes' }]);
  await patch('deployments', 'web', { spec: { minReadySeconds: 1 } });
  t.match(await apply(planned), [{ outcome: 'failed', error: 'has changed since' }]);
  await patch('deployments', 'web', { spec: { minReadySeconds: null } });
  t.match(await apply(planned), [{ outcome: 'restored' }]);
  const [{ metadata }] = await cluster.get('pods');
  await remove('deployments', 'web');
  await cluster.waitFor(`pod/${metadata.name}`, 'deleted');
  await t.rejects(plan(`pod/${metadata.name}`), /creates its own pods/);
});

t.test('a Service keeps the addresses that are free, and a Job gets a new selector', async (t) => {
  await cluster.apply(service('a'), job);
  const first = await cluster.get('service/a');
  const { spec } = first;
  await remove('services', 'a');
  t.equal(await undo('service/a'), '');
  t.same((await cluster.get('service/a')).spec, spec);
  await remove('services', 'a');
  await cluster.apply(service('b', spec));
  t.match(await undo('service/a'), /^.*cluster IP.*\n.*node port \d+ is not available, so it gets another$/);
  await cluster.apply(service('c'));
  for (const name of ['a', 'b']) await remove('services', name);
  await patch('services', 'c', { spec: { ports: spec.ports } });
  t.match(await undo('service/a', at(first)), /^.*node port \d+ is not available, so it gets another$/);
  t.equal((await cluster.get('service/a')).spec.clusterIP, spec.clusterIP, 'only what is taken is replaced');
  await remove('jobs', 'migrate');
  t.equal(await undo('job/migrate'), 'job.batch/migrate: runs again from the start');
  await cluster.waitFor('job/migrate', 'Complete');
});

t.test('an owner that is gone is dropped, and a terminating object is refused', async (t) => {
  await cluster.apply(object('ConfigMap', 'parent'));
  await cluster.apply(
    object('ConfigMap', 'child', {}, { ...ownedBy(await cluster.get('cm/parent')), finalizers: ['example.com/hold'] }),
  );
  await remove('configmaps', 'parent');
  await cluster.waitFor('cm/child', ({ metadata }) => metadata.deletionTimestamp !== undefined);
  await t.rejects(plan('cm/child'), /is terminating/);
  await patch('configmaps', 'child', { metadata: { finalizers: null } });
  t.match(await undo('cm/child'), 'loses its owner configmap/parent');
  t.match((await cluster.get('cm/child')).metadata, { ownerReferences: undefined, finalizers: ['example.com/hold'] });
  await undo('cm/parent');
  await undo('cm/child');
  t.has((await cluster.get('cm/child')).metadata, ownedBy(await cluster.get('cm/parent')));
});

t.test('a claim gets its retained volume, and says when the data is gone', async (t) => {
  const common = { accessModes: ['ReadWriteOnce'], storageClassName: 'manual' };
  await cluster.apply(
    object('PersistentVolume', 'disk', {
      spec: {
        ...common,
        capacity: { storage: '1Gi' },
        hostPath: { path: '/disk' },
        persistentVolumeReclaimPolicy: 'Delete',
      },
    }),
    object('PersistentVolumeClaim', 'data', { spec: { ...common, resources: { requests: { storage: '1Gi' } } } }),
  );
  const phase = (target: string, wanted: string) => cluster.waitFor(target, ({ status }) => status.phase === wanted);
  await phase('pvc/data', 'Bound');
  await t.rejects(plan('pvc/data'), /has no earlier state/, 'the binding is not a change to undo');
  await patch('persistentvolumes', 'disk', { spec: { persistentVolumeReclaimPolicy: 'Retain' } });
  t.match((await plan('pv/disk')).preview.notes, [/will be deleted with its claim/]);
  await remove('persistentvolumeclaims', 'data');
  await phase('pv/disk', 'Released');
  await t.rejects(plan('pv/disk'), /would delete its data/);
  const tenant = undoApi({
    ...control,
    raw(request, options) {
      if (request.path.includes('/persistentvolumes/')) throw new GrpcError(grpcStatus.permissionDenied, '');
      return control.raw(request, options);
    },
  });
  t.match((await plan('pvc/data', undefined, tenant)).preview.notes, [/not readable with your rights/]);
  t.match(await undo('pvc/data'), /^.*gets persistentvolume\/disk again.*$/);
  await phase('pvc/data', 'Bound');
  await remove('persistentvolumeclaims', 'data');
  await remove('persistentvolumes', 'disk');
  t.match((await plan('pvc/data')).preview.notes, [/its data does not come back.*asks for a new volume/]);
  await undo('pv/disk');
  await phase('pv/disk', 'Available');
  await undo('pvc/data');
  await phase('pvc/data', 'Bound');
});

t.test('a namespace comes back with its contents, also if the undo is cut off after each write', async (t) => {
  await cluster.apply(crd, object('Namespace', 'shop'));
  await cluster.apply(
    ...[
      web,
      job,
      service('web'),
      object('ServiceAccount', 'default', { imagePullSecrets: [{ name: 'registry' }] }),
      object('Pod', 'bare', { spec: { containers } }),
      object('ConfigMap', 'earlier'),
      object('example.com/v1/Widget', 'db', { status: { size: 1 } }),
    ].map(inShop),
  );
  await cluster.apply(
    inShop(object('Secret', 'password', { data: { a: 'b2xk' } }, ownedBy(await cluster.get('widget/db', shop)))),
  );
  await cluster.apply(inShop(object('ResourceQuota', 'quota', { spec: { hard: { services: '1' } } })));
  const before = at(await cluster.waitFor('job/migrate', 'Complete', shop));
  const { revision } = at(await cluster.get('quota/quota', shop));
  await cluster.client.delete(resources.configmaps, { ...shop, name: 'earlier' });
  await remove('namespaces', 'shop');

  await t.rejects(
    planUndo(api, parseReference('pod/bare', undefined, 'shop'), before),
    /balsactl undo namespace\/shop$/,
  );
  const { preview } = await plan('namespace/shop');
  t.same(
    preview.changes.map((change) => change.object).join(' '),
    'namespace/shop serviceaccount/default secret/password service/web pod/bare deployment.apps/web widget.example.com/db resourcequota/quota',
  );
  t.match(preview.notes.join(), 'job.batch/migrate: stays deleted, because it had finished');
  for (let round = 0; round <= preview.changes.length; round++) {
    let isCut = false;
    const versionIn = ({ body }) => JSON.parse(body).metadata.resourceVersion;
    const write = async (request) => {
      if (isCut) throw new GrpcError(grpcStatus.unavailable, 'cut off');
      const stored = await control.write(request);
      isCut = versionIn(stored) !== versionIn(request);
      return stored;
    };
    await apply(await plan('namespace/shop'), undoApi({ ...control, write })).catch(({ reason }) =>
      t.equal(reason, 'ServiceUnavailable'),
    );
  }
  t.same((await plan('namespace/shop')).preview.changes, []);
  t.has(await cluster.get('secret/password', shop), {
    data: { a: 'b2xk' },
    metadata: ownedBy(await cluster.get('widget/db', shop)),
  });
  t.same((await cluster.get('sa/default', shop)).imagePullSecrets, [{ name: 'registry' }]);
  await cluster.waitFor('deployment/web', 'Available', shop);
  await cluster.waitFor('pod/bare', 'Ready', shop);

  await cluster.client.patch(
    resources.secrets,
    { ...shop, name: 'password' },
    { data: { a: 'bmV3' } },
    { type: 'merge' },
  );
  t.match(
    await undo('namespace/shop', { revision: Math.max(revision, before.revision) }),
    'secret/password: exists with other content',
  );
  t.ok(await cluster.get('cm/earlier', shop));
});

t.test('a CRD comes back with its objects, and then the namespace that needs it', async (t) => {
  await cluster.apply(object('example.com/v1/Widget', 'other', { status: { size: 2 } }));
  await remove('namespaces', 'shop');
  await remove('customresourcedefinitions', crd.metadata.name);
  await until(async () => /their CRD is not installed/.test((await plan('ns/shop')).preview.notes.join()));
  await t.rejects(plan('gadget/a'), /If its CRD was deleted/);
  await undo(`crd/${crd.metadata.name}`);
  t.same((await cluster.get('widget/other')).status, { size: 2 });
  await undo('ns/shop');
  t.has((await cluster.get('secret/password', shop)).metadata, ownedBy(await cluster.get('widget/db', shop)));
});

t.test('history that is gone restores nothing', async (t) => {
  await remove('configmaps', 'limits');
  await t.rejects(plan('cm/limits', { agoMs: 3_600_000 }), /reaches back only to/);
  await balsactl('compact --yes');
  await until(() =>
    plan('cm/limits').then(
      () => false,
      ({ message }) => /does not exist/.test(message),
    ),
  );
});

t.test('get prints every digit of a 64-bit integer', async (t) => {
  await cluster.apply(object('example.com/v1/Widget', 'long', { spec: { id: 9007199254740993n } }));
  for (const format of ['yaml', 'json', 'jsonpath={.spec.id}'])
    t.match((await balsactl(`get widget long -o ${format}`)).out, /(id"?: |^)9007199254740993\b/, format);
});
