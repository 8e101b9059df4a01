// The consistency that a claim requests for its backups, and which claims are backed up as a group, at the same point in time.
import { claimsOf, isActive } from '../../../apimachinery/claim-users.ts';
import type { PersistentVolumeClaim, Pod } from '../../../apimachinery/types/core-v1.ts';

/** The annotation with which a claim chooses the consistency of its backups. */
export const consistencyAnnotation = 'balsa.io/backup-consistency';

/** `Instant`: its pods are frozen briefly. `Stopped`: they are stopped for the whole backup. `Live`: a copy of changing files will do. */
const choices = ['Instant', 'Stopped', 'Live'] as const;

const askedBy = ({ metadata }: PersistentVolumeClaim): string =>
  metadata.annotations?.[consistencyAnnotation] ?? 'Instant';

/** Undefined for a value that is none of the choices. */
export const consistencyOf = (claim: PersistentVolumeClaim): (typeof choices)[number] | undefined =>
  choices.find((choice) => choice.toLowerCase() === askedBy(claim).toLowerCase());

export const badConsistencyNote = `the annotation ${consistencyAnnotation} is ignored: it must be one of ${choices.join(', ')}`;

/** A backup that freezes its pods for longer than this says so. */
export const longFreezeMs = 2000;

/**
 * Returns the group that is backed up at the same point in time as `claim`: the claim itself, each of `others` that
 * shares a pod with it, each that shares a pod with one of those, and so on. A claim with the consistency `Live` joins
 * no group. `pods` are the pods of the claim's namespace.
 */
export function claimsAtOneMoment(
  claim: PersistentVolumeClaim,
  others: readonly PersistentVolumeClaim[],
  pods: readonly Pod[],
): PersistentVolumeClaim[] {
  if (consistencyOf(claim) === 'Live') return [claim];
  const candidates = new Map(
    [...others, claim].filter((each) => consistencyOf(each) !== 'Live').map((each) => [each.metadata.name, each]),
  );
  const usedTogether = pods
    .filter(isActive)
    .map((pod) => claimsOf(pod).flatMap((name) => candidates.get(name) ?? []))
    .filter((claims) => claims.length > 1);
  const group = new Set([claim]);
  for (const member of group)
    for (const claims of usedTogether) if (claims.includes(member)) for (const other of claims) group.add(other);
  return [...group];
}
