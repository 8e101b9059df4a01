// A user of the target namespace can write the release's records and a chart's values. helm, a cluster-admin, must not obey them.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import t from 'tap';
import { unlessNotFound } from '../../../daemon/apimachinery/api-error.ts';
import { helmcharts, untrustedLabel } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import * as r from '../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { demoChart, helmDirectory } from './charts.ts';
import { key, startHelmLab } from './lab.ts';

t.setTimeout(300_000);
const lab = await startHelmLab(t);
const { client, clock } = lab;
const chartContent = demoChart().toString('base64');
const archive = join(helmDirectory, 'demo.tgz');
writeFileSync(archive, chartContent, 'base64');

const apiGroup = 'rbac.authorization.k8s.io';
const ann = await lab.namespaceAdmin('ann');
const helmAsAnn = (...args: string[]) => lab.helm('--kube-as-user=ann', ...args);

const elsewhere = 'kube-system';
await client.create(r.configmaps, { metadata: key('marker', elsewhere) });
const untouched = async () =>
  Boolean(await lab.rendered('marker', elsewhere)) && !(await lab.rendered('made', elsewhere));
const configMap = (name) => `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}, namespace: ${elsewhere}}\n`;
const recordKey = (name, revision) => key(`sh.helm.release.v1.${name}.v${revision}`);
const storage = { secret: [r.secrets, 'base64'], configmap: [r.configmaps, 'utf8'] } as const;

/** As ann, stores a copy of revision 1 as `revision`, with an object and a hook in another namespace. */
async function forge(name, driver = 'secret', revision = 1) {
  const [resource, encoding] = storage[driver];
  const { metadata, data, type } = await ann.get(resource, recordKey(name, 1));
  const record = JSON.parse(String(gunzipSync(Buffer.from(String(Buffer.from(data.release, encoding)), 'base64'))));
  record.version = revision;
  record.manifest += `---\n${configMap('marker')}`;
  record.hooks = [{ name: 'made', kind: 'ConfigMap', path: 'x', manifest: configMap('made'), events: ['pre-delete'] }];
  const forged = {
    metadata: { ...recordKey(name, revision), labels: { ...metadata.labels, version: String(revision) } },
    data: { release: Buffer.from(gzipSync(JSON.stringify(record)).toString('base64')).toString(encoding) },
    type,
  };
  await (revision === 1 ? ann.update(resource, forged) : ann.create(resource, forged));
}

/** Lets time pass until `done` has. */
function ticking<T>(done: Promise<T>): Promise<T> {
  const timer = setInterval(() => clock.advance(1000), 50);
  return done.finally(() => clearInterval(timer));
}
const settle = (name, pattern) => ticking(lab.outcome(name, pattern));
const gone = (name) =>
  ticking(eventually(`${name} is gone`, async () => !(await unlessNotFound(client.get(helmcharts, key(name))))));

/** Does what the command at the end of a refusal does. */
function approve(message, as = client) {
  const [, resourceVersion, name, label] = /label --resource-version=(\d+) secret (\S+) (\S+)-$/.exec(message);
  return lab.mergePatch(r.secrets, key(name), { metadata: { resourceVersion, labels: { [label]: null } } }, as);
}

for (const [driver, revision] of [
  ['secret', 1],
  ['configmap', 2],
] as const)
  await t.test(`a forged ${driver} of revision ${revision} is neither upgraded nor uninstalled`, async (t) => {
    await lab.deploy(driver, { chartContent, driver });
    await forge(driver, driver, revision);
    await settle(driver, /^ReleaseChanged/);
    t.match(
      await lab.deploy(driver, { chartContent, driver, values: { a: 1 } }),
      /^UntrustedInput: .*no cluster-admin/,
    );
    await client.delete(helmcharts, key(driver));
    await settle(driver, /^UntrustedInput/);
    await client.deleteCollection(storage[driver][0], { namespace: 'default', labelSelector: `name=${driver}` });
    await gone(driver);
    t.ok(await untouched());
  });

await t.test('helm does not find a record that is forged after the check', async (t) => {
  await lab.deploy('swapped', { chartContent });
  lab.beforeRun = ([command]) => command === 'uninstall' && forge('swapped');
  t.teardown(() => {
    lab.beforeRun = undefined;
  });
  await client.delete(helmcharts, key('swapped'));
  t.match(await lab.outcome('swapped', /^UninstallFailed/), /release: not found/);
  t.ok(await untouched());
});

await t.test("the user's own helm works, and a cluster-admin can approve what it has written", async (t) => {
  await helmAsAnn('install', 'shared', archive);
  const adoption = await lab.deploy('shared', { chartContent, values: { by: 'balsa' } });
  t.match(adoption, /^UntrustedInput: the Secret default\/sh\.helm\.release\.v1\.shared\.v1,/);
  t.equal((await approve(adoption, ann)).metadata.labels[untrustedLabel], 'true', 'she cannot approve it herself');
  await approve(adoption);
  await settle('shared', /^Deployed/);

  await helmAsAnn('upgrade', 'shared', archive, '--set=by=ann');
  t.equal(JSON.parse(await helmAsAnn('history', 'shared', '--output=json')).length, 3);
  await settle('shared', /^ReleaseChanged: .*revision 3/);
  const refusal = await lab.deploy('shared', { chartContent, values: { by: 'admin' } });
  await helmAsAnn('upgrade', 'shared', archive, '--set=by=ann');
  await t.rejects(approve(refusal), { reason: 'Conflict' }, 'an approval is for the version that was reviewed');
  await approve(await settle('shared', /^UntrustedInput: .*shared\.v4,/));
  await settle('shared', /^Deployed/);
  t.same(await lab.values('shared'), { by: 'admin' });
});

await t.test('deleting the latest record starts no upgrade from an older one', async (t) => {
  for (const a of [1, 2]) await lab.deploy('cut', { chartContent, values: { a } });
  await ann.delete(r.secrets, recordKey('cut', 2));
  t.match(await settle('cut', /^ReleaseChanged/), /lost the records after revision 1/);
});

await t.test("the user's values wait for an approval, and an operator's do not", async (t) => {
  await lab.secret('values', { all: 'by: admin' });
  await lab.deploy('fed', { chartContent, valuesSecrets: [{ name: 'values', keys: ['all'] }] });
  const write = (as, by) => lab.mergePatch(r.secrets, key('values'), { stringData: { all: `by: ${by}` } }, as);
  await write(ann, 'ann');
  const refusal = await settle('fed', /^UntrustedInput: .*valuesSecrets\[0\]/);
  t.same(await lab.values('fed'), { by: 'admin' });
  await approve(refusal);
  await settle('fed', /^Deployed/);
  t.same(await lab.values('fed'), { by: 'ann' });

  await client.create(r.clusterrolebindings, {
    metadata: { name: 'operator' },
    roleRef: { apiGroup, kind: 'ClusterRole', name: 'operator' },
    subjects: [{ apiGroup, kind: 'User', name: 'operator' }],
  });
  const rules = [{ apiGroups: [''], resources: ['secrets'], verbs: ['create', 'patch'] }];
  await client.create(r.clusterroles, { metadata: { name: 'operator' }, rules });
  const operator = lab.cluster.api.clientFor({ name: 'operator', groups: ['system:authenticated'] });
  t.equal(
    (await eventually('the role', () => write(operator, 'operator'))).metadata.labels?.[untrustedLabel],
    undefined,
  );
});

await t.test('the user cannot have a HelmChart uninstalled', async (t) => {
  await t.rejects(ann.delete(helmcharts, key('fed')), /only a cluster-admin/);
  const ownerReferences = [{ apiVersion: 'v1', kind: 'ConfigMap', name: 'gone', uid: 'gone' }];
  await t.rejects(
    lab.mergePatch(helmcharts, key('fed'), { metadata: { ownerReferences } }, ann),
    /only a cluster-admin/,
  );
});
