import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import { own } from '../../daemon/lib/own-keys.ts';
import type { Facts } from './facts.ts';
import { some } from './words.ts';

type Labels = Readonly<Record<string, string>>;

/** Edits that turn `a` into `b`; swapping two neighbours is one. */
function distance(a: string, b: string): number {
  const rows = [Array.from({ length: b.length + 1 }, (_, j) => j)];
  for (let i = 1; i <= a.length; i++) {
    const above = rows[i - 1]!;
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const swapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      const replace = above[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1);
      row.push(Math.min(replace, above[j]! + 1, row[j - 1]! + 1, swapped ? rows[i - 2]![j - 2]! + 1 : replace));
    }
    rows.push(row);
  }
  return rows[a.length]![b.length]!;
}

/** 1 for equal texts, down to 0.5 for those that may be mistaken for each other, and 0 for all others. */
function likeness(one: string, other: string): number {
  if (one === other) return 1;
  const [a, b] = [one.toLowerCase(), other.toLowerCase()];
  const share = 1 - distance(a, b) / Math.max(a.length, b.length);
  if (share > 0.6) return Math.min(share, 0.9);
  return Math.min(a.length, b.length) >= 3 && (a.includes(b) || b.includes(a)) ? 0.5 : 0;
}

function best<T>(candidates: readonly T[], score: (candidate: T) => number): T | undefined {
  let found: T | undefined;
  let highest = 0;
  for (const candidate of candidates) {
    const value = score(candidate);
    if (value > highest) [found, highest] = [candidate, value];
  }
  return found;
}

/** `; did you mean x?`, or nothing. */
export function didYouMean(wanted: string, names: readonly string[]): string {
  const near = best(names, (name) => (name === wanted ? 0 : likeness(wanted, name)));
  return near === undefined ? '' : `; did you mean ${near}?`;
}

export function namesOf(facts: Facts, resource: Resource, namespace?: string): string[] {
  return (facts.list(resource, { namespace, quiet: true }) ?? []).map(({ metadata }) => metadata?.name ?? '');
}

export function namespacesWith(facts: Facts, resource: Resource, name: string): string[] {
  const found = facts.thorough && name ? facts.list(resource, { name, quiet: true }) : undefined;
  return found?.map(({ metadata }) => metadata?.namespace ?? '') ?? [];
}

/** Evidence for a missing object that other namespaces have. */
export function inOtherNamespaces(facts: Facts, resource: Resource, name: string): string[] {
  const places = some(namespacesWith(facts, resource, name));
  return places ? [`namespace ${places} has a ${resource.kind} ${name}, but this reference does not reach there`] : [];
}

export interface NearMiss<T> {
  readonly object: T;
  /** Its labels in the places of the selector's: a selector that matches it. */
  readonly labels: Labels;
}

/** The candidate whose labels come closest to a selector that matches none. `name`: that of the selector's owner. */
export function nearestLabels<T extends KubernetesObject>(
  selector: Labels,
  candidates: readonly (readonly [T, Labels | undefined])[],
  name: string,
): NearMiss<T> | undefined {
  const rated = candidates.map(([object, labels = {}]) => {
    const pairs = Object.entries(selector).flatMap(([key, value]) => {
      const sameKey = own(labels, key);
      if (sameKey !== undefined) return { key, value: sameKey, score: likeness(value, sameKey) };
      const other = Object.keys(labels).find((each) => labels[each] === value);
      return other === undefined ? [] : { key: other, value, score: 0.8 };
    });
    const namesake = pairs.length > 0 && object.metadata?.name === name ? 0.5 : 0;
    const score = pairs.reduce((sum, pair) => sum + pair.score, namesake);
    return { object, labels: Object.fromEntries(pairs.map(({ key, value }) => [key, value])), score };
  });
  return best(rated, ({ score }) => score);
}
