import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command, Option } from 'commander';
import { ListOption } from '../../daemon/config/repeated-flags.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { stepTimeoutMs } from '../../daemon/upgrade/node-upgrader.ts';
import { NodesService } from '../../proto/generated/balsa/control/v1/nodes.ts';
import { UpgradesService } from '../../proto/generated/balsa/control/v1/upgrades.ts';
import { apiOf } from '../client/api-client.ts';
import { type ConnectionFlags, connect, withServer, withService } from '../client/connection.ts';
import { obstaclesToRestart } from '../cluster/node-obstacles.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { warnOfLosses } from '../losses/report.ts';
import { type OutputFlags, outputOption, tell } from '../output/output.ts';
import { readArchives, type VerifyFlags } from '../upgrade/archive-file.ts';
import { nodesInOrder } from '../upgrade/plan.ts';
import { checkRollback } from '../upgrade/rollback-check.ts';
import { upgradeCluster } from '../upgrade/rolling-upgrade.ts';
import { save } from './snapshot.ts';

interface UpgradeFlags extends OutputFlags, VerifyFlags {
  readonly checkRollback?: boolean;
  readonly retry: boolean;
  readonly skip?: readonly string[];
  readonly snapshot: boolean;
  readonly snapshotDir: string;
  readonly timeout: string;
}

const repeatable = (flag: string, help: string): Option =>
  new ListOption(flag, help).argParser((value, earlier: string[] = []) => [...earlier, ...value.split(',')]);

async function reportRollback(program: Command, flags: OutputFlags): Promise<void> {
  const findings = await withServer(program, (client) => checkRollback(apiOf(client)));
  for (const finding of findings) {
    const { object, fields } = finding;
    tell(flags, `${object}: ${fields.join(', ') || 'stays stored, but has no effect in 0.6.0'}`, finding);
  }
  if (findings.some(({ fields }) => fields.length > 0))
    throw new Error('0.6.0 would drop or ignore these fields: remove them, or their objects, before you go back');
  if (findings.length === 0) tell(flags, 'no object has a field that 0.6.0 would drop', { object: '', fields: [] });
}

async function upgrade(program: Command, files: readonly string[], flags: UpgradeFlags): Promise<void> {
  if ((files.length === 0) !== (flags.checkRollback === true))
    throw new UsageError('name an archive, or give --check-rollback without one');
  if (flags.checkRollback) return reportRollback(program, flags);

  const timeoutSeconds = flagSeconds('--timeout', flags.timeout);
  if (timeoutSeconds < 30 || timeoutSeconds > 86_400) throw new UsageError('--timeout: between 30s and 24h');
  const archives = await readArchives(files, flags);
  const cluster = await withServer(program, (client) => client.status({}));
  if (cluster.apiError !== '' || cluster.members.length === 0)
    throw new Error(
      `the cluster is not healthy: ${cluster.apiError || 'its store does not answer'}; see balsactl status`,
    );
  const report = (node: string, event: string, message: string): void =>
    tell(flags, node === '' ? message : `${node}: ${message}`, { node, event, message });
  using client = connect(program.opts<ConnectionFlags>(), UpgradesService);
  await upgradeCluster({
    archives,
    nodes: nodesInOrder(cluster, flags.skip ?? []),
    mayRetry: flags.retry,
    timeoutSeconds,
    report,
    sleep,
    elapsedMs: () => performance.now(),
    // Later than the server's own deadline, whose error says more.
    send: (step) => client.step(step, { timeoutMs: stepTimeoutMs(step) + 2000 }),
    obstaclesToRestart: (server) =>
      withService(program, NodesService, (nodes) => obstaclesToRestart(nodes, server, (text) => warnOfLosses([text]))),
    async takeSnapshot() {
      if (!flags.snapshot) return;
      if (cluster.store?.isExternal)
        throw new Error('the store is an external etcd: take a snapshot with etcdctl, then add --no-snapshot');
      const file = resolve(
        flags.snapshotDir,
        `before-upgrade-${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}.snapshot`,
      );
      await withServer(program, (control) => save(control, file, false)).catch((error: unknown) => {
        throw new Error(
          `cannot save a snapshot in --snapshot-dir ${resolve(flags.snapshotDir)}: ${errorMessage(error)}`,
        );
      });
      report('', 'snapshot', `saved ${file}: it holds the cluster's keys`);
    },
  });
}

/** `balsactl upgrade <archive>...` */
export function addUpgrade(program: Command): void {
  program
    .command('upgrade')
    .description('upgrade the nodes that were installed from an archive, one at a time; run it again to resume')
    .argument('[archive...]', 'the new release, one file for each architecture')
    .addOption(
      repeatable('--sha256 <sum>', 'expected sum; repeat it for each archive (default: from <archive>.sha256)'),
    )
    .option('--public-key <file>', 'upgrade only if <archive>.sig is a signature by this key (PEM)')
    .addOption(repeatable('--skip <node>', 'leave this node as it is; may be repeated'))
    .option('--no-retry', 'fail at once if a node has tried this archive, and returned to its old release')
    .option('--snapshot-dir <directory>', 'where to save before-upgrade-<time>.snapshot', '.')
    .option('--no-snapshot', 'take no snapshot')
    .option('--timeout <duration>', 'how long a node has to become healthy before it returns to its old release', '3m')
    .option('--check-rollback', 'upgrade nothing, and name the objects that going back to 0.6.0 would damage')
    .addOption(outputOption())
    .action((files: string[], flags: UpgradeFlags) => upgrade(program, files, flags));
}
