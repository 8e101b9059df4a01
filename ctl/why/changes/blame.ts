/** Links causes to changes, by the strongest evidence that there is. */
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { FieldChange } from '../../history/field-changes.ts';
import { asRestored } from '../../undo/index.ts';
import { type CauseId, isFault, isSymptom, keyOfName, nameOf, type TracedCause } from '../explanation.ts';
import { quotes } from '../settings/log-errors.ts';
import { identityOf, type Suppose, type Supposed } from '../what-if.ts';
import { type Change, nameAt, type Timeline } from './recorded-changes.ts';
import { accountsBoundBy, failingSince, isReadBy, mattersToPods, suspectsFor } from './suspects.ts';
import { differingParts, isSecretField } from './wording.ts';

const maxSuppositions = 40;
/** Each simulated undo repeats all checks, which takes a second in a large namespace. */
const supposingMs = 10_000;
const maxCandidates = 3;
/** A change that is older has nothing to do with a failure unless other evidence says so. */
const recentMs = 24 * 3_600_000;

/**
 * `proven`: the checks find the cause with the change, and not without it.
 * `named`: the cause quotes what was changed.
 * `since`: the workload worked before the change, and has not worked with it.
 * `time`: the failing object uses what was changed, and the change came first.
 */
export type Link = 'proven' | 'named' | 'since' | 'time';

export interface Blame {
  readonly link: Link;
  /** Newest first. More than one: the evidence does not choose. */
  readonly changes: readonly Change[];
}

export interface Evidence {
  /** By `keyOfName`. */
  readonly timelines: ReadonlyMap<string, Timeline>;
  readonly now: number;
  readonly suppose: Suppose;
  /** The changes whose undo was simulated, each with the causes that then disappeared. */
  readonly proven: Map<Change, ReadonlySet<string>>;
  /** The pod that has a cause, if any, and the workload at the top of its owners. */
  subjectOf(cause: TracedCause): { object: KubernetesObject; pod?: Pod; workload: KubernetesObject } | undefined;
}

export const allChanges = (timelines: Evidence['timelines']): Change[] =>
  [...timelines.values()].flatMap(({ changes }) => changes).sort((a, b) => b.revision - a.revision);

const wordsIn = (value: unknown): string[] =>
  (JSON.stringify(value ?? '') ?? '').slice(0, 4_000).match(/[\w./-]{2,}/g) ?? [];

/** The words by which a cause would refer to a changed field: what is new in it, what is gone from it, and its own name. */
function marksOf(change: Change, field: FieldChange): string[] {
  const [, item, leaf] =
    /(?:\[name=([^\]]+)\](?:\.value)?|\["?([^\]"=]+)"?\]|\.([^.[\]]+))$/
      .exec(field.path)
      ?.filter((part, index) => index === 0 || part) ?? [];
  const names = [item ?? leaf ?? ''].filter((name) => /[^a-z]/.test(name) && /\D/.test(name));
  if (isSecretField(change, field)) return [...names, field.path.replace(/^data\W+|\W+$/g, '')];
  const [before, after] = differingParts(field).map(wordsIn) as [string[], string[]];
  const isWhole =
    typeof (field.before ?? field.after) === 'object' && (field.before === undefined || field.after === undefined);
  const differing = [
    ...before.filter((word) => !after.includes(word)),
    ...after.filter((word) => !before.includes(word)),
  ];
  return [...names, ...differing.filter((word) => !isWhole || /[^a-z]/.test(word))];
}

/** Searches a cause for the user's own names and values. */
export function isNamedBy({ summary, evidence }: TracedCause, change: Change, field: FieldChange): boolean {
  const text = [summary, ...evidence].join('\n');
  return marksOf(change, field).some((mark) => quotes(text, mark));
}

export function names(cause: TracedCause, change: Change): boolean {
  const { type, fields, place } = change;
  if (type !== 'Deleted') return fields.some((field) => isNamedBy(cause, change, field));
  const { missing } = cause;
  return missing?.kind === place.resource.kind && [place.name, ...accountsBoundBy(change)].includes(missing.name);
}

/** A new object of these kinds can break a workload that already runs. */
const restricts = /^(NetworkPolicy|ResourceQuota|LimitRange)$/;

/** The object before a change, with today's status and taints: earlier ones would hide later faults. */
export function stateBefore({ place, before }: Change, timelines: Evidence['timelines']): Supposed {
  const name = nameAt(place);
  const present = timelines.get(keyOfName(name))?.states.at(-1)?.object;
  return { name, state: before && present ? asRestored(before.object, present) : (before?.object ?? null) };
}

/** The object as a change has left it, rebuilt from the history in the same way. */
function stateAfter(change: Change, timelines: Evidence['timelines']): Supposed {
  const name = nameAt(change.place);
  const { changes = [], states = [] } = timelines.get(keyOfName(name)) ?? {};
  const next = changes.find(({ revision }) => revision > change.revision);
  return next ? stateBefore(next, timelines) : { name, state: states.at(-1)?.object ?? null };
}

/**
 * Finds for each change the causes that the state after it has, and the state before it does not. Both are needed: the state
 * before a change also lacks all later changes, and whatever the history does not record. A state with a fault of its own
 * proves nothing.
 */
async function proofs({ timelines, suppose, proven }: Evidence, since: number): Promise<void> {
  const tried = allChanges(timelines).filter(
    ({ type, place, time }) => type !== 'Created' || (restricts.test(place.resource.kind) && time > since),
  );
  const end = performance.now() + supposingMs;
  for (const change of tried.slice(0, maxSuppositions)) {
    if (proven.has(change) || performance.now() > end) continue;
    const { gone, added } = await suppose([stateBefore(change, timelines)]);
    const after = added.length === 0 && gone.size > 0 ? await suppose([stateAfter(change, timelines)]) : undefined;
    proven.set(change, new Set([...gone].filter((identity) => after?.remaining.has(identity))));
  }
}

/** A container with these causes has not run, so its settings and rights play no part: only these fields do. */
const decidingFields: Partial<Record<CauseId, RegExp>> = {
  ImagePull: /image|docker|serviceAccount|containers(\[[^\]]*\])?$/i,
  Unschedulable: /^spec\.(?!.*\.(env|image|args|command|annotations|\w+Probe))/,
};

/** The changes that came before a failure began and can have its effect, newest first. */
function possibleChanges(cause: TracedCause, { timelines, subjectOf, now }: Evidence): Change[] {
  const { object, pod, workload } = subjectOf(cause) ?? {};
  const own = timelines.get(keyOfName(workload ? nameOf(workload) : cause.path.at(-1)!));
  const began = failingSince(object ?? own?.states.at(-1)?.object, own, now);
  // A later change of the template, such as a correction, has not reached the pod. Its creation time is in whole seconds.
  const copied = pod && workload?.kind !== 'Pod' ? Date.parse(pod.metadata.creationTimestamp ?? '') + 1_000 : began;
  const deciding = decidingFields[cause.id];
  const earlier = allChanges(timelines).filter((one) => one.time < (own?.changes.includes(one) ? copied : began));
  return deciding ? earlier.filter(({ fields }) => fields.some(({ path }) => deciding.test(path))) : earlier;
}

function ofWorkload(cause: TracedCause, evidence: Evidence): Blame | undefined {
  const { pod, workload } = evidence.subjectOf(cause) ?? {};
  const own = workload && evidence.timelines.get(keyOfName(nameOf(workload)));
  if (own === undefined) return undefined;
  const read = pod ? allChanges(evidence.timelines).filter((change) => isReadBy(change, pod)) : [];
  const { inEffect, untried } = suspectsFor(own, read, pod, evidence.now);
  const possible = possibleChanges(cause, evidence);
  const suspects = possible.filter((change) => untried.includes(change));
  // A pod may be ready and still not work, so a change that the cause quotes counts however long ago it was.
  const pool = suspects.length > 0 ? suspects : possible.filter((change) => inEffect.includes(change));
  // If the workload has worked since a change, match only the summary: a log could mention the changed value by chance.
  const named = pool.filter((change) => names(suspects.length > 0 ? cause : { ...cause, evidence: [] }, change));
  if (named.length > 0) return { link: 'named', changes: named.slice(0, suspects.length > 0 ? maxCandidates : 1) };
  return suspects.length > 0 && isFault(cause)
    ? { link: 'since', changes: suspects.slice(0, maxCandidates) }
    : undefined;
}

/** `causes`: faults and warnings, the most telling first. `since`: when the application was created. */
export async function blame(
  causes: readonly TracedCause[],
  evidence: Evidence,
  since: number,
): Promise<Map<TracedCause, Blame>> {
  await proofs(evidence, since + 30_000);
  const proven = [...evidence.proven].sort(([a], [b]) => b.revision - a.revision);
  const blamed = new Map<TracedCause, Blame>();
  for (const cause of causes) {
    const [change] = proven.find(([, gone]) => gone.has(identityOf(cause))) ?? [];
    const candidates = isSymptom(cause) ? possibleChanges(cause, evidence) : allChanges(evidence.timelines);
    const deleted = candidates.filter((one) => one.type === 'Deleted' && names(cause, one));
    const found: Blame | undefined = change
      ? { link: 'proven', changes: [change] }
      : deleted.length > 0
        ? { link: 'named', changes: deleted.slice(0, 1) }
        : ofWorkload(cause, evidence);
    // A symptom that a root cause explains is not blamed on a change for its timing alone.
    const isExplained = isSymptom(cause) && causes.some((one) => isFault(one) && !isSymptom(one));
    if (found && (found.link !== 'since' || !isExplained)) blamed.set(cause, found);
  }
  return blamed;
}

/** Returns the recent changes of the failing object and of what it uses, when no evidence points to one. */
export function coincidences(cause: TracedCause, evidence: Evidence): Blame | undefined {
  if (!isSymptom(cause) && cause.id !== 'Condition') return undefined;
  const { pod, workload } = evidence.subjectOf(cause) ?? {};
  const own = (workload ? [nameOf(workload)] : cause.path).map(keyOfName);
  const changes = possibleChanges(cause, evidence)
    .filter((change) => mattersToPods(change) && evidence.now - change.time < recentMs)
    .filter((change) => own.includes(keyOfName(nameAt(change.place))) || (pod && isReadBy(change, pod)));
  return changes.length > 0 ? { link: 'time', changes: changes.slice(0, maxCandidates) } : undefined;
}
