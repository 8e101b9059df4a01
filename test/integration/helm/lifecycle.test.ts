// What becomes of a HelmChart's release through failures, interruptions and deletions.
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import {
  crdNameOf,
  helmchartconfigs,
  helmcharts,
  managedByAnnotation,
} from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import {
  configmaps,
  customresourcedefinitions,
  namespaces,
  pods,
  secrets,
} from '../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { demoChart, helmDirectory } from './charts.ts';
import { key, startHelmLab } from './lab.ts';

t.setTimeout(300_000);
const lab = await startHelmLab(t);
const { client, deploy, outcome, rendered, revisions } = lab;
const chartContent = demoChart().toString('base64');
const archive = join(helmDirectory, 'demo.tgz');
writeFileSync(archive, chartContent, 'base64');
const invalid = { chartContent, values: { invalid: true } };

const uidOf = async (name) => (await rendered(name)).metadata.uid;
const hookStarts = (name) => eventually(`the hook ${name}`, () => client.get(pods, key(name)));
async function finishHook(name) {
  await hookStarts(name);
  await client.patch(pods, key(name), { status: { phase: 'Succeeded' } }, { type: 'merge', subresource: 'status' });
}

for (const driver of ['secret', 'configmap'])
  await t.test(`the next leader finishes an interrupted install and upgrade in place: ${driver}`, async (t) => {
    const spec = { chartContent, driver, failurePolicy: driver === 'secret' ? 'reinstall' : 'abort' };
    const uids = new Set();
    for (const hook of ['post-install', 'post-upgrade']) {
      await lab.apply(driver, { ...spec, values: { hook } });
      const first = await hookStarts(`${driver}-${hook}`);
      uids.add(await uidOf(driver));
      await lab.restart();
      await eventually(
        'the hook runs again',
        async () => (await hookStarts(first.metadata.name)).metadata.uid !== first.metadata.uid,
      );
      await finishHook(first.metadata.name);
      t.match(await outcome(driver), /^Deployed/);
    }
    t.same([...uids], [await uidOf(driver)]);
    await lab.remove(driver);
    t.notOk(await rendered(driver), 'a deletion uninstalls');
    t.same(readdirSync(lab.directory), []);
    t.same((await client.list(secrets)).items, [], 'no record or token is left');
  });

await t.test('a failed release is retried in place, as far as its policies allow', async (t) => {
  await deploy('web', { chartContent });
  const uid = await uidOf('web');
  t.match(await deploy('web', { ...invalid, backOffLimit: 0 }), /^InstallFailed.*Not_Valid/);
  await lab.apply('web', {}, { resource: helmchartconfigs });
  await outcome('web', /Not_Valid.*backOffLimit is reached/);
  t.match(await deploy('web', { chartContent, failurePolicy: 'abort' }), /Not_Valid.*failurePolicy is abort/);
  await lab.restart();
  const refusal = await deploy('web', { chartContent, failurePolicy: 'abort', timeout: '4m' });
  t.match(refusal.split('Not retried'), [/Not_Valid/, /failurePolicy is abort/], 'a new leader knows the cause');
  t.match(await deploy('web', { chartContent, failurePolicy: 'reinstall' }), /^Deployed/);
  await lab.restart();
  await deploy('web', { chartContent });
  t.equal(await revisions('web'), 3, 'a new leader upgrades nothing');
  t.equal(await uidOf('web'), uid);
  for (const attempt of [1, 2, 3, 4]) await deploy('never', { ...invalid, set: { attempt } });
  t.equal(await revisions('never'), 3, 'failed installs do not pile up');
  await lab.remove('never');
  t.notOk(await rendered('never'));
});

await t.test('a release has one HelmChart and one place', async (t) => {
  t.match(
    await deploy('web', { chartContent, targetNamespace: 'default' }, 'kube-system'),
    /belongs to the HelmChart default\/web/,
  );
  await lab.remove('web', 'kube-system');
  t.match(await deploy('web', { chartContent, targetNamespace: 'kube-system' }), /cannot move/);
  t.ok(await rendered('web'));
  await deploy('web', { chartContent });
});

await t.test("a user's own release is neither interrupted nor uninstalled, until it is adopted", async (t) => {
  const installing = lab.helm('install', 'mine', archive, '--set=hook=post-install', '--server-side=false');
  await hookStarts('mine-post-install');
  t.match(await deploy('mine', { chartContent }), /another helm has left the release pending-install/);
  await lab.remove('mine');
  await finishHook('mine-post-install');
  await installing;
  t.ok(await rendered('mine'));
  t.match(await deploy('mine', { chartContent, forceConflicts: true }), /^Deployed/);
  await lab.remove('mine');
  t.notOk(await rendered('mine'));
});

await t.test('takeOwnership and forceConflicts', async (t) => {
  await client.create(configmaps, { metadata: key('taken'), data: { version: 'other' } });
  t.match(await deploy('taken', { chartContent }), /invalid ownership.*spec.takeOwnership/);
  t.match(
    await deploy('taken', { chartContent, takeOwnership: true, serverSide: 'true', forceConflicts: true }),
    /^Deployed/,
  );
  await lab.mergePatch(configmaps, key('taken'), { data: { version: 'edited' } });
  t.match(await deploy('taken', { chartContent }), /conflict.*spec.forceConflicts/);
});

const tenant = await lab.namespaceAdmin('tenant');
const createAsTenant = (resource, name, annotations = {}) =>
  tenant.create(resource, {
    apiVersion: 'helm.cattle.io/v1',
    kind: resource.kind,
    metadata: { ...key(name), annotations },
  });

await t.test('all rights in one namespace are not enough', async (t) => {
  for (const resource of [helmcharts, helmchartconfigs]) {
    await t.rejects(createAsTenant(resource, 'new'), /only a cluster-admin/);
    await t.rejects(
      lab.mergePatch(resource, key('web'), { spec: { valuesContent: 'a: b' } }, tenant),
      /only a cluster-admin/,
    );
  }
});

await t.test('only the deletion of the HelmChart itself uninstalls', async (t) => {
  await lab.apply('taken', { chartContent }, { annotations: { 'helmcharts.helm.cattle.io/unmanaged': '' } });
  await lab.remove('taken');
  t.ok(await rendered('taken'), 'unmanaged');

  await client.create(namespaces, { metadata: { name: 'charts' } });
  await deploy('far', { chartContent, targetNamespace: 'default' }, 'charts');
  await client.delete(namespaces, { name: 'charts' });
  await lab.remove('far', 'charts');
  t.ok(await rendered('far'), 'its namespace');

  const deleteCrd = async (resource) => {
    const crd = { name: crdNameOf(resource) };
    const { uid } = (await client.get(customresourcedefinitions, crd)).metadata;
    await client.delete(customresourcedefinitions, crd);
    await eventually(
      'a new CRD',
      async () => (await client.get(customresourcedefinitions, crd)).metadata.uid !== uid && client.list(resource),
    );
  };
  await deleteCrd(helmchartconfigs);
  await outcome('web', /the HelmChartConfig was deleted with its CRD/);
  await deleteCrd(helmcharts);
  t.ok(await rendered('web'), 'its CRD');
  t.match(await deploy('web', { chartContent }), /^Deployed/);
  t.equal(await revisions('web'), 3);
});

const managedBy = (controller) => ({ annotations: { [managedByAnnotation]: controller } });

await t.test("a HelmChart that was saved from k3s is Balsa's, also when it is applied again", async (t) => {
  for (const a of [1, 2]) {
    await lab.apply('saved', { chartContent, set: { a } }, managedBy('helm-controller'));
    t.match(await outcome('saved'), /^Deployed/);
    t.same(await lab.values('saved'), { a });
  }
  await lab.remove('saved');
});

await t.test('another helm-controller is left alone', async (t) => {
  await lab.apply('claimed', { chartContent }, managedBy('other'));
  const claimed = await lab.apply('claimed', { chartContent }, managedBy('helm-controller'));
  await lab.mergePatch(customresourcedefinitions, { name: crdNameOf(helmcharts) }, { metadata: { annotations: null } });
  await lab.restart();
  const unclaimed = await createAsTenant(helmcharts, 'unclaimed');
  await t.rejects(createAsTenant(helmcharts, 'ours', { [managedByAnnotation]: 'balsa' }), /only a cluster-admin/);
  await t.rejects(createAsTenant(helmchartconfigs, 'web'), /only a cluster-admin/);
  t.match(await deploy('web', { chartContent, set: { a: 1 } }), /^Deployed/, 'Balsa keeps its own');
  for (const chart of [claimed, unclaimed]) t.same(await client.get(helmcharts, chart.metadata), chart);
  t.match(lab.controller.statuses(), [{ message: /left to helm-controller/ }, { message: /brought the CRD/ }]);

  const metadata = { ...managedBy('balsa'), finalizers: ['wrangler.cattle.io/on-helm-chart-remove'] };
  await lab.mergePatch(helmcharts, key('claimed'), { metadata });
  await outcome('claimed', /^Deployed/);
  await lab.remove('claimed');
  t.notOk(await rendered('claimed'), 'one from k3s can be deleted once it is handed over');
});
