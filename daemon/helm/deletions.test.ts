// When the controller lets helm delete something. The integration tests run helm itself.
import { gzipSync } from 'node:zlib';
import t from 'tap';
import { deleteClaimsAnnotation, helmcharts } from '../apimachinery/balsa/helm-chart.ts';
import { namespaces, persistentvolumeclaims, secrets, serviceaccounts } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { createLogger } from '../lib/logger.ts';
import { refuseClaimRemoval, UpgradeBlockedError } from './blocked-upgrade.ts';
import { claim, hasFinalizer } from './chart-claim.ts';
import { ChartSync } from './chart-sync.ts';
import { ownLabels } from './release-history.ts';

const key = { namespace: 'shop', name: 'db' };
const release = { ...key, driver: 'secret' };
const crd = { metadata: { uid: 'crd' } };
const deleting = { deletionTimestamp: '2026-01-01T00:00:00Z' };
const document = (kind: string, name: string, spec = {}) =>
  JSON.stringify({ apiVersion: 'v1', kind, metadata: { name }, spec });

/** A HelmChart whose release is deployed with `manifest`, beside the claim `data-db-1`. */
async function deployed({ owner = 'shop', manifest = '', namespace = {}, claimMetadata = {} } = {}) {
  const client = new FakeClient();
  client.seed(namespaces, { metadata: { name: 'shop', ...namespace } });
  client.seed(serviceaccounts, { metadata: { namespace: 'kube-system', name: 'balsa-helm' } });
  const labels = { owner: 'helm', name: 'db', version: '1', status: 'deployed', ...ownLabels(owner, 'hash', 1) };
  const data = { release: btoa(gzipSync(JSON.stringify({ manifest })).toString('base64')) };
  client.seed(secrets, { metadata: { namespace: 'shop', name: 'db.v1', labels }, data });
  const metadata = { namespace: 'shop', name: 'data-db-1', uid: 'claim', ...claimMetadata };
  client.seed(persistentvolumeclaims, { metadata, spec: { volumeName: 'disk' } });
  const [created] = client.seed(helmcharts, { metadata: key });
  const chart = await claim(client, created, { ...release, chartCrd: 'crd', configCrd: undefined });
  const commands: string[] = [];
  const helm = { run: async ([command]) => void commands.push(command) };
  const context = { client, logger: createLogger('test', 'silent'), withHelm: (_, use) => use(helm) };
  return {
    client,
    helm,
    commands,
    finalize: (liveCrd: object | undefined) => new ChartSync(context, chart).finalize(liveCrd),
    isHeld: async () => hasFinalizer(await client.get(helmcharts, key)),
    upgradeTo: (record: object) => refuseClaimRemoval(client, chart, release, async () => JSON.stringify(record)),
  };
}

const failing = (client: FakeClient, failed: string) =>
  client.react(({ verb, resource }) => {
    if (`${verb} ${resource}` === failed) throw new Error(`cannot ${failed}`);
  });

t.test('a release is uninstalled only if its own HelmChart was deleted by name', async (t) => {
  for (const [why, options, liveCrd, expected] of [
    ['deleted by name', {}, crd, ['uninstall']],
    ['the CRD is gone', {}, undefined, []],
    ['the CRD is going', {}, { metadata: { ...crd.metadata, ...deleting } }, []],
    ['the CRD is another', {}, { metadata: { uid: 'next' } }, []],
    ['the namespace is going', { namespace: deleting }, crd, []],
    ["the release is another HelmChart's", { owner: 'other' }, crd, []],
  ] as const) {
    const { finalize, commands, isHeld } = await deployed(options);
    await finalize(liveCrd);
    t.same([commands, await isHeld()], [expected, false], why);
  }
});

t.test('a failed read uninstalls nothing, and any failure keeps the HelmChart', async (t) => {
  const { client, helm, finalize, commands, isHeld } = await deployed();
  for (const read of ['get namespaces', 'list secrets']) {
    const heal = failing(client, read);
    await t.rejects(finalize(crd), { message: `cannot ${read}` });
    heal();
  }
  t.same(commands, []);
  helm.run = () => Promise.reject(new Error('a hook has failed'));
  await t.rejects(finalize(crd), /a hook has failed/);
  t.ok(await isHeld());
});

t.test('an upgrade that would delete a claim is stopped, in each way that it can', async (t) => {
  const theClaim = document('PersistentVolumeClaim', 'data-db-1');
  const set = (replicas: number) =>
    document('StatefulSet', 'db', {
      replicas,
      persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' },
      volumeClaimTemplates: [{ metadata: { name: 'data' } }],
    });
  const claimMetadata = { ownerReferences: [{ apiVersion: 'example.com/v1', kind: 'Database', name: 'db' }] };
  const definition = document('CustomResourceDefinition', 'x', { group: 'example.com', names: { kind: 'Database' } });
  for (const [way, manifest, next] of [
    ['the claim', theClaim, {}],
    ['its volume', document('PersistentVolume', 'disk'), {}],
    ['its namespace', document('Namespace', 'shop'), {}],
    ['its owner', document('Database', 'db'), {}],
    ["its owner's CRD", definition, {}],
    ['fewer replicas', set(2), { manifest: set(1) }],
    ['a hook', '', { hooks: [{ manifest: theClaim, events: ['pre-upgrade'] }] }],
  ] as const) {
    const { upgradeTo } = await deployed({ manifest, claimMetadata });
    await t.rejects(upgradeTo(next), /would delete the PersistentVolumeClaim shop\/data-db-1/, way);
    await t.resolves(upgradeTo({ manifest }), `${way}: an upgrade that keeps it`);
  }
});

t.test("only the claim's UID lets the upgrade pass, and no failed read does", async (t) => {
  const { client, upgradeTo } = await deployed({ manifest: document('PersistentVolumeClaim', 'data-db-1') });
  const allow = (order: string) =>
    client.patch(
      helmcharts,
      key,
      { metadata: { annotations: { [deleteClaimsAnnotation]: order } } },
      { type: 'merge' },
    );
  await allow('data-db-1,an-earlier-claim');
  t.type(await upgradeTo({}).catch((error) => error), UpgradeBlockedError);
  await allow('an-earlier-claim, claim');
  for (const read of ['list persistentvolumeclaims', 'list secrets', 'get secrets', 'get helmcharts']) {
    const heal = failing(client, read);
    await t.rejects(upgradeTo({}), { message: `cannot ${read}` });
    heal();
  }
  await t.resolves(upgradeTo({}));
});
