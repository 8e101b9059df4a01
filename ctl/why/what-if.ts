/** Runs the checks on a cluster in which some objects are different: as they were before a change, or would be after a command. */
import { apiVersionOf, type KubernetesObject, type Resource } from '../../daemon/apimachinery/resource.ts';
import { isDisproved, type Outcome, type Sight } from './disproof.ts';
import { isTrouble, keyOfName, nameOf, type ObjectName, type TracedCause } from './explanation.ts';
import type { Facts, Selection } from './facts.ts';

export interface Supposed {
  readonly name: ObjectName;
  /** Null: the object does not exist. */
  readonly state: KubernetesObject | null;
}

/** The faults and warnings that the supposed states are shown to take away, those that remain, and the faults that they add. */
export interface Difference {
  readonly gone: ReadonlySet<string>;
  readonly remaining: ReadonlySet<string>;
  readonly added: readonly TracedCause[];
}

export type Suppose = (states: readonly Supposed[]) => Promise<Difference>;

/** Equal for a cause in two walks, although its wording may differ. */
export const identityOf = ({ id, path }: TracedCause): string => `${id} ${keyOfName(path.at(-1)!)}`;

/** Events, logs and requests tell only of the real cluster, so these facts have none. `sights` gets what the last walk could read. */
function supposedFacts(facts: Facts, states: readonly Supposed[], sights: Map<string, Sight>): Facts {
  let sight: Sight | undefined;
  const noted = <T>(resource: string, name: string, answer: T): T => {
    const unknown = sight?.unknown.get(resource) ?? new Set();
    sight?.unknown.set(resource, answer === undefined ? unknown.add(name) : unknown);
    return answer;
  };
  const ofPorts = <T>(answer: T): T => {
    if (sight !== undefined && answer !== undefined) sight.hasSeenPorts = true;
    return answer;
  };
  const statesOf = (resource: Resource, namespace: string | undefined): Supposed[] =>
    states.filter(
      ({ name }) =>
        name.kind === resource.kind &&
        name.apiVersion === apiVersionOf(resource) &&
        (namespace === undefined || name.namespace === namespace),
    );
  return {
    now: facts.now,
    thorough: facts.thorough,
    isActive: facts.isActive,
    isSupposed: true,
    whileChecking(object, check) {
      const outer = sight;
      // A walk is repeated until all that it asks for is read.
      if (outer === undefined) sights.clear();
      sight = sights.get(object) ?? { unknown: new Map(), hasFailed: false, hasSeenPorts: false };
      sights.set(object, sight);
      try {
        return check();
      } catch (error) {
        sight.hasFailed = true;
        throw error;
      } finally {
        sight = outer;
      }
    },
    get<T extends KubernetesObject>(resource: Resource<T>, namespace: string | undefined, name: string) {
      const supposed = statesOf(resource, namespace).find((one) => one.name.name === name);
      const found = supposed ? (supposed.state as T | null) : facts.get(resource, namespace, name);
      return noted(resource.resource, `${namespace}/${name}`, found);
    },
    list<T extends KubernetesObject>(resource: Resource<T>, selection: Selection = {}) {
      const supposed = statesOf(resource, selection.namespace);
      const replaced = new Set(supposed.map(({ name }) => keyOfName(name)));
      const isSelected = ({ metadata }: KubernetesObject): boolean =>
        (selection.labels?.matches(metadata?.labels) ?? true) && (selection.name ?? metadata?.name) === metadata?.name;
      return noted(resource.resource, `${selection.namespace}`, facts.list(resource, selection))
        ?.filter((object) => !replaced.has(keyOfName(nameOf(object))))
        .concat(supposed.flatMap(({ state }) => (state && isSelected(state) ? (state as T) : [])));
    },
    listByName: (resource, namespace) => noted(resource, namespace, facts.listByName(resource, namespace)),
    listeningPorts: (pod) => ofPorts(facts.listeningPorts(pod)),
    acceptsConnection: (pod, port) => ofPorts(facts.acceptsConnection(pod, port)),
    serverComponents: () => facts.serverComponents(),
    events: () => [],
    warnings: () => [],
    warningsIn: () => [],
    attempt: () => undefined,
    logTail: () => undefined,
    optionally: (check) => check(),
    quietly: (check) => check(),
    resourceOf: (apiVersion, kind) => facts.resourceOf(apiVersion, kind),
    record: () => {},
    skip: () => {},
  };
}

/** `walk` runs the checks from the start object, until all that they ask for is read. */
export function supposer(
  start: KubernetesObject,
  facts: Facts,
  walk: (start: KubernetesObject, facts: Facts) => Promise<readonly TracedCause[]>,
): Suppose {
  const outcomeWith = async (states: readonly Supposed[]): Promise<Outcome> => {
    const own = states.find(({ name }) => keyOfName(name) === keyOfName(nameOf(start)));
    const sights = new Map<string, Sight>();
    const causes = own?.state === null ? [] : await walk(own?.state ?? start, supposedFacts(facts, states, sights));
    return { causes, sights };
  };
  const troubleIn = ({ causes }: Outcome): Map<string, TracedCause> =>
    new Map(causes.filter(isTrouble).map((cause) => [identityOf(cause), cause]));
  let known: Outcome | undefined;
  return async (states) => {
    known ??= await outcomeWith([]);
    const [present, supposed] = [known, await outcomeWith(states)];
    const [before, after] = [troubleIn(present), troubleIn(supposed)];
    // Only faults of the changed objects count as new: others may just have been hidden by the fault that is gone.
    const touched = new Set(states.map(({ name }) => keyOfName(name)));
    const isNew = ([identity, { level, path }]: [string, TracedCause]): boolean =>
      level === 'down' && !before.has(identity) && touched.has(keyOfName(path.at(-1)!));
    return {
      gone: new Set([...before.values()].filter((cause) => isDisproved(cause, present, supposed)).map(identityOf)),
      remaining: new Set(after.keys()),
      added: [...after].filter(isNew).map(([, cause]) => cause),
    };
  };
}
