import t from 'tap';
import { LabelMatcher } from '../apimachinery/label-selector.ts';
import { poddisruptionbudgets, pods, replicasets, services } from '../apimachinery/types/resources.ts';
import { metrics } from '../lib/metrics/metrics.ts';
import { podTemplate, TestCluster } from './testing/test-cluster.ts';

const apps = 60;
// The shared label sorts first.
const labelsOf = (name) => ({ all: 'shared', app: name });
const service = (labels) => ({ selector: labels, clusterIP: 'None', ipFamilies: ['IPv4'], ports: [{ port: 80 }] });
const budget = (labels) => ({ selector: { matchLabels: labels }, minAvailable: 1 });
const replicaSet = (labels) => ({ replicas: 1, selector: { matchLabels: labels }, template: podTemplate(labels) });

/** `settle` alone may return while a queue works through keys that write nothing. */
async function drained(cluster) {
  const depths = async () => (await metrics.getSingleMetric('workqueue_depth').get()).values;
  do await cluster.settle();
  while ((await depths()).some(({ value }) => value > 0));
  await cluster.settle();
}

async function started(t, controllers, ...kinds) {
  const cluster = new TestCluster({ controllers });
  t.teardown(() => cluster.stop());
  for (let i = 0; i < apps; i++) {
    const metadata = { name: `app-${i}`, namespace: 'default' };
    const labels = labelsOf(metadata.name);
    for (const [resource, specOf] of kinds) cluster.client.seed(resource, { metadata, spec: specOf(labels) });
    cluster.client.seed(pods, { metadata: { ...metadata, labels }, spec: { containers: [] } });
  }
  await cluster.start();
  await drained(cluster);
  await cluster.advance(1);
  await drained(cluster);
  return cluster;
}

function countMatches(t) {
  const calls = t.capture(LabelMatcher.prototype, 'matches', LabelMatcher.prototype.matches);
  return () => calls().length;
}

for (const [controller, resource, specOf] of [
  ['endpointslice-controller', services, service],
  ['endpoints-controller', services, service],
  ['disruption-controller', poddisruptionbudgets, budget],
  ['replicaset-controller', replicasets, replicaSet],
]) {
  t.test(`${controller} does not match every selector against every pod`, async (t) => {
    const matches = countMatches(t);
    await started(t, [controller], [resource, specOf]);
    const count = matches();
    t.ok(count >= apps && count < 15 * apps, `${count} matches for ${apps} apps`);
  });
}

t.test('scaling a workload reconciles only the budgets of its pods', async (t) => {
  const controllers = ['disruption-controller', 'replicaset-controller'];
  const share = (labels) => ({ selector: { matchLabels: labels }, maxUnavailable: 1 });
  const cluster = await started(t, controllers, [replicasets, replicaSet], [poddisruptionbudgets, share]);
  // No pod comes, so only the change of scale can tell the budget.
  cluster.refuse('create', 'pods', new Error('refused'));
  const matches = countMatches(t);
  await cluster.edit(replicasets, 'default/app-7', { replicas: 3 });
  await drained(cluster);
  t.equal((await cluster.get(poddisruptionbudgets, 'default/app-7')).status.expectedPods, 3);
  t.ok(matches() < apps / 2);
});
