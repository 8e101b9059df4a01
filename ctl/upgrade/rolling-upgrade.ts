import { errorMessage } from '../../daemon/lib/errors.ts';
import type { Archive } from './archive-file.ts';
import {
  describeNode,
  followTrial,
  isSwitching,
  pollIntervalMs,
  sendArchive,
  startTrial,
  type UpgradeContext,
  whyReturned,
} from './node-steps.ts';
import { type ClusterNode, type DescribedNode, isStaged, type Plan, planUpgrade } from './plan.ts';

export interface RollingUpgrade extends UpgradeContext {
  readonly archives: readonly Archive[];
  /** The nodes, in the order of their upgrades. */
  readonly nodes: readonly ClusterNode[];
  /** Whether a node may try an archive from which it has returned before. */
  readonly mayRetry: boolean;
  readonly takeSnapshot: () => Promise<void>;
  /** Returns a sentence for each obstacle to a restart of the server's balsad. */
  readonly obstaclesToRestart: (server: string) => Promise<readonly string[]>;
}

/** Outlasts a change of leader, or the restart that an interrupted run has begun. */
const healthTimeoutMs = 30_000;

const unhealthyAdvice =
  'remove a server that is lost for good with balsactl node remove. To insist, as when the repair needs the new release, see "Upgrade node by node" in the upgrade guide';

const listed = (lines: readonly string[]): string => lines.map((line) => `\n  ${line}`).join('');

/** A skipped server still counts for the quorum. */
function problemsOf(node: DescribedNode): string[] {
  if (node.role === 'agent' && (node.isSkipped || node.refusal !== '')) return [];
  const problems = isSwitching(node) ? ['another upgrade is in progress'] : node.problems;
  return problems.map((problem) => `${node.name}: ${problem}`);
}

/**
 * Describes the nodes once they are healthy, and `next` may restart. First finishes a trial that an interrupted run has
 * left. Pods and their volumes outlive a restart, so nothing needs an agent's balsad.
 */
async function whenHealthy(
  upgrade: RollingUpgrade,
  nodes: readonly ClusterNode[],
  next?: ClusterNode,
): Promise<DescribedNode[]> {
  const deadline = upgrade.elapsedMs() + healthTimeoutMs;
  for (let polls = 0; ; polls++) {
    const described = await Promise.all(
      nodes.map(async (node) => ({ ...node, ...(await describeNode(upgrade, node.name)) })),
    );
    const switching = described.find((node) => isSwitching(node) && !node.isSkipped);
    const archive = upgrade.archives.find(({ sha256 }) => sha256 === switching?.attempt?.sha256);
    if (switching !== undefined && archive !== undefined) {
      upgrade.report(switching.name, 'resuming', 'resuming its upgrade');
      await followTrial(upgrade, switching.name, archive);
      return whenHealthy(upgrade, nodes, next);
    }
    const problems = described.flatMap(problemsOf);
    const isHealthy = problems.length === 0;
    if (isHealthy && next?.role === 'server') problems.push(...(await upgrade.obstaclesToRestart(next.name)));
    if (problems.length === 0) return described;
    if (upgrade.elapsedMs() >= deadline)
      throw new Error(
        `the cluster is not healthy; repair these nodes, or leave an agent out with --skip:${listed(problems)}\nhint: ${unhealthyAdvice}`,
      );
    if (polls === 0) upgrade.report('', 'waiting', `${isHealthy ? 'waiting:' : 'waiting for'} ${problems[0]}`);
    await upgrade.sleep(pollIntervalMs);
  }
}

/** A Job repeats a failed command for ever, and each trial of a bad release would take a server down again. */
function refuseRetry(upgrades: Plan['upgrades']): void {
  for (const { node, archive } of upgrades) {
    if (node.attempt?.phase !== 'returned' || node.attempt.sha256 !== archive.sha256) continue;
    const advice = 'fix the cause, and then upgrade without --no-retry';
    throw new Error(
      `${node.name} has tried this archive before, and returned to ${node.version}, because ${whyReturned(node.attempt)}\nhint: ${advice}`,
    );
  }
}

/** Upgrades one node at a time, and stops at the first failure. All progress is on the nodes, so another run resumes. */
export async function upgradeCluster(upgrade: RollingUpgrade): Promise<void> {
  const { nodes, archives, report } = upgrade;
  const { upgrades, skipped, obstacles } = planUpgrade(await whenHealthy(upgrade, nodes), archives);
  for (const { name, refusal } of skipped) report(name, 'skipped', `skipped: ${refusal || 'it is named by --skip'}`);
  if (obstacles.length > 0) throw new Error(`the upgrade cannot start:${listed(obstacles)}`);
  if (!upgrade.mayRetry) refuseRetry(upgrades);
  if (upgrades.length > 0) await upgrade.takeSnapshot();
  for (const [index, { node, archive }] of upgrades.entries()) {
    report(node.name, 'starting', `${node.role}, from ${node.version} (${index + 1} of ${upgrades.length})`);
    try {
      if (!isStaged(node, archive)) await sendArchive(upgrade, node.name, archive);
      // The previous node may have failed since it was confirmed.
      const watched = [node.name, upgrades[index - 1]?.node.name];
      await whenHealthy(
        upgrade,
        nodes.filter(({ name, role }) => role === 'server' || watched.includes(name)),
        node,
      );
      await startTrial(upgrade, node.name, archive);
      await followTrial(upgrade, node.name, archive);
    } catch (error) {
      const again = upgrade.mayRetry ? 'again' : 'again without --no-retry';
      const advice = `the upgrade has stopped after ${index} of ${upgrades.length} nodes; run the command ${again} to resume`;
      throw new Error(`${errorMessage(error)}\nhint: ${advice}`);
    }
  }
  if (upgrades.length > 0) await whenHealthy(upgrade, nodes);
  const summary = `${nodes.length - skipped.length} of ${nodes.length} nodes run this release, ${archives[0]?.version}`;
  report(
    '',
    'done',
    skipped.length === 0 ? summary : `${summary}; skipped: ${skipped.map(({ name }) => name).join(', ')}`,
  );
}
