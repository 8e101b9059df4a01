// The local-path volumes that are missing, wait for a person, or lack the protection of their second copy.
import type { Node, PersistentVolume } from '../../apimachinery/types/core-v1.ts';
import { nodes, persistentvolumes } from '../../apimachinery/types/resources.ts';
import {
  generationOf,
  isMissing,
  localPathOf,
  type Orphan,
  orphansOf,
} from '../../volumes/directories/rules/volume.ts';
import { awaitedDirectoryOf, operationOf } from '../../volumes/operations/rules/operation.ts';
import { type ObservedCopy, observeCopy } from '../../volumes/replication/rules/copy-health.ts';
import { type ReplicationHealth, replicationHealth, verdictText } from '../../volumes/replication/rules/health.ts';
import { replicationOf } from '../../volumes/replication/rules/record.ts';
import { isFault } from '../finding.ts';
import { askWhy, type Problem, runStatus } from '../problem.ts';
import type { ObjectFacts, ObjectRule } from '../rule.ts';
import { rated } from './levels.ts';

/** Returns the status of a directory that no PersistentVolume points to. */
export function statusOfOrphan({ node, path, generation }: Orphan, volume: PersistentVolume | undefined): string {
  const local = volume && localPathOf(volume);
  if (volume === undefined || local === undefined) return 'Orphaned';
  if (generation === undefined || local.node === node) return local.path === path ? 'Split' : 'Orphaned';
  const isIncoming = operationOf(volume)?.target.node === node;
  return isIncoming ? 'Incoming' : generation < generationOf(volume) ? 'Superseded' : 'Diverged';
}

export const divergedCause = (node: string): string =>
  `node ${node} has a copy that may be newer, from a move or restore that the cluster does not remember`;
export const divergedAdvice = (volume: string, node: string): string =>
  `Use it: balsactl volume accept ${volume} --node ${node}. Or delete it: balsactl volume remove ${volume} --node ${node}`;

export function importAdviceFor(volume: PersistentVolume): string | undefined {
  const from = awaitedDirectoryOf(operationOf(volume));
  return (
    from &&
    `it waits for the files in ${from.path} on the old node ${from.node}. Run there as root: balsactl migrate volumes. Or start it empty: balsactl volume accept ${volume.metadata.name}`
  );
}

export function volumeProblem(
  { metadata: { name = '' }, spec: { claimRef } }: PersistentVolume,
  kind: string,
  cause: string,
): Problem {
  const { name: claim, namespace } = claimRef ?? {};
  const object =
    claim && namespace ? { kind: 'PersistentVolumeClaim', name: claim, namespace } : { kind: 'PersistentVolume', name };
  const summary = `The volume ${object.namespace ? `of ${namespace}/${claim}` : name} needs attention`;
  return { id: `volume/${name}`, kind, object, level: 'down', summary, cause, next: askWhy(object), namespace };
}

/** A cordon explains neither a disk that fails, nor the loss of another node. */
function plannedWorkOn(volume: PersistentVolume, health: ReplicationHealth, facts: ObjectFacts): Problem['planned'] {
  const nodeNamed = (name: string): Node | undefined => facts.get(nodes, undefined, name);
  const isCordoned = ({ node }: Pick<ObservedCopy, 'node'>): boolean => nodeNamed(node)?.spec?.unschedulable === true;
  const isFaulty = (copy: ObservedCopy): boolean =>
    copy.obstacle === 'DiskFailed' ||
    copy.report.isStalled === true ||
    (copy.obstacle !== undefined && !isCordoned(copy));
  const copies = (replicationOf(volume)?.copies ?? []).map((copy) => observeCopy(volume, copy, nodeNamed));
  if (health.needsDecision || copies.length < 2 || !copies.some(isCordoned) || copies.some(isFaulty)) return undefined;

  if (health.state === 'Paused') return 'switch';
  if (health.state !== 'Degraded') return undefined;
  const standby = health.copies.find(({ role }) => role === 'Standby');
  return standby !== undefined && isCordoned(standby) ? 'reboot' : 'switch';
}

/** A lost node's message stands only for a volume that goes on without a user. */
export const volumeRule: ObjectRule<PersistentVolume> = {
  name: 'volumes',
  judges: persistentvolumes,
  reads: [nodes],
  prepare: (facts) => (volume) => {
    const health = replicationHealth(volume, (name) => facts.get(nodes, undefined, name) ?? null);
    if (health && isFault(rated(`VolumeReplication/${health.state}`))) {
      const { state, next: advice, needsDecision } = health;
      const problem = volumeProblem(volume, `Volume${state}`, `it ${verdictText(health)}`);
      const mayFollowLostNode = state !== 'Waiting' && !needsDecision;
      const planned = plannedWorkOn(volume, health, facts);
      return [{ ...problem, next: advice ? { advice } : runStatus, needsDecision, mayFollowLostNode, planned }];
    }

    const operation = operationOf(volume);
    const advice = importAdviceFor(volume);
    if (advice)
      return [{ ...volumeProblem(volume, 'VolumeAwaitsImport', 'its files are not imported yet'), next: { advice } }];
    if (operation?.isRecovery) {
      const cause = `it is being restored on node ${operation.target.node}`;
      return [{ ...volumeProblem(volume, 'VolumeRecovering', cause), mayFollowLostNode: true }];
    }
    return isMissing(volume)
      ? [volumeProblem(volume, 'VolumeMissing', `node ${localPathOf(volume)?.node} does not find its data`)]
      : [];
  },
};

export const divergedCopyRule: ObjectRule<Node> = {
  name: 'diverged-copies',
  judges: nodes,
  reads: [persistentvolumes],
  prepare: (facts) => (node) =>
    orphansOf(node).flatMap((copy) => {
      const volume = facts.get(persistentvolumes, undefined, copy.volume);
      if (volume === undefined || statusOfOrphan(copy, volume) !== 'Diverged') return [];
      const problem = volumeProblem(volume, 'VolumeDiverged', divergedCause(copy.node));
      return { ...problem, next: { advice: divergedAdvice(copy.volume, copy.node) }, node: copy.node };
    }),
};
