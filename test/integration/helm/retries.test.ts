// How often a helm that fails runs the chart's hooks.
import t from 'tap';
import { unlessNotFound } from '../../../daemon/apimachinery/api-error.ts';
import { helmcharts } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import { configmaps, pods, validatingwebhookconfigurations } from '../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { demoChart } from './charts.ts';
import { key, startHelmLab } from './lab.ts';

t.setTimeout(300_000);
const lab = await startHelmLab(t);
const { client, deploy, outcome } = lab;
const migration = `
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-migration-{{ .Release.Revision }}
  labels: {migration: {{ .Release.Name }}}
  annotations: {helm.sh/hook: pre-upgrade}`;
const chartContent = demoChart('1.0.0', { 'templates/migration.yaml': migration }).toString('base64');

const migrations = async (name: string) =>
  (await client.list(configmaps, { labelSelector: `migration=${name}` })).items.length;

async function follow(name: string, message: string) {
  const [, annotation, value] = / (\S+)=(\S+)$/.exec(message);
  await lab.mergePatch(helmcharts, key(name), { metadata: { annotations: { [annotation]: value } } });
}

/** Lets time pass until the condition holds. */
const inTime = (what: string, holds: () => Promise<unknown>) =>
  eventually(
    what,
    () => {
      lab.clock.advance(20_000);
      return holds();
    },
    60_000,
    50,
  );

/** Returns what a new leader reports of the chart. */
async function restartAndLookAt(name: string) {
  await lab.restart();
  await client.patch(helmcharts, key(name), { status: { conditions: null } }, { type: 'merge', subresource: 'status' });
  await inTime('the status', async () => (await client.get(helmcharts, key(name))).status?.conditions);
  return outcome(name);
}

async function endHook(name: string, phase: string, earlier?: string) {
  const uid = await eventually(name, async () => {
    const { metadata } = await client.get(pods, key(name));
    return metadata.uid !== earlier && metadata.uid;
  });
  await client.patch(pods, key(name), { status: { phase } }, { type: 'merge', subresource: 'status' });
  return uid;
}

await t.test('an upgrade that meets a conflict after its hook stops at once, under any leader', async (t) => {
  await deploy('shop', { chartContent });
  await lab.mergePatch(configmaps, key('shop'), { data: { version: 'edited' } });
  const message = await deploy('shop', { chartContent, values: { a: 1 } });
  t.match(message, /^InstallFailed: .*conflict.*forceConflicts.*Not retried: each attempt runs the chart's hooks/);
  t.equal(await restartAndLookAt('shop'), message);
  t.equal(await migrations('shop'), 1);

  await lab.mergePatch(configmaps, key('shop'), { data: { version: '1.0.0' } });
  await follow('shop', message);
  await outcome('shop', /^Deployed/);
  t.equal(await migrations('shop'), 2);
});

await t.test('so does one whose hook fails, and a change of the spec tries again', async (t) => {
  const spec = { chartContent, values: { hook: 'pre-upgrade' } };
  await lab.apply('shop', spec);
  const first = await endHook('shop-pre-upgrade', 'Failed');
  t.match(await outcome('shop'), /Not retried/);
  await lab.apply('shop', { ...spec, timeout: '4m' });
  await endHook('shop-pre-upgrade', 'Succeeded', first);
  await outcome('shop', /^Deployed/);
});

await t.test('a fault that may pass gets three retries after a hook, and any number before one', async (t) => {
  await deploy('guarded', { chartContent });
  const webhook = {
    name: 'down.example.com',
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
    clientConfig: { service: { namespace: 'default', name: 'missing' } },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['UPDATE'], resources: ['configmaps'] }],
  };
  await client.create(validatingwebhookconfigurations, { metadata: { name: 'down' }, webhooks: [webhook] });
  await eventually('the webhook', () =>
    client.update(configmaps, { metadata: key('guarded') }, { dryRun: true }).then(() => false, Boolean),
  );

  t.match(await deploy('guarded', { chartContent, values: { a: 1 } }), /failed calling webhook(?!.*Not retried)/);
  await inTime('the last retry', async () =>
    JSON.stringify(await client.get(helmcharts, key('guarded'))).includes('Not retried'),
  );
  t.equal(await migrations('guarded'), 4);

  await deploy('guarded', { chartContent: demoChart().toString('base64'), values: { a: 2 } });
  await inTime('a fifth attempt', async () => (await lab.revisions('guarded')) >= 10);
  await client.delete(validatingwebhookconfigurations, { name: 'down' });
  await inTime('the upgrade', async () => (await lab.values('guarded')).a === 2);
  await outcome('guarded', /^Deployed/);
});

await t.test("an install's failed hook is retried, and an uninstall's is not", async (t) => {
  await lab.apply('early', { chartContent, values: { hook: 'pre-install' } });
  const first = await endHook('early-pre-install', 'Failed');
  t.notMatch(await outcome('early'), /Not retried/);
  await inTime('the retry', async () => (await client.get(pods, key('early-pre-install'))).metadata.uid !== first);
  await endHook('early-pre-install', 'Succeeded');
  await outcome('early', /^Deployed/);

  await deploy('late', { chartContent, values: { hook: 'pre-delete' } });
  await client.delete(helmcharts, key('late'));
  const hook = await endHook('late-pre-delete', 'Failed');
  const message = await outcome('late', /^UninstallFailed/);
  t.match(message, /Not retried.*helm uninstall --no-hooks/);
  t.equal(await restartAndLookAt('late'), message);
  await follow('late', message);
  await endHook('late-pre-delete', 'Succeeded', hook);
  await eventually('the uninstall', async () => !(await unlessNotFound(client.get(helmcharts, key('late')))));
});
