// Helm acts only on what the user meant: half-made changes, upgrades that would delete claims, and the user's own helm.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import {
  adoptRevisionAnnotation,
  helmchartconfigs,
  helmcharts,
} from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import * as r from '../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { object } from '../../harness/manifests.ts';
import { demoChart } from './charts.ts';
import { key, startHelmLab } from './lab.ts';

t.setTimeout(300_000);
const settleMs = 2000;
const lab = await startHelmLab(t, settleMs);
const { client, clock, outcome, revisions } = lab;

const objects = '{{- range .Values.objects }}\n---\n{{ toYaml . }}\n{{- end }}';
const chartContent = demoChart('1.0.0', { 'templates/objects.yaml': objects }).toString('base64');
const claimSpec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } };
const claim = (name, metadata = {}) => object('v1', 'PersistentVolumeClaim', name, { spec: claimSpec }, metadata);
const isLive = async (name, namespace = 'default') =>
  (await client.list(r.persistentvolumeclaims, { namespace })).items.some(
    ({ metadata }) => metadata.name === name && !metadata.deletionTimestamp,
  );

/** Lets time pass until the chart's status matches. */
async function settle(name, pattern = undefined, namespace = 'default') {
  const ticking = setInterval(() => clock.advance(settleMs), 50);
  return outcome(name, pattern, namespace).finally(() => clearInterval(ticking));
}
async function deploy(name, values, pattern = undefined, namespace = 'default') {
  await lab.apply(name, { chartContent, values, targetNamespace: 'default' }, { namespace });
  return settle(name, pattern, namespace);
}
/** Does what the command at the end of a message does. */
function follow(message) {
  const [, namespace, name, annotation, value] =
    /kubectl -n (\S+) annotate --overwrite helmchart (\S+) (\S+)=(\S+)$/.exec(message);
  const patch = { metadata: { annotations: { [annotation]: value } } };
  return lab.mergePatch(helmcharts, key(name, namespace), patch);
}

await t.test('a value that moves into the HelmChartConfig upgrades nothing', async (t) => {
  await deploy('moved', { color: 'red' });
  await lab.apply('moved', { chartContent });
  await outcome('moved', /^Installing/);
  await lab.apply('moved', { values: { color: 'red' } }, { resource: helmchartconfigs });
  await outcome('moved', /^Deployed/);
  t.equal(await revisions('moved'), 1);
});

await t.test('values that go with the namespace upgrade nothing', async (t) => {
  const namespace = 'addons';
  await client.create(r.namespaces, { metadata: { name: namespace } });
  await lab.apply('far', { values: { color: 'red' } }, { resource: helmchartconfigs, namespace });
  await deploy('far', {}, undefined, namespace);
  await client.delete(r.namespaces, { name: namespace });
  await client.delete(helmchartconfigs, key('far', namespace));
  // Time enough for another chart to be installed and upgraded.
  for (const color of ['red', 'blue']) await deploy('other', { color });
  t.same(await lab.values('far'), { color: 'red' });
  t.equal(await revisions('far'), 1);
});

await t.test('an upgrade that would delete a claim stops, until the user names that very claim', async (t) => {
  await deploy('db', { objects: [claim('db')] });
  const message = await deploy('db', { color: 'red' });
  t.match(message, /^UpgradeBlocked: .* PersistentVolumeClaim default\/db\. /);
  t.ok(await isLive('db'));
  t.equal(await revisions('db'), 1, 'nothing of the upgrade is done');
  t.match(
    lab.controller.statuses().find(({ name }) => name === 'default/db'),
    { state: 'unhealthy', message: /would delete/ },
  );
  await follow(message);
  await settle('db', /^Deployed/);
  t.notOk(await isLive('db'));

  await lab.mergePatch(r.persistentvolumeclaims, key('db'), { metadata: { finalizers: null } });
  await deploy('db', { objects: [claim('db')] });
  t.match(await deploy('db', {}), /^UpgradeBlocked/, 'the order does not cover a later claim of that name');
  const keep = { metadata: { annotations: { 'helm.sh/resource-policy': 'keep' } } };
  await lab.mergePatch(r.persistentvolumeclaims, key('db'), keep);
  await settle('db', /^Deployed/);
  t.ok(await isLive('db'), "helm's own keep is no removal");
});

await t.test('so does one that would delete a claim through another object', async (t) => {
  const set = (name, replicas, policy) => ({
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name },
    spec: {
      replicas,
      persistentVolumeClaimRetentionPolicy: policy,
      selector: { matchLabels: { name } },
      template: { metadata: { labels: { name } }, spec: { containers: [{ name: 'db', image: 'db' }] } },
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claimSpec }],
    },
  });
  const inner = { chartContent, values: { objects: [claim('of-inner')] } };
  const hook = claim('of-hook', { annotations: { 'helm.sh/hook': 'pre-install,pre-upgrade' } });
  const before = [
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'rendered' } },
    { apiVersion: 'v1', kind: 'List', metadata: {}, items: [claim('in-list')] },
    { apiVersion: 'helm.cattle.io/v1', kind: 'HelmChart', metadata: { name: 'inner' }, spec: inner },
    { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'operator' } },
    set('retained', 1, {}),
    set('scaled', 2, { whenScaled: 'Delete' }),
    hook,
  ];
  t.match(await deploy('outer', { objects: before }), /^Deployed/);
  await settle('inner');
  const ownedBy = ({ apiVersion, kind, metadata: { name, uid } }) => ({
    ownerReferences: [{ apiVersion, kind, name, uid }],
  });
  const { metadata, ...ofOperator } = set('of-operator', 1, { whenDeleted: 'Delete' });
  const operator = await client.get(r.configmaps, key('operator'));
  const owner = await client.create(r.statefulsets, {
    ...ofOperator,
    metadata: { ...key(metadata.name), ...ownedBy(operator) },
  });
  for (const [name, more] of [
    ['inside', { namespace: 'rendered' }],
    ['data-of-operator-0', ownedBy(owner)],
    ['data-retained-0'],
    ['data-scaled-0'],
    ['data-scaled-1'],
    ['in-list', { namespace: 'kube-system' }],
  ])
    await client.create(r.persistentvolumeclaims, claim(name, { namespace: 'default', ...more }));
  const message = await deploy('outer', { objects: [set('scaled', 1, { whenScaled: 'Delete' }), hook] });
  t.same(/PersistentVolumeClaim (.*)\. Correct/.exec(message)?.[1].split(', '), [
    'default/data-of-operator-0',
    'default/data-scaled-1',
    'default/in-list',
    'default/of-hook',
    'default/of-inner',
    'rendered/inside',
  ]);
  await deploy('outer', { objects: before }, /^Deployed/);
});

await t.test(
  'the API refuses a deletion that the dry run has not foreseen, until the user names the claim',
  async (t) => {
    await deploy('late', { objects: [{ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'top' } }] });
    let owner = await client.get(r.configmaps, key('top'));
    const below = (name) => {
      const { name: ownerName, uid } = owner.metadata;
      return { ...key(name), ownerReferences: [{ apiVersion: 'v1', kind: 'ConfigMap', name: ownerName, uid }] };
    };
    for (const name of ['middle', 'bottom']) owner = await client.create(r.configmaps, { metadata: below(name) });
    const { metadata } = await client.create(r.persistentvolumeclaims, claim('deep', below('deep')));
    await eventually(
      'the claim is older than any run',
      () => Date.now() >= Date.parse(metadata.creationTimestamp) + 1000,
    );
    const message = await deploy('late', {});
    t.match(message, /would delete the PersistentVolumeClaim default\/deep\. /);
    t.ok(await lab.rendered('top'));
    const [, annotation, uids] = /annotate the HelmChart with (\S+)=([\w,-]+)/.exec(message);
    await lab.mergePatch(helmcharts, key('late'), { metadata: { annotations: { [annotation]: uids } } });
    await settle('late', /^Deployed/);
    t.notOk(await lab.rendered('top'));
  },
);

await t.test('a rollback is reported, and lasts until the user orders otherwise', async (t) => {
  for (const build of ['good', 'broken']) await deploy('app', { build });
  await lab.helm('rollback', 'app', '1');
  const message = await settle('app', /^ReleaseChanged: .*revision 3/);
  await eventually('a row in the status', () => lab.controller.statuses().some(({ name }) => name === 'default/app'));
  await lab.restart();
  await lab.apply('app', { chartContent, values: { build: 'broken' }, timeout: '4m' });
  t.match(await settle('app'), /^ReleaseChanged/);
  t.same(await lab.values('app'), { build: 'good' });
  await follow(message);
  await settle('app', /^Deployed/);
  t.same(await lab.values('app'), { build: 'broken' });

  await lab.apply('app', { chartContent, values: { invalid: true }, backOffLimit: 0 });
  await settle('app', /backOffLimit is reached/);
  await lab.helm('rollback', 'app', '1');
  await lab.restart();
  await settle('app', /^ReleaseChanged/);
  t.match(await deploy('app', { build: 'mended' }), /^Deployed/, 'new values end a rollback');
});

for (const flags of [[], ['--keep-history']])
  await t.test(`so is helm uninstall ${flags}`, async (t) => {
    await lab.helm('uninstall', 'app', ...flags);
    const message = await settle('app', /^ReleaseMissing/);
    await lab.restart();
    await lab.apply('app', { chartContent, values: { build: 'mended' }, timeout: `${flags.length + 1}m` });
    t.match(await settle('app'), /^ReleaseMissing/);
    t.notOk(await lab.rendered('app'));
    await follow(message);
    await settle('app', /^Deployed/);
    t.ok(await lab.rendered('app'));
  });

await t.test('an imported HelmChart adopts its release as it is, until its values change', async (t) => {
  const archive = join(lab.cluster.directory, 'imported.tgz');
  writeFileSync(archive, chartContent, 'base64');
  await lab.helm('install', 'imported', archive, '--set=color=red');
  const annotations = { [adoptRevisionAnnotation]: '1/1' };
  await lab.apply('imported', { chartContent, values: { color: 'red' } }, { annotations });
  t.match(await settle('imported'), /^Deployed/);
  t.equal(await revisions('imported'), 1);
  await lab.apply('imported', { chartContent, values: { color: 'blue' } }, { annotations });
  t.match(await settle('imported'), /^Deployed/);
  t.match(await lab.values('imported'), { color: 'blue' });
});
