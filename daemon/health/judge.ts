// Runs the rules. Each rule, source and object fails alone, and no namespace or node can crowd out another's problems.
import type { Silence } from '../../proto/generated/balsa/control/v1/control.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import { errorMessage } from '../lib/errors.ts';
import { inTimeSlices } from '../lib/time-slices.ts';
import { lostNodeKind, type Observation, type Problem } from './problem.ts';
import type { ObjectFacts, ObjectRule, ServerFacts, Source } from './rule.ts';
import { objectRules, serverRules } from './rules/index.ts';
import { clusterProblem, lacksQuorum, storeRule } from './rules/servers.ts';
import { isSilenced, splitSilenced } from './silences.ts';

const maxProblemsPerOwner = { namespace: 5, node: 10 };
const maxTextLength = 1000;

/** Resolves to undefined if the caller may not list the source, and rejects if it is unreadable. Objects have their `kind`. */
export type ListSource = (source: Source) => Promise<readonly KubernetesObject[] | undefined>;

/** The problems that match all given fields. */
type Scope = Pick<Problem, 'rule' | 'namespace' | 'node'>;

export interface Judgement {
  readonly problems: readonly Problem[];
  /** Where there may be further problems. */
  readonly unseen: readonly Scope[];
}

const clip = (text: string | undefined): string | undefined => text?.slice(0, maxTextLength);

const rankOf = ({ needsDecision, level }: Problem): number => (needsDecision ? 0 : level === 'down' ? 1 : 2);

/** A node's word about a namespace's volume counts against the node. */
const ownerOf = ({ namespace, node }: Problem): Scope => (node ? { node } : namespace ? { namespace } : {});

/** Silenced problems have bounds of their own, or a namespace's five silences would hide its next problem. */
function bounded({ problems, unseen }: Judgement, silences: readonly Silence[]): Judgement {
  const distinct = [
    ...Map.groupBy(
      problems.toSorted((a, b) => rankOf(a) - rankOf(b)),
      ({ id }) => id,
    ).values(),
  ].map(([first, second]): Problem => ({ ...(first!.kind === lostNodeKind && second), ...first! }));
  const cut: Scope[] = [];
  const kept = [
    ...Map.groupBy(distinct, (one) => JSON.stringify([ownerOf(one), isSilenced(one, silences)])).values(),
  ].flatMap((all) => {
    const owner = ownerOf(all[0]!);
    const limit = owner.node ? maxProblemsPerOwner.node : owner.namespace ? maxProblemsPerOwner.namespace : Infinity;
    if (all.length > limit) cut.push(owner);
    return all.filter(({ needsDecision }, index) => index < limit || needsDecision);
  });
  const clipped = kept.map(({ quoted, ...problem }) => ({
    ...problem,
    summary: clip(problem.summary)!,
    cause: clip(problem.cause)!,
    ...(quoted && { quoted: { log: clip(quoted.log), text: clip(quoted.text) } }),
  }));
  return { problems: clipped, unseen: [...unseen, ...cut] };
}

const blindSpot = (what: string, cause: string, error: unknown): Problem => ({
  ...clusterProblem(`unseen/${what}`, 'Unseen', `Problems of ${what} cannot be seen`, cause),
  quoted: { text: errorMessage(error) },
});

/** The objects of one pass. Each source is listed at most once, and only if a rule has something to judge. */
class Objects implements ObjectFacts {
  readonly now: number;
  readonly failures = new Map<Source, unknown>();
  readonly #list: ListSource;
  readonly #lists = new Map<Source, readonly KubernetesObject[] | undefined>();
  readonly #byKey = new Map<Source, Map<string, KubernetesObject>>();

  constructor(list: ListSource, now: number) {
    this.#list = list;
    this.now = now;
  }

  async load(sources: readonly Source[]): Promise<void> {
    const load = async (source: Source): Promise<unknown> =>
      this.#lists.set(
        source,
        await this.#list(source).catch((error: unknown) => void this.failures.set(source, error)),
      );
    await Promise.all([...new Set(sources)].filter((source) => !this.#lists.has(source)).map(load));
  }

  isKnown(source: Source): boolean {
    return this.#lists.get(source) !== undefined;
  }

  list<T extends KubernetesObject>(source: Source<T>): readonly T[] {
    return (this.#lists.get(source) ?? []) as readonly T[];
  }

  get<T extends KubernetesObject>(source: Source<T>, namespace: string | undefined, name: string): T | undefined {
    const byKey = this.#byKey.get(source) ?? new Map(this.list(source).map((one) => [keyOf(one), one]));
    if (this.isKnown(source)) this.#byKey.set(source, byKey);
    return byKey.get(namespace ? `${namespace}/${name}` : name) as T | undefined;
  }
}

/** `onProblem` gets every problem with the object that has shown it, before problems are merged and bounded. */
export async function judgeObjects(
  list: ListSource,
  now: number,
  onProblem?: (problem: Problem, object: KubernetesObject) => void,
  rules: readonly ObjectRule[] = objectRules,
  silences: readonly Silence[] = [],
): Promise<Judgement> {
  const objects = new Objects(list, now);
  await objects.load(rules.map(({ judges }) => judges));
  const sourcesOf = ({ judges, reads = [], mayRead = [] }: ObjectRule): Source[] =>
    objects.list(judges).length === 0 ? [judges] : [judges, ...reads, ...mayRead];
  await objects.load(rules.flatMap(sourcesOf));

  const problems: Problem[] = [];
  const unseen: Scope[] = [];
  for (const rule of rules) {
    if (sourcesOf(rule).some((source) => objects.failures.has(source))) unseen.push({ rule: rule.name });
    if (objects.list(rule.judges).length === 0 || rule.reads?.some((source) => !objects.isKnown(source))) continue;
    try {
      const further = rule.mayAlsoRead?.(objects) ?? [];
      await objects.load(further);
      if (further.some((source) => objects.failures.has(source))) unseen.push({ rule: rule.name });
      const judge = rule.prepare(objects);
      await inTimeSlices(objects.list(rule.judges), (object) => {
        try {
          for (const problem of judge(object).map((found) => ({ ...found, rule: rule.name }))) {
            problems.push(problem);
            onProblem?.(problem, object);
          }
        } catch (error) {
          const { namespace, name } = object.metadata ?? {};
          const owner = object.kind === 'Node' ? { node: name } : { namespace };
          const problem = blindSpot(
            `${rule.judges.resource}/${keyOf(object)}`,
            `the rule ${rule.name} cannot read the object`,
            error,
          );
          problems.push({ ...problem, ...owner, level: 'will-break' });
          unseen.push({ rule: rule.name, ...owner });
        }
      });
    } catch (error) {
      problems.push(blindSpot(rule.name, `the rule ${rule.name} fails`, error));
      unseen.push({ rule: rule.name });
    }
  }
  for (const [{ resource }, error] of objects.failures)
    problems.unshift(blindSpot(resource, `the API cannot list ${resource}`, error));
  return bounded({ problems, unseen }, silences);
}

export interface Verdict extends Observation {
  readonly silenced: readonly Problem[];
  /** False if a whole rule could not be applied. */
  readonly isComplete: boolean;
}

/** Adds what the servers say of themselves to the judgement on the objects. */
export function judgeCluster(facts: ServerFacts, ofObjects: Judgement | undefined): Verdict {
  const isQuorumLost = lacksQuorum(facts.reply);
  const unseen: Scope[] =
    isQuorumLost || ofObjects === undefined || facts.reply.apiError ? [{}] : [...ofObjects.unseen];
  const found = (isQuorumLost ? [storeRule] : serverRules).flatMap((rule) => {
    try {
      return rule.judge(facts).map((problem): Problem => ({ ...problem, rule: rule.name }));
    } catch (error) {
      unseen.push({ rule: rule.name });
      return blindSpot(rule.name, `the rule ${rule.name} fails`, error);
    }
  });
  // A node that is out of service does not say whether its own problems are over.
  for (const { name, ready } of facts.reply.nodes) if (!ready) unseen.push({ node: name });
  for (const { kind, object } of found) if (kind === lostNodeKind) unseen.push({ node: object.name });

  const { silences = [] } = facts.reply;
  const all = bounded({ problems: [...found, ...((!isQuorumLost && ofObjects?.problems) || [])], unseen }, silences);
  return {
    ...splitSilenced(all.problems, silences),
    isComplete: all.unseen.every(({ namespace, node }) => namespace ?? node),
    // A problem in the stored ledger may not name its rule.
    mayHide: ({ rule, namespace, node }) =>
      all.unseen.some(
        (scope) =>
          (!scope.rule || !rule || scope.rule === rule) &&
          (!scope.namespace || scope.namespace === namespace) &&
          (!scope.node || scope.node === node),
      ),
  };
}
