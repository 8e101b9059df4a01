import t from 'tap';
import { startTestingServer } from '../../api/testing/server.ts';
import { apiError } from '../../apimachinery/api-error.ts';
import { findCondition, isConditionTrue } from '../../apimachinery/conditions.ts';
import { rewriteManager } from '../../apimachinery/storage-migration.ts';
import { crdVersion, customDefinition, customKind } from '../../apimachinery/testing/custom-kind.ts';
import {
  configmaps,
  customresourcedefinitions,
  storageversionmigrations,
  validatingwebhookconfigurations,
} from '../../apimachinery/types/resources.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { withOverrides } from '../../client/with-overrides.ts';
import { soon } from '../../lib/testing/eventually.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { controllerRows } from '../controller-table.ts';
import { startControllers } from '../controllers.ts';
import { discoveryOf } from '../served-resources.ts';
import { silentLogger } from '../testing/test-cluster.ts';

const { api, store, stop } = await startTestingServer();
t.teardown(stop);
const admin = api.clientFor({ name: 'admin', groups: ['system:masters'] });
const namespace = 'default';
const clock = new ManualClock();
const startedAt = Date.now() - clock.now();
const sinceEpoch = clock.now.bind(clock);
clock.now = () => startedAt + sinceEpoch();

/** A leader, whose rewrites pass `before`. Returns what stops it. */
async function lead(t, before = async (_name: string): Promise<void> => {}) {
  const manager = api.clientFor({ name: 'system:kube-controller-manager', groups: ['system:authenticated'] });
  const informers = createSharedInformers(manager, silentLogger);
  const clientFor = (name) => {
    const client = api.clientFor({ name: `system:serviceaccount:kube-system:${name}`, groups: [] });
    return withOverrides(client, {
      async patch(resource, key, patch, options) {
        if (options.fieldManager === rewriteManager) await before(key.name);
        return client.patch(resource, key, patch, options);
      },
    });
  };
  const rows = controllerRows.filter(({ name }) => name === 'storage-version-migrator-controller');
  const common = { logger: silentLogger, rootCa: '', clusterPodCidr: '', clock };
  const controllers = await startControllers({ ...common, ...discoveryOf(api), clientFor, informers, rows });
  const resign = () => controllers.stop().then(() => informers.stop());
  t.teardown(resign);
  return resign;
}

const migrate = (name, resource, group = 'example.com') =>
  admin.create(storageversionmigrations, { metadata: { name }, spec: { resource: { group, resource } } });

async function condition(name, type, message = /./) {
  return soon(`${name} is ${type}`, async () => {
    clock.advance(3000);
    const found = findCondition((await admin.get(storageversionmigrations, { name })).status.conditions, type);
    return found?.status === 'True' && message.test(found.message) && found;
  });
}

const raw = async (path) => (await store.range({ key: Buffer.from(`/registry/${path}`) })).kvs[0];
const storedIn = async (resource, name) =>
  JSON.parse((await raw(`example.com/${resource}/default/${name}`)).value.toString()).apiVersion;
const crdOf = (resource) => admin.get(customresourcedefinitions, { name: `${resource}.example.com` });
const withoutVersion = (object) => ({ ...object, metadata: { ...object.metadata, resourceVersion: '' } });

async function storeAs(resource, version) {
  const versions = ['v1', 'v2'].map((name) => crdVersion(name, undefined, { storage: name === version }));
  const key = { name: `${resource}.example.com` };
  await admin.patch(customresourcedefinitions, key, { spec: { versions } }, { type: 'merge' });
  await soon('the version is stored', () =>
    api.customResources().some((one) => one.resource === resource && one.version === version),
  );
}

/** Objects that are stored as v1, of a CRD that stores v2 now. */
async function oldObjects(kind, names) {
  const handle = customKind(kind);
  await admin.create(customresourcedefinitions, customDefinition(kind));
  await soon('established', async () =>
    isConditionTrue((await crdOf(handle.resource)).status.conditions, 'Established'),
  );
  for (const name of names) await admin.create(handle, { metadata: { namespace, name }, spec: { replicas: 3 } });
  await storeAs(handle.resource, 'v2');
  return handle;
}

t.test('custom resources are stored in the new version, unchanged, and the old version leaves the CRD', async (t) => {
  const cups = await oldObjects('Cup', ['a', 'b', 'deleted']);
  const before = await admin.get(cups, { namespace, name: 'a' });
  await lead(t, async (name) => {
    if (name === 'deleted') await admin.delete(cups, { namespace, name });
  });
  await migrate('cups', 'cups');
  await condition('cups', 'Succeeded');

  t.same([await storedIn('cups', 'a'), await storedIn('cups', 'b')], ['example.com/v2', 'example.com/v2']);
  t.same(withoutVersion(await admin.get(cups, { namespace, name: 'a' })), withoutVersion(before));
  t.equal(await raw('example.com/cups/default/deleted'), undefined, 'a deleted object does not come back');
  const { status } = await crdOf('cups');
  t.same(status.storedVersions, ['v2']);
  t.match(findCondition(status.conditions, 'StorageMigrating'), { status: 'False', reason: 'MigrationSucceeded' });
});

t.test('the next leader rewrites what the last one has left', async (t) => {
  await oldObjects('Jar', ['a', 'b']);
  const resign = await lead(t, async (name) => {
    if (name === 'b') throw apiError('ServiceUnavailable', 'no leader');
  });
  await migrate('jars', 'jars');
  await condition('jars', 'Running', /transient error: no leader/);
  await soon('a is rewritten', async () => (await storedIn('jars', 'a')) === 'example.com/v2');
  await resign();
  t.same((await crdOf('jars')).status.storedVersions, ['v1', 'v2']);

  const rewritten = [];
  await lead(t, async (name) => void rewritten.push(name));
  await condition('jars', 'Succeeded');
  t.same(rewritten, ['b']);
  t.same((await crdOf('jars')).status.storedVersions, ['v2']);
});

t.test('the old version stays after a failure, and if the CRD has changed meanwhile', async (t) => {
  await oldObjects('Pot', ['refused']);
  await oldObjects('Pan', ['late']);
  await lead(t, async (name) => {
    if (name === 'refused') throw apiError('Forbidden', 'not now');
    await storeAs('pans', 'v1');
  });
  await migrate('pots', 'pots');
  await migrate('pans', 'pans');
  t.match((await condition('pots', 'Failed')).message, /default\/refused: not now/);
  await condition('pans', 'Succeeded');
  for (const resource of ['pots', 'pans'])
    t.same((await crdOf(resource)).status.storedVersions, ['v1', 'v2'], resource);
});

t.test('an update that changes nothing moves an object to the storage version, once', async (t) => {
  const mugs = await oldObjects('Mug', ['a']);
  const touch = () => admin.patch(mugs, { namespace, name: 'a' }, {}, { type: 'merge' });
  const first = await touch();
  t.equal(await storedIn('mugs', 'a'), 'example.com/v2');
  t.equal((await touch()).metadata.resourceVersion, first.metadata.resourceVersion);
});

t.test('a built-in resource is rewritten past its webhooks, which only the migrator can do', async (t) => {
  const before = await admin.create(configmaps, { metadata: { namespace, name: 'c' }, data: { a: 'b' } });
  const webhook = {
    name: 'absent.example.com',
    clientConfig: { service: { namespace, name: 'absent' } },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['UPDATE'], resources: ['configmaps'] }],
    sideEffects: 'None',
    admissionReviewVersions: ['v1'],
  };
  await admin.create(validatingwebhookconfigurations, { metadata: { name: 'absent' }, webhooks: [webhook] });
  const imitate = () =>
    admin.patch(configmaps, { namespace, name: 'c' }, {}, { type: 'merge', fieldManager: rewriteManager });
  await soon('the webhook is asked', () =>
    imitate().then(
      () => false,
      ({ message }) => /failed calling webhook/.test(message),
    ),
  );
  t.equal((await raw('configmaps/default/c')).modRevision, Number(before.metadata.resourceVersion));

  await lead(t);
  await migrate('configmaps', 'configmaps', '');
  await condition('configmaps', 'Succeeded');
  const after = await admin.get(configmaps, { namespace, name: 'c' });
  t.not(after.metadata.resourceVersion, before.metadata.resourceVersion);
  t.same(withoutVersion(after), withoutVersion(before));
});

t.test('a migration of an unknown resource fails, for good', async (t) => {
  await lead(t);
  await migrate('foo', 'foo', '');
  clock.advance(60_000);
  t.equal((await condition('foo', 'Failed')).message, 'resource does not exist in discovery');

  const patch = (body, subresource?) =>
    admin.patch(storageversionmigrations, { name: 'foo' }, body, { type: 'merge', subresource });
  await t.rejects(patch({ status: { conditions: null } }, 'status'), /Failed condition cannot be set to false/);
  await t.rejects(patch({ spec: { resource: { resource: 'bar' } } }), /spec: .*field is immutable/);
  await t.rejects(migrate('empty', ''), /spec.resource.resource: Required value/);
});
