/** Adds to each cause the change that led to it, and the command that undoes the change. */

import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { levelOfDoubt } from '../../../daemon/health/rules/levels.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { KeyedSemaphore } from '../../../daemon/lib/semaphore.ts';
import { grpcStatus, hasStatus } from '../../../daemon/transport/grpc/status.ts';
import { apiOf } from '../../client/api-client.ts';
import type { ControlClient } from '../../client/services.ts';
import type { GetText } from '../../history/pages.ts';
import { ranked } from '../conclusion.ts';
import { isFault, isSymptom, isTrouble, keyOfName, type NotChecked, nameOf, type TracedCause } from '../explanation.ts';
import type { Place } from '../facts.ts';
import { shortName } from '../words.ts';
import {
  allChanges,
  type Blame,
  blame,
  coincidences,
  type Evidence,
  isNamedBy,
  type Link,
  names,
  stateBefore,
} from './blame.ts';
import { type Change, deletedSince, nameAt, readTimeline, type Timeline } from './recorded-changes.ts';
import { staleSettings } from './stale-settings.ts';
import { mattersToPods } from './suspects.ts';
import { undoStep } from './undo-step.ts';
import { agoText, changeLines, objectOf, undoLine } from './wording.ts';

const maxObjects = 120;
const maxCauses = 20;
const parallelReads = 8;
/** Each read waits for a server that is down, so the history gets a time of its own. */
const historyMs = 20_000;
const dayMs = 24 * 3_600_000;

export interface Inquiry extends Omit<Evidence, 'timelines' | 'proven'> {
  readonly client: ControlClient;
  readonly start: KubernetesObject;
  /** One pod of each kind that the walk has met. */
  readonly pods: readonly Pod[];
  /** The objects that the checks have looked at or for. Those with a cause come first. */
  readonly places: readonly Place[];
}

export interface Answer {
  readonly causes: TracedCause[];
  readonly checked: string[];
  readonly notChecked: NotChecked[];
}

/** Reads histories within one time limit. What fails is reported once, and leaves the other histories as good as they are. */
class HistoryReader {
  readonly timelines = new Map<string, Timeline>();
  failure: string | undefined;
  readonly #signal = AbortSignal.timeout(historyMs);
  readonly #get: GetText;

  constructor(client: ControlClient) {
    this.#get = apiOf(client, { signal: this.#signal }).text;
  }

  #failed(error: unknown): void {
    // An object that the caller may not read is reported by its check.
    if (hasStatus(error, grpcStatus.permissionDenied)) return;
    this.failure ??= this.#signal.aborted ? 'the history did not answer in time' : errorMessage(error);
  }

  async read(places: readonly Place[]): Promise<void> {
    const byKey = new Map(places.map((place) => [keyOfName(nameAt(place)), place]));
    const unread = [...byKey].filter(([key]) => !this.timelines.has(key)).slice(0, maxObjects);
    const turns = new KeyedSemaphore(parallelReads);
    const reads = unread.map(([key, place]) =>
      turns.run('', undefined, async () => this.timelines.set(key, await readTimeline(this.#get, place))),
    );
    await Promise.all(reads.map((read) => read.catch((error) => this.#failed(error))));
  }

  readDeleted(namespace: string, since: number): Promise<void> {
    return deletedSince(this.#get, namespace, since).then(
      (places) => this.read(places),
      (error) => this.#failed(error),
    );
  }
}

/** The causes that can follow from the deletion of an object that nothing names. */
const mayLackObject = (cause: TracedCause): boolean =>
  isSymptom(cause) || ['SelectorMatchesNothing', 'NetworkPolicy', 'Implausible', 'MissingService'].includes(cause.id);

const verdicts: Readonly<Record<Link, (changes: string) => string>> = {
  proven: (changes) => `without ${changes}, this fault would not exist`,
  named: (changes) => `the failure mentions a name or value from ${changes}`,
  since: (changes) => `it worked before ${changes}, and has not worked since`,
  time: (changes) => `the failure was seen after ${changes}, but that may be a coincidence`,
};

async function withBlame(
  cause: TracedCause,
  { link, changes }: Blame,
  timelines: Evidence['timelines'],
  inquiry: Inquiry,
): Promise<TracedCause> {
  const [change] = changes as [Change];
  const hasRemedy = typeof cause.command === 'object' && !cause.command.opensEditor;
  const isClear = { proven: true, named: !hasRemedy, since: !hasRemedy && isSymptom(cause), time: false }[link];
  const isOneReading = isClear && changes.length === 1 && change.type !== 'Created';
  const later = timelines
    .get(keyOfName(nameAt(change.place)))
    ?.changes.filter(({ revision }) => revision > change.revision);
  // Only a proof is reason enough to take later changes back too.
  const isOffered = isOneReading && (link === 'proven' || !later?.some(mattersToPods));
  const [added] = isOffered ? (await inquiry.suppose([stateBefore(change, timelines)])).added : [];
  const step = added
    ? `the state before it has another fault: ${added.summary}`
    : isOffered
      ? await undoStep(inquiry.client, cause, change, later?.length ?? 0)
      : undefined;
  const linesOf = (one: Change): string[] => {
    const fields = one.fields.toSorted((a, b) => Number(isNamedBy(cause, one, b)) - Number(isNamedBy(cause, one, a)));
    return [
      ...changeLines(one, fields, inquiry.now),
      ...(step === undefined && one.before ? [`  to undo it: ${undoLine(one)}`] : []),
    ];
  };
  const verdict = verdicts[link](changes.length > 1 ? 'these changes' : 'that change');
  const evidence = [...cause.evidence, ...changes.flatMap(linesOf), verdict];
  if (typeof step === 'string') return { ...cause, evidence: [...evidence, `no undo is offered: ${step}`] };
  return {
    ...cause,
    evidence,
    ...(step && { ...step, next: cause.next ? `${cause.next}. Or ${step.next}` : step.next }),
  };
}

async function explained(
  causes: readonly TracedCause[],
  reader: HistoryReader,
  inquiry: Inquiry,
): Promise<TracedCause[]> {
  const { timelines } = reader;
  const { start, now } = inquiry;
  const troubles = causes.filter(isTrouble).slice(0, maxCauses);
  const evidence = { ...inquiry, timelines, proven: new Map() };
  const born = Date.parse(start.metadata?.creationTimestamp ?? '') || 0;
  let blamed = await blame(troubles, evidence, born);
  const [first] = troubles as [TracedCause];
  const namespace = first.path.at(-1)?.namespace;
  // This makes the server read its history of that period, so it is asked only when nothing else explains a fault.
  if (!blamed.has(first) && namespace && mayLackObject(first)) {
    const known = timelines.size;
    await reader.readDeleted(namespace, Math.max(born, now - dayMs));
    if (timelines.size > known) blamed = await blame(troubles, evidence, born);
  }
  const guess = blamed.size === 0 && start.kind !== 'Namespace' ? coincidences(first, evidence) : undefined;
  if (guess) blamed.set(first, guess);
  const told = new Set<Change>();
  const result: TracedCause[] = [];
  for (const cause of causes) {
    const found = blamed.get(cause);
    const isNew = found?.changes.some((change) => !told.has(change));
    for (const change of found?.changes ?? []) told.add(change);
    result.push(found && isNew ? await withBlame(cause, found, timelines, inquiry) : cause);
  }
  return result;
}

/** An application can be wrong in ways that no check sees, so the list of checks names the last change of the past hour. */
function lastChange(timelines: Evidence['timelines'], now: number): string[] {
  const last = allChanges(timelines).find(
    (change) => change.type !== 'Created' && mattersToPods(change) && now - change.time < 3_600_000,
  );
  const what = last?.type === 'Deleted' ? 'the deletion' : last?.fields[0]?.path;
  return last ? [`history; the last change was ${what} of ${shortName(objectOf(last))}, ${agoText(last, now)}`] : [];
}

/** A host that no Service has may be an unused default, unless there was such a Service. */
function withDeletedServices(causes: readonly TracedCause[], timelines: Evidence['timelines']): TracedCause[] {
  const deletions = allChanges(timelines).filter(({ type }) => type === 'Deleted');
  const level = levelOfDoubt('odd', causes.some(isFault) ? 'down' : undefined)!;
  const isDeleted = (cause: TracedCause): boolean =>
    cause.id === 'MissingService' && !isTrouble(cause) && deletions.some((change) => names(cause, change));
  return ranked(causes.map((cause) => (isDeleted(cause) ? { ...cause, level } : cause)));
}

/** `found` are in the order of the answer. Without a history they stay as they are. */
export async function withChanges(found: readonly TracedCause[], inquiry: Inquiry): Promise<Answer> {
  const reader = new HistoryReader(inquiry.client);
  if (found.some(isTrouble) || inquiry.start.kind !== 'Namespace') await reader.read(inquiry.places);
  const causes = withDeletedServices(found, reader.timelines);
  const hasTrouble = causes.some(isTrouble);
  // A restart is no advice for a pod that could not start again.
  const isUntroubled = (pod: Pod): boolean =>
    !causes.some((cause) => isTrouble(cause) && keyOfName(cause.path.at(-1)!) === keyOfName(nameOf(pod)));
  const pods = causes.some(isFault) ? [] : inquiry.pods.filter(isUntroubled);
  const stale = staleSettings(pods, [...reader.timelines.values()], nameOf(inquiry.start), inquiry.now);
  return {
    causes: ranked([...(hasTrouble ? await explained(causes, reader, inquiry) : causes), ...stale]),
    checked: lastChange(reader.timelines, inquiry.now),
    notChecked: reader.failure ? [{ what: 'what has changed', reason: reader.failure, forbidden: false }] : [],
  };
}
