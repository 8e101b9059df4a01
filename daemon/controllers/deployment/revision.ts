import { successorAnnotation } from '../../apimachinery/balsa/successors.ts';
import type { Deployment, ReplicaSet } from '../../apimachinery/types/apps-v1.ts';

export const revisionAnnotation = 'deployment.kubernetes.io/revision';
export const revisionHistoryAnnotation = 'deployment.kubernetes.io/revision-history';
export const desiredReplicasAnnotation = 'deployment.kubernetes.io/desired-replicas';
export const maxReplicasAnnotation = 'deployment.kubernetes.io/max-replicas';

/** Longest revision history kept in the annotation, in characters. */
const maxHistoryLength = 2000;

/** Annotations of a Deployment that are its own business, not its replica sets'. */
const notCopied: ReadonlySet<string> = new Set([
  'kubectl.kubernetes.io/last-applied-configuration',
  revisionAnnotation,
  revisionHistoryAnnotation,
  desiredReplicasAnnotation,
  maxReplicasAnnotation,
  successorAnnotation,
  'deprecated.deployment.rollback.to',
]);

type Annotations = Readonly<Record<string, string>>;

const greatest = 2n ** 63n - 1n;

/** Revisions have 64 bits: more than a number holds. Undefined: this is none. */
function parseRevision(text: string): bigint | undefined {
  if (!/^[+-]?\d+$/.test(text)) return undefined;
  const revision = BigInt(text.replace('+', ''));
  return revision <= greatest && revision >= -greatest - 1n ? revision : undefined;
}

/** 0 when there is none. */
export const revisionOf = ({ metadata }: Deployment | ReplicaSet): bigint =>
  parseRevision(metadata.annotations?.[revisionAnnotation] ?? '') ?? 0n;

export function maxRevision(sets: readonly ReplicaSet[]): bigint {
  let most = 0n;
  for (const revision of sets.map(revisionOf)) if (revision > most) most = revision;
  return most;
}

/** The size the Deployment had in mind when it last sized this set; undefined when it never did. */
export function desiredReplicasAnnotationOf(set: ReplicaSet): number | undefined {
  return integerAnnotation(set, desiredReplicasAnnotation);
}

export function maxReplicasAnnotationOf(set: ReplicaSet): number | undefined {
  return integerAnnotation(set, maxReplicasAnnotation);
}

function integerAnnotation(set: ReplicaSet, name: string): number | undefined {
  const text = set.metadata.annotations?.[name];
  return text !== undefined && /^\d+$/.test(text) ? Number(text) : undefined;
}

export function withReplicasAnnotations(annotations: Annotations, desired: number, max: number): Annotations {
  return { ...annotations, [desiredReplicasAnnotation]: String(desired), [maxReplicasAnnotation]: String(max) };
}

/** Annotations of the current replica set: the Deployment's own, and its place in the history. */
export function newSetAnnotations(deployment: Deployment, annotations: Annotations, revision: bigint): Annotations {
  const copied = Object.entries(deployment.metadata.annotations ?? {}).filter(([name]) => !notCopied.has(name));
  const result: Record<string, string> = { ...annotations, ...Object.fromEntries(copied) };
  const oldText = annotations[revisionAnnotation];
  const old = parseRevision(oldText || '0');
  // A revision that is not a number is somebody else's: leave it alone.
  if (old === undefined || old >= revision) return result;
  result[revisionAnnotation] = String(revision);
  if (oldText !== undefined && oldText !== '') {
    result[revisionHistoryAnnotation] = appendHistory(annotations[revisionHistoryAnnotation] ?? '', oldText);
  }
  return result;
}

/** Comma-separated; the oldest entries go when it grows too long. */
function appendHistory(history: string, revision: string): string {
  const revisions = history === '' ? [revision] : [...history.split(','), revision];
  while (revisions.length > 1 && revisions.join(',').length > maxHistoryLength) revisions.shift();
  return revisions.join(',');
}

export function sameAnnotations(a: Annotations | undefined, b: Annotations | undefined): boolean {
  const entries = Object.entries(a ?? {});
  return entries.length === Object.keys(b ?? {}).length && entries.every(([name, value]) => b?.[name] === value);
}
