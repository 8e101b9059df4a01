import { isObject } from '../../../../daemon/apimachinery/json-value.ts';
import type { KubernetesObject } from '../../../../daemon/apimachinery/resource.ts';
import type { Event } from '../../../../daemon/apimachinery/types/core-v1.ts';
import type { Scenario } from './scenario.ts';
import { ignoredEvents, viewOf } from './views.ts';

/** A cluster as it is compared: for each object, such as `Pod web-rev1-*#2`, its values by their paths. */
export type State = Record<string, Record<string, unknown>>;

/** What comes from chance or the clock, and what stands for it. */
const placeholders: readonly (readonly [RegExp, string])[] = [
  [/\b[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}\b/g, '<uid>'],
  [/\b20[2-9]\d-\d\d-\d\dT[\d:.]+Z/g, '<time>'],
  [/-[bcdfghjklmnpqrstvwxz2456789]{5}\b/g, '-*'],
  [/\b10\.245\.\d+\.\d+/g, '<pod IP>'],
  [/\b10\.(9[6-9]|10\d|11[01])\.\d+\.\d+/g, '<cluster IP>'],
];

/** Names template hashes and CronJobs' times by the order in which they appeared for their owner: `rev1`, `rev2`. */
export class RevisionNames {
  readonly #names = new Map<string, string>();
  readonly #counts = new Map<string, number>();

  /** Takes a new ReplicaSet, ControllerRevision or Job. */
  add({ kind, metadata }: KubernetesObject): void {
    const [, owner, suffix] = /^(.*)-(\w{6,})$/.exec(metadata!.name!) ?? [];
    if (suffix === undefined || metadata!.ownerReferences === undefined || this.#names.has(suffix)) return;
    // All CronJobs share the same minutes.
    const series = kind === 'Job' ? kind : `${kind} ${owner}`;
    this.#counts.set(series, (this.#counts.get(series) ?? 0) + 1);
    this.#names.set(suffix, `${kind === 'Job' ? 'time' : 'rev'}${this.#counts.get(series)}`);
  }

  normalize<T>(value: T): T {
    const named = JSON.stringify(value).replace(/\w{6,}/g, (word) => this.#names.get(word) ?? word);
    return JSON.parse(placeholders.reduce((text, [pattern, mark]) => text.replace(pattern, mark), named));
  }
}

const byJson = (left: unknown, right: unknown): number =>
  JSON.stringify(left).localeCompare(JSON.stringify(right), 'en');

/** Sorts keys, and also lists: upstream fills many from maps. */
function sorted(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sorted).sort(byJson);
  if (!isObject(value)) return value;
  return Object.fromEntries(
    Object.keys(value)
      .sort()
      .map((key) => [key, sorted(value[key])]),
  );
}

/** Returns the values by their paths. A condition becomes one line of text. */
function flatten(value: unknown, path = ''): [string, unknown][] {
  if (path.endsWith('.conditions') && Array.isArray(value))
    return value.map(({ type, status, reason, message }) => [
      `${path}.${type}`,
      [status, reason, message].filter(Boolean).join(': '),
    ]);
  if (isObject(value)) return Object.entries(value).flatMap(([key, child]) => flatten(child, `${path}.${key}`));
  return value === null || (Array.isArray(value) && value.length === 0) ? [] : [[path, value]];
}

const titleOf = (kind = '', { namespace, name }: { namespace?: string; name?: string }): string =>
  `${kind} ${!namespace || namespace === 'default' ? '' : `${namespace}/`}${name}`;

export function stateOf(
  objects: readonly KubernetesObject[],
  events: readonly Event[],
  names: RevisionNames,
  scenario: Scenario,
): State {
  const isCompared = (title: string, path: string): boolean => !scenario.ignore?.test(`${title} ${path}`);
  const alike = new Map<string, State[string][]>();
  for (const object of objects) {
    const [title, view] = names.normalize([titleOf(object.kind, object.metadata!), viewOf(object, scenario)] as const);
    const values = Object.fromEntries(flatten(sorted(view)).filter(([path]) => isCompared(title, path)));
    if (isCompared(title, '')) alike.getOrInsert(title, []).push(values);
  }
  const state: State = {};
  for (const [title, views] of alike)
    for (const [index, view] of views.sort(byJson).entries())
      state[index === 0 ? title : `${title}#${index + 1}`] = view;
  for (const { involvedObject, type, reason = '', message } of events) {
    const title = names.normalize(`Events of ${titleOf(involvedObject.kind, involvedObject)}`);
    if (isCompared(title, reason) && !ignoredEvents.some((pattern) => pattern.test(`${reason}: ${message}`)))
      state[title] = { ...state[title], [reason]: type };
  }
  return state;
}

/** Returns a line for each object that only one side has, and for each value that differs. */
export function stateDifferences(ours: State, upstream: State): string[] {
  return Object.keys({ ...ours, ...upstream }).flatMap((title) => {
    if (!title.startsWith('Events of ') && !(title in ours && title in upstream))
      return [`${title} is ${title in ours ? 'extra' : 'missing'}`];
    return Object.keys({ ...ours[title], ...upstream[title] }).flatMap((path) => {
      const [own, theirs] = [ours, upstream].map((state) => JSON.stringify(state[title]?.[path]));
      return own === theirs ? [] : [`${title} ${path} is ${own}, upstream has ${theirs}`];
    });
  });
}
