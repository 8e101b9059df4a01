// With these conditions, a kubelet reports the troubles of a pod that may well be Ready. Each exists only while it holds.
//
// They are conditions of the pod, because a node can write them only for its own pods, a namespace's users cannot write
// them at all, and `balsactl why` can read them with no more than those users' rights.
import { findCondition } from '../conditions.ts';
import type { Pod, PodCondition, Volume } from '../types/core-v1.ts';

export const keepsCrashingType = (container: string): string => `${container}.balsa.io/KeepsCrashing`;
export const lowOnSpaceType = (volume: string): string => `${volume}.balsa.io/LowOnSpace`;

export const isKeepsCrashing = ({ type }: Pick<PodCondition, 'type'>): boolean => type.endsWith(keepsCrashingType(''));
export const isLowOnSpace = ({ type }: Pick<PodCondition, 'type'>): boolean => type.endsWith(lowOnSpaceType(''));
export const isHealthCondition = (condition: Pick<PodCondition, 'type'>): boolean =>
  isKeepsCrashing(condition) || isLowOnSpace(condition);

/** A container keeps crashing if this many of its runs were ready and then failed, within `crashWindowMs`. */
export const crashCount = 3;
export const crashWindowMs = 3_600_000;

/** The reasons of `KeepsCrashing`: how the last run has ended. */
export type CrashReason = 'OOMKilled' | 'KilledByProbe' | 'Error';

/** The reasons of `LowOnSpace`, the worst first, each with its message. */
export const spaceShortages = {
  Full: 'is full',
  OutOfInodes: 'has no inodes left for new files',
  AlmostFull: 'is almost full',
  AlmostOutOfInodes: 'has few inodes left for new files',
} as const;

export type SpaceShortage = keyof typeof spaceShortages;

export const refusesWrites = (shortage: SpaceShortage): boolean => shortage === 'Full' || shortage === 'OutOfInodes';

export interface ClaimShortage {
  readonly claim: string;
  readonly shortage: SpaceShortage;
  readonly since: number | undefined;
}

export const claimNameOf = (
  { metadata }: Pod,
  { name, persistentVolumeClaim, ephemeral }: Volume,
): string | undefined => (ephemeral ? `${metadata.name}-${name}` : persistentVolumeClaim?.claimName);

/** The pod's claims that are low on space. Their names come from the spec, which a node cannot write. */
export function claimShortagesOf(pod: Pod): ClaimShortage[] {
  if (pod.status?.conditions?.some(isLowOnSpace) !== true) return [];
  return (pod.spec.volumes ?? []).flatMap((volume) => {
    const claim = claimNameOf(pod, volume);
    const {
      status,
      reason = '',
      lastTransitionTime,
    } = findCondition(pod.status?.conditions, lowOnSpaceType(volume.name)) ?? {};
    if (claim === undefined || status !== 'True' || !Object.hasOwn(spaceShortages, reason)) return [];
    return [{ claim, shortage: reason as SpaceShortage, since: Date.parse(lastTransitionTime ?? '') || undefined }];
  });
}
