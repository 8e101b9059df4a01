// The monitoring guide's set-up works in a real Prometheus. test/stacks/alerts.test.ts causes the faults.
import t from 'tap';
import { faults } from '../../alerts/faults.ts';
import { startPrometheus } from '../../alerts/prometheus.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';

requireRoot();
const timeout = 600_000;
t.setTimeout(timeout);

await t.test('the rules load, and their metrics are scraped', { timeout }, async (t) => {
  const node = createTestNode(t);
  await node.start(180_000);
  const prometheus = await startPrometheus(t, node, node.namespace);
  await prometheus.targetsUp(2);

  const rules = await prometheus.rules();
  t.strictSame(
    rules.map(({ name }) => name).sort(),
    Object.keys(faults).sort(),
    'each alert has a fault in test/alerts/faults.ts',
  );

  for (const query of [
    'etcd_server_has_leader',
    'etcd_disk_wal_fsync_duration_seconds_bucket',
    'nodejs_eventloop_lag_p99_seconds{job="apiserver"}',
    'balsa_stored_bytes / balsa_stored_bytes_limit',
    'balsa_unreadable_objects',
    'balsa_component_healthy{job="kubelet"}',
  ])
    await t.resolves(
      eventually(query, async () => (await prometheus.series(query))[0], 180_000),
      `${query} is scraped`,
    );
});
