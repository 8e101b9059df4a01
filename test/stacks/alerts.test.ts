// Each alert of the monitoring guide fires under its fault, and none on a healthy cluster.
import { setTimeout as delay } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { eventuallyWithin } from '../../daemon/lib/testing/eventually.ts';
import { requireRoot } from '../harness/test-node.ts';
import { type Cluster, startMonitoredCluster } from '../rigs/alerts/cluster.ts';
import { faults } from '../rigs/alerts/faults.ts';
import type { Labels } from '../rigs/alerts/prometheus.ts';

requireRoot();
const timeout = 2_400_000;
t.setTimeout(timeout);
const root = t;

let cluster: Cluster;
let prometheus: Cluster['prometheus'];

const until = eventuallyWithin(420_000, 5000);
const alertsOf = async (alert: string) => (await prometheus.rules()).find(({ name }) => name === alert)!.alerts;
const everFired = (alert = '.+') => prometheus.series(`ALERTS{alertstate="firing",alertname=~"${alert}"}[1h]`);
const includes = (labels: Labels, part: Labels) => Object.entries(part).every(([key, value]) => labels[key] === value);

async function expectAlert(t: Test, alert: string): Promise<void> {
  const { after, cause } = faults[alert];
  for (const other of Array.isArray(after) ? after : []) await until(other, async () => (await alertsOf(other))[0]);
  const began = Date.now();
  for (const wanted of await cause(cluster, root)) {
    const { annotations } = await until(`${alert} fires with ${JSON.stringify(wanted)}`, async () =>
      (await alertsOf(alert)).find(({ state, labels }) => state === 'firing' && includes(labels, wanted)),
    );
    const namesAll = Object.values(wanted).every((value) => annotations['summary'].includes(value));
    t.ok(namesAll, `${alert}, after ${Math.round((Date.now() - began) / 1000)} s: ${annotations['summary']}`);
  }
}

await t.test('none fires during joins, restarts, backups and renewals', { timeout }, async (t) => {
  cluster = await startMonitoredCluster(root);
  prometheus = cluster.prometheus;
  const rules = await prometheus.rules();
  for (const node of [cluster.second, cluster.agent]) {
    await node.stop();
    await node.start(180_000);
  }
  await delay((Math.max(...rules.map(({ duration }) => duration)) + 30) * 1000);
  for (const query of [
    'count(balsa_volume_backup_last_success_timestamp_seconds > 0) == 2',
    'changes(balsa_acme_certificate_expiration_timestamp_seconds[1h]) > 0',
    'count(balsa_pod_network_path_up) == 2',
  ])
    t.equal((await prometheus.series(query)).length, 1, query);
  await prometheus.targetsUp(5);
  t.strictSame(await everFired(), []);
  t.strictSame(cluster.receiver.texts(), []);
  t.comment('pending for a while:', JSON.stringify(await prometheus.series('ALERTS[1h]')));
});

await t.test('each fires under its fault', { timeout }, async (t) => {
  const rules = await prometheus.rules();
  t.strictSame(rules.map(({ name }) => name).sort(), Object.keys(faults).sort(), 'each alert has a fault');
  const expectAlerts = (areLast: boolean) =>
    Promise.all(
      Object.keys(faults)
        .filter((alert) => (faults[alert].after === 'all') === areLast)
        .map((alert) => expectAlert(t, alert).catch((error) => t.fail(`${alert}: ${error.message}`))),
    );
  await expectAlerts(false);
  t.strictSame(await everFired('BalsaNoQuorum'), [], 'the other faults do not look like a lost quorum');
  await expectAlerts(true);
  t.equal((await prometheus.series('etcd_server_has_leader == 0')).length, 1, 'the last server is still scraped');
  for (const { __name__, alertstate, ...labels } of await everFired()) t.comment('fired:', ...Object.values(labels));
});
