// Measures a replicated volume, and prints the figures beside their goals. Measure on an idle machine. The two nodes are
// user-mode Linux with one CPU each, where starting a pod takes several times as long as on hardware.
//
// failover: a client outside sends PostgreSQL ten transfers a second. The figure is the time from a power cut to the
// commit of the first transfer that was sent after it.
// pgbench: four databases on one node take turns with transactions, and then with a bulk load. Plain DRBD is set up by
// drbdadm with its defaults and protocol C, on the same kind of loop device and XFS.
// memory: idle volumes of 10 MiB without pods. "processes" is all anonymous memory, and "kernel" what is neither free,
// reclaimable nor a process's.
import { componentsCondition } from '../../../../daemon/apimachinery/balsa/component-report.ts';
import { findCondition } from '../../../../daemon/apimachinery/conditions.ts';
import { nodes } from '../../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import { withCleanUp } from '../../../bench/common/clean-up.ts';
import { choose, finish, optionsOf } from '../../program.ts';
import { enterSiteHost, ReplicationSite } from '../site.ts';
import { measureFailover } from './failover.ts';
import { measureMemory } from './memory.ts';
import { measureThroughput } from './throughput.ts';

const { dist, out, rounds, words } = optionsOf('replication-bench');
const parts = { memory: measureMemory, pgbench: measureThroughput, failover: measureFailover };
const chosen = choose(words, Object.keys(parts) as (keyof typeof parts)[]);
await enterSiteHost(import.meta.url);

/** A node is Ready also while a component fails, and the restarts of that component would distort the figures. */
async function requireHealthyComponents({ client }: ReplicationSite): Promise<true> {
  for (const { metadata, status } of (await client.list(nodes)).items) {
    const condition = findCondition(status?.conditions, componentsCondition);
    if (condition?.status !== 'False')
      throw new Error(`the figures do not count: on node ${metadata.name}, ${condition?.message ?? 'no report'}`);
  }
  return true;
}

await withCleanUp(async (scope) => {
  const site = new ReplicationSite(scope, { dist, logs: out, machines: 2, hasThreeServers: false, timeoutMs: 600_000 });
  await site.start();
  await site.addClass('replicated');
  for (const part of chosen) {
    await parts[part](site, rounds, scope);
    await eventually('no component fails', () => requireHealthyComponents(site), 60_000, 1000);
  }
});
finish(true);
