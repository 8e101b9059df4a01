// The monitoring guide's set-up works in a real Prometheus. test/stacks/alerts.test.ts causes the faults.
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import t from 'tap';
import { fetched } from '../../harness/fetched-programs.ts';
import { demoPod } from '../../harness/manifests.ts';
import { createTestNode, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';
import { faults } from '../../rigs/alerts/faults.ts';
import { startPrometheus } from '../../rigs/alerts/prometheus.ts';

requireRoot();
const timeout = 600_000;
t.setTimeout(timeout);

const promtool = join(fetched.promtool(), 'usr/bin/promtool');
const lintExitCode = 3;

/** Names of Kubernetes, etcd and prom-client whose suffix does not fit their type. Dashboards depend on them. */
const upstreamNames = `
  apiserver_admission_webhook_fail_open_count apiserver_admission_webhook_rejection_count authentication_attempts
  kubelet_certificate_manager_client_expiration_renew_errors kubelet_server_expiration_renew_errors
  kubelet_evictions kubeproxy_sync_proxy_rules_no_local_endpoints_total
  etcd_debugging_mvcc_keys_total etcd_debugging_mvcc_slow_watcher_total etcd_debugging_mvcc_watcher_total
  etcd_server_leader_changes_seen_total etcd_server_proposals_applied_total etcd_server_proposals_committed_total
  nodejs_active_handles_total nodejs_active_requests_total nodejs_active_resources_total`
  .trim()
  .split(/\s+/);

/** Returns the text of each metrics page by its address. */
async function metricsPages(node: TestNode): Promise<Map<string, string>> {
  const name = await node.kubectl(['get', 'nodes', '-o', 'jsonpath={.items[0].metadata.name}']);
  const ofKubelet = ['', '/cadvisor', '/probes', '/resource', '/slis'].map(
    (page) => `/api/v1/nodes/${name}/proxy/metrics${page}`,
  );
  const pages = new Map<string, string>();
  for (const path of ['/metrics', '/metrics/slis', ...ofKubelet])
    pages.set(path, await node.kubectl(['get', '--raw', path]));
  const pki = join(node.dataDir, 'pki/etcd');
  const client = join(pki, 'healthcheck-client');
  const tls = ['--cacert', join(pki, 'ca.crt'), '--cert', `${client}.crt`, '--key', `${client}.key`];
  for (const url of ['http://127.0.0.1:10249/metrics', 'https://localhost:2379/metrics'])
    pages.set(url, await node.namespace.exec(['curl', '-sSf', '--noproxy', '*', ...tls, url]));
  return pages;
}

await t.test('the rules load, their metrics are scraped, and promtool accepts every page', { timeout }, async (t) => {
  const node = createTestNode(t);
  await node.start(180_000);
  const prometheus = await startPrometheus(t, node, node.namespace);
  // This pod gives the pages of containers and probes their samples.
  const pod = demoPod('probed', { container: { readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 } } });
  await eventually('the pod is created', () => node.apply(pod));
  await prometheus.targetsUp(2);

  const rules = await prometheus.rules();
  t.strictSame(
    rules.map(({ name }) => name).sort(),
    Object.keys(faults).sort(),
    'each alert has a fault in test/rigs/alerts/faults.ts',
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

  await eventually('the pod is ready', () => node.kubectl(['wait', '--for=condition=Ready', 'pod/probed']), 180_000);
  for (const [page, input] of await metricsPages(node)) {
    const { status, stderr } = spawnSync(promtool, ['check', 'metrics'], { input, encoding: 'utf8' });
    t.ok(/^\w/m.test(input), `${page} has samples`);
    t.ok(status === 0 || status === lintExitCode, `${page} is parsed`, { stderr });
    const findings = stderr.split('\n').filter((line) => line !== '' && !upstreamNames.includes(line.split(' ')[0]));
    t.strictSame(findings, [], `${page} has no lint findings`);
  }
});
