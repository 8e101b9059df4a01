// What is known of one copy of a replicated volume, from the record, its node's report and its Node.

import { findCondition, isNodeReady } from '../../../apimachinery/conditions.ts';
import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { isOnlyDaemonSilent, isSilent } from '../../../node-loss/rules/node-loss.ts';
import type { Copy, CopyState } from './record.ts';
import { type CopyReport, copyReportPrefix, isValidReport, reportOf } from './report.ts';

/** Returns null if the cluster has no such Node, and undefined if that is not known. */
export type NodeLookup = (name: string) => Node | null | undefined;

export function lookupIn(nodes: readonly Node[] | undefined): NodeLookup {
  const byName = new Map(nodes?.map((node) => [node.metadata.name, node]));
  return (name) => nodes && (byName.get(name) ?? null);
}

/** Each text follows "node <name>". */
const obstacles = {
  Removed: 'is not in the cluster',
  Lost: 'is down',
  /** For less than the grace period of a Node, as during a reboot. */
  Silent: 'does not answer',
  DaemonSilent: 'answers, but its balsad does not',
  DiskFailed: 'cannot use its copy',
} as const;

export interface ObservedCopy extends Copy {
  /** Why nothing can be done with the copy now. */
  readonly obstacle: keyof typeof obstacles | undefined;
  /** Undefined if the Node is not known. */
  readonly isNodeReady: boolean | undefined;
  readonly report: CopyReport;
}

function obstacleOf(copy: Copy, report: CopyReport, node: Node | null | undefined): ObservedCopy['obstacle'] {
  if (node === null) return 'Removed';
  if (node !== undefined && isSilent(node)) {
    if (isOnlyDaemonSilent(node)) return 'DaemonSilent';
    return findCondition(node.status?.conditions, 'Ready')?.status === 'Unknown' ? 'Lost' : 'Silent';
  }

  const isCreated = copy.state !== 'Seed' && copy.state !== 'New';
  const isUnreadable = isCreated && report.device === undefined && report.problem !== undefined;
  return isUnreadable || report.isDiskHung || report.device?.disk === 'Diskless' ? 'DiskFailed' : undefined;
}

export function observeCopy(volume: PersistentVolume, copy: Copy, nodeNamed: NodeLookup): ObservedCopy {
  const isValid = isValidReport(volume.metadata.annotations?.[copyReportPrefix + copy.id] ?? '');
  const report = isValid ? reportOf(volume, copy) : {};
  const node = nodeNamed(copy.node);
  const isReady = node === undefined ? undefined : node !== null && isNodeReady(node);
  return { ...copy, report, obstacle: obstacleOf(copy, report, node), isNodeReady: isReady };
}

export const isCurrent = ({ state }: Copy): boolean => state === 'Current' || state === 'Seed';

export const obstacleText = ({ node, obstacle }: ObservedCopy): string =>
  obstacle === undefined ? '' : `node ${node} ${obstacles[obstacle]}`;

const stateWords: Readonly<Record<CopyState, string>> = {
  Seed: 'being prepared',
  New: 'being created',
  Outdated: 'outdated',
  Syncing: 'catching up',
  Current: 'up to date',
  Unconfirmed: 'not known to be up to date',
  Disputed: "at odds with the cluster's record",
};

export interface CopyHealth {
  readonly node: string;
  readonly role: 'Primary' | 'Standby' | 'Former';
  readonly state: CopyState | 'Kept' | 'Deleting';
  /** The state in plain words, on one line. */
  readonly message: string;
  readonly syncedPercent?: number;
}

const maxProblemLength = 250;

export function describeCopy(copy: ObservedCopy, peer: ObservedCopy | undefined, isPrimary: boolean): CopyHealth {
  const { node, state, report, obstacle } = copy;
  const isResyncing = state === 'Syncing' && obstacle === undefined && peer?.obstacle === undefined;
  const percent = isResyncing ? (report.syncedPercent ?? peer?.report.syncedPercent) : undefined;
  const syncedPercent = percent && Math.floor(percent);

  const parts = [stateWords[state] + (syncedPercent === undefined ? '' : `, ${syncedPercent}%`)];
  if (obstacle !== undefined) parts.push(`the node ${obstacles[obstacle]}`);
  // The quotes keep a node's words apart from Balsa's advice, and on one line.
  if (report.problem) parts.push(`it reports ${JSON.stringify(report.problem.slice(0, maxProblemLength))}`);

  const role = isPrimary ? 'Primary' : 'Standby';
  return { node, role, state, message: parts.join('; '), ...(syncedPercent !== undefined && { syncedPercent }) };
}
