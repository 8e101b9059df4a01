import t from 'tap';
import { apiComponents } from '../api/server/components.ts';
import { componentsAnnotation } from '../apimachinery/balsa/component-report.ts';
import { nodeProblems } from '../health/rules/node-conditions.ts';
import { kubeletComponents } from '../kubelet/components/table.ts';
import { ComponentReporter } from '../kubelet/node/component-reporter.ts';
import { nodeConditions } from '../kubelet/node/node-status.ts';
import { ComponentManager } from '../lib/components/manager.ts';
import { createLogger } from '../lib/logger.ts';
import { nodeMetrics } from '../lib/metrics/metrics.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { until } from '../lib/testing/eventually.ts';
import { componentReport, measureComponents } from './component-health.ts';
import { nodeComponents } from './components.ts';

const logger = createLogger('test', 'silent');

/** How the failure of a row shows that has neither `health` nor `children`. An uncaught error always does. */
const seenThrough = {
  'nothing runs after its start': `network-guard pod-guard runtime-change kubelet-link disabled-parts secrets-encryption quorum online
    applied-settings settings-served plugin-clients cluster-defaults network-encryption leader leader-requests disabled-objects
    control-access checkpoint-off access addresses agent-online disabled-network network-record haproxy-off node
    restart-heartbeat restart-heartbeat-off health backup-cache`,
  'its loops, informers or retries': `server-list certificate-changes migrations leader-leases scheduler informers server-labels
    volume-operations node-loss leader-suspicions controllers foreign-mirror-pods unserved-ingresses load-balancer dns-config dns-metrics
    dns-service node-load-balancer agent-server-list api-relay reachability announcer ingress gateway`,
  'another row': 'settings plugin-controllers',
  "the store's status": 'store leader-election',
  'a server or a node that does not answer':
    'early-control shared-port old-agents control membership-check agent-membership-check fallback-address',
  'nothing: no pod depends on it': 'kubelet-marker node-metrics',
};

t.test('every row says how its failure shows', async (t) => {
  const unchecked = Object.entries(nodeComponents).filter(
    ([, row]) => !row.health && !row.advisoryHealth && !row.children && !row.warning,
  );
  t.strictSame(
    unchecked.map(([name]) => name).sort(),
    Object.values(seenThrough)
      .flatMap((names) => names.split(/\s+/))
      .sort(),
  );
});

/** Runs `table` with rows that each keep a loop. Returns the status once the loops have failed for a minute. */
async function statusOfFailing(t, table) {
  const now = performance.now.bind(performance);
  let skippedMs = 0;
  performance.now = () => now() + skippedMs;
  const start = (_, context) => {
    const sync = () => Promise.reject(new Error('refused'));
    const loop = new SyncLoop({ sync, failure: 'cannot work', minInterval: 1, maxInterval: 5, logger: context.logger });
    loop.request();
    return loop;
  };
  const rows = Object.fromEntries(Object.keys(table).map((name) => [name, { start }]));
  const manager = new ComponentManager(rows, { env: {}, logger });
  try {
    await manager.start();
    await until(() => Object.keys(rows).every((name) => manager.get(name).problem), 1);
    t.notOk(
      manager.status().some(({ state }) => state !== 'running'),
      'a first failure may pass',
    );
    skippedMs = 60_000;
    await until(() => manager.status().every(({ state }) => state === 'unhealthy'), 1);
    return manager.status();
  } finally {
    delete performance.now;
    await manager.stop();
  }
}

t.test('a row or a part that keeps failing reaches the Node and the metric', async (t) => {
  const failing = await statusOfFailing(t, nodeComponents);
  for (const [row, table] of Object.entries({ api: apiComponents, kubelet: kubeletComponents }))
    for (const part of await statusOfFailing(t, table)) failing.push({ ...part, name: `${row}/${part.name}` });
  const unseen = [];
  for (const component of failing) {
    const [row] = component.name.split('/');
    const components = componentReport([component]);
    const conditions = nodeConditions({ pressures: {}, components }, [], new Date());
    const annotations = { [componentsAnnotation]: JSON.stringify(components) };
    const [problem] = nodeProblems({ metadata: { annotations }, status: { conditions } });
    measureComponents(() => [component]);
    const metric = await nodeMetrics.getSingleMetricAsString('balsa_component_healthy');
    const isSeen = conditions[0].status === 'True' && problem?.isFault && problem.message.includes(row);
    if (!isSeen || !metric.endsWith(`{component="${row}"} 0`)) unseen.push(component.name);
  }
  t.strictSame(unseen, []);
});

const row = (name, state, message = '') => ({ name, state, restarts: 0, message });

t.test("a Node does not have a server's messages, or the names of other namespaces' objects", async (t) => {
  const all = [row('helm', 'running'), row('helm/shop/db', 'unhealthy', 'secret'), row('dns', 'unhealthy', 'taken')];
  t.strictSame(componentReport(all), {
    total: 1,
    components: [row('helm', 'unhealthy', 'see balsactl status'), row('dns', 'unhealthy', 'taken')],
  });
});

t.test('a Node says only what lasts', async (t) => {
  /** The state that is reported at each check, 3 s apart, as its first letter. */
  const reportedFor = (observed: string, inherited?: string) => {
    const states = { r: 'running', s: 'starting', u: 'unhealthy' };
    const reportOf = (letter) => ({ total: 1, components: letter === 'r' ? [] : [row('dns', states[letter])] });
    const reporter = new ComponentReporter();
    let reported = inherited && reportOf(inherited);
    const letters = [...observed].map((letter, index) => {
      reported = reporter.next(reportOf(letter), reported, index * 3000);
      return reported.components[0]?.state[0] ?? 'r';
    });
    return letters.join('');
  };
  t.equal(reportedFor('sssrrurr'), 'rrrrrrrr', 'a start, and a failure that passes');
  t.equal(reportedFor('rrrruuururr'), 'rrrrruuuuur');
  t.equal(reportedFor('ssssssssssss'), 'rrrrrrrrrrss', 'a start that is stuck');
  t.equal(reportedFor('ssrruu', 'u'), 'uuuuuu', 'a fault outlasts a restart');
  t.equal(reportedFor('srrrrrr', 'u'), 'uuuuurr', 'unless the restart has mended it');
});
