// What nodes report about replication. It informs users and the leader's choices; the arbiter never reads it.
import { isObject } from '../../../apimachinery/json-value.ts';
import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { DeviceState } from './device-state.ts';
import type { CopyLocation } from './record.ts';

/** Annotation of a Node: "true" if it can hold a copy, or else what it lacks and how to install that. */
export const drbdAnnotation = 'balsa.io/drbd';

export function whyNodeHoldsNoCopy(node: Node): string | undefined {
  const text = node.metadata.annotations?.[drbdAnnotation] ?? 'it has not reported whether it has DRBD';
  return text === 'true' ? undefined : `node ${node.metadata.name}: ${text}`;
}

/** Annotation of a volume, followed by a copy's ID: a `CopyReport` as JSON. Only that copy's node may write it. */
export const copyReportPrefix = 'balsa.io/copy-';

export interface CopyReport {
  readonly device?: DeviceState | undefined;
  readonly decisionsOnDisk?: number | undefined;
  /** For a copy without a device: whether its metadata says that it was only partly synced. */
  readonly isInconsistent?: boolean | undefined;
  /** A read or a write has been open for a minute, although the device is not suspended. */
  readonly isStalled?: true | undefined;
  /** The disk has requests, and has completed none for some time. The leader then requests a failover. */
  readonly isDiskHung?: true | undefined;
  /** The copy was current until its machine restarted. It lacks a write only if its disk had just failed. */
  readonly wasCurrent?: true | undefined;
  /** The disk has failed, and has not been attached since. It cannot note that itself. */
  readonly hasDiskFailed?: true | undefined;
  /** The length of the copy's image file. The primary grows the volume once both files have grown. */
  readonly imageBytes?: number | undefined;
  /** The progress of a resync, from 0 to 100. */
  readonly syncedPercent?: number | undefined;
  /** The last comparison of the two copies that has ended, or has found a difference. */
  readonly verified?: { readonly at: string; readonly differingBytes: number } | undefined;
  /** Why the node's last step failed. */
  readonly problem?: string | undefined;
}

export const maxReportLength = 4096;

const isAmount = (value: unknown): boolean => Number.isFinite(value) && (value as number) >= 0;
const isWord = (value: unknown): boolean => typeof value === 'string' && /^[A-Za-z]{1,20}$/.test(value);
const isTime = (value: unknown): boolean =>
  typeof value === 'string' && /^[\dT:.-]+Z$/.test(value) && !Number.isNaN(Date.parse(value));

const fieldChecks: Readonly<Record<keyof CopyReport, (value: unknown) => boolean>> = {
  device: (device) =>
    isObject(device) &&
    ['role', 'disk', 'connection', 'peerRole', 'peerDisk'].every((field) => isWord(device[field])) &&
    typeof device['isSuspended'] === 'boolean',
  decisionsOnDisk: (count) => Number.isSafeInteger(count) && isAmount(count),
  isInconsistent: (value) => typeof value === 'boolean',
  isStalled: (value) => value === true,
  isDiskHung: (value) => value === true,
  wasCurrent: (value) => value === true,
  hasDiskFailed: (value) => value === true,
  imageBytes: isAmount,
  syncedPercent: (percent) => isAmount(percent) && (percent as number) <= 100,
  verified: (verified) => isObject(verified) && isTime(verified['at']) && isAmount(verified['differingBytes']),
  problem: (text) => typeof text === 'string',
};

/** Whether the API accepts a report. Unknown fields pass, because the node may run a later release. */
export function isValidReport(text: string): boolean {
  if (text.length > maxReportLength) return false;
  try {
    const report: unknown = JSON.parse(text);
    if (!isObject(report)) return false;
    return Object.entries(fieldChecks).every(([field, check]) => report[field] === undefined || check(report[field]));
  } catch {
    return false;
  }
}

/** An absent or damaged report counts as empty. */
export function reportOf({ metadata }: PersistentVolume, { id }: CopyLocation): CopyReport {
  try {
    return { ...JSON.parse(metadata.annotations?.[copyReportPrefix + id] ?? '{}') };
  } catch {
    return {};
  }
}
