import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import type { ProblemLevel } from '../../daemon/health/finding.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { type Cause, isMild, keyOfName, nameOf, type TracedCause } from './explanation.ts';
import type { Facts } from './facts.ts';

/** How grave the failure is that a first walk has seen and not explained. */
export type Suspicion = ProblemLevel;

/** The context of a check. A walk runs the checks on an object, and on all that it depends on. */
export interface Walk {
  readonly facts: Facts;
  /** The object that was asked about. */
  readonly start: KubernetesObject;
  /** The pod of `--from`, whose connections to the object are in question. */
  readonly client: Pod | undefined;
  /** Set in a second walk, which also reports what would be harmless in an application that works. */
  readonly suspicion: Suspicion | undefined;
  /** Runs `find` once for each key. Where many pods need each other, the ways between them would multiply with each step. */
  once(key: string, find: () => readonly TracedCause[]): readonly TracedCause[];
  /** The causes of another object. None if the walk has come from there. */
  follow(object: KubernetesObject): readonly TracedCause[];
}

export type Found = Cause | readonly Cause[] | undefined;

/** A row of a table of checks. It returns findings of its own, and the causes of objects that it has followed. */
export type Check<T> = (object: T, walk: Walk) => Found;

export const findingsOf = (found: Found): readonly Cause[] => [found ?? []].flat();

/** A table whose rows are independent. */
export const allOf =
  <T>(...checks: readonly Check<T>[]): Check<T> =>
  (object, walk) =>
    checks.flatMap((check) => findingsOf(check(object, walk)));

/** A table that has root causes above their symptoms: the first row that finds something decides. */
export const firstOf =
  <T>(...checks: readonly Check<T>[]): Check<T> =>
  (object, walk) => {
    for (const check of checks) {
      const found = findingsOf(check(object, walk));
      if (found.length > 0) return found;
    }
    return undefined;
  };

/** Runs `further` unless `check` finds a fault, or something to wait for. */
export const ifSound =
  <T>(check: Check<T>, further: Check<T>): Check<T> =>
  (object, walk) => {
    const found = findingsOf(check(object, walk));
    return found.every(isMild) ? [...found, ...findingsOf(further(object, walk))] : found;
  };

const isTraced = (finding: Cause): finding is TracedCause => 'path' in finding;

export interface WalkOptions extends Partial<Pick<Walk, 'client' | 'suspicion'>> {
  readonly onVisit?: (object: KubernetesObject) => void;
}

/** Runs `check` on `start`, and on every object that it follows. */
export function walkFrom(
  start: KubernetesObject,
  check: Check<KubernetesObject>,
  facts: Facts,
  { client, suspicion, onVisit }: WalkOptions = {},
): TracedCause[] {
  const known = new Map<string, readonly TracedCause[]>();
  const once = (key: string, find: () => readonly TracedCause[]): readonly TracedCause[] => {
    if (!known.has(key)) known.set(key, find());
    return known.get(key)!;
  };
  const visiting = new Set<string>();
  const follow = (object: KubernetesObject): TracedCause[] => {
    const name = nameOf(object);
    const key = keyOfName(name);
    if (visiting.has(key)) return [];
    visiting.add(key);
    onVisit?.(object);
    try {
      const run = (): readonly Cause[] => findingsOf(check(object, walk));
      return (facts.whileChecking?.(key, run) ?? run()).map((finding) =>
        isTraced(finding)
          ? { ...finding, path: [name, ...finding.path] }
          : { ...finding, evidence: finding.evidence ?? [], objects: [name], path: [name] },
      );
    } catch (error) {
      // A custom resource without a schema may hold anything.
      facts.skip(
        { what: `${name.kind.toLowerCase()}/${name.name}`, reason: errorMessage(error), forbidden: false },
        true,
      );
      return [];
    } finally {
      visiting.delete(key);
    }
  };
  const walk: Walk = { facts, start, client, suspicion, follow, once };
  return follow(start);
}
