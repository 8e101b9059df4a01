/**
 * Matches selectors and labels without scanning a namespace. Each index is added to its informer at first use, and shared
 * from then on.
 */
import {
  type LabelMatcher,
  type Labels,
  labelSelectorMatcher,
  matchLabels,
  matchNothing,
  SelectorError,
} from '../apimachinery/label-selector.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import type { LabelSelector } from '../apimachinery/types/meta-v1.ts';
import type { Informer } from './informer.ts';

const byLabel = 'label';
const bySelector = 'selector';

/** The selector of a workload or a PodDisruptionBudget. Throws `SelectorError`. */
export function specSelector({ spec }: { spec?: { selector?: LabelSelector } }): LabelMatcher {
  return labelSelectorMatcher(spec?.selector);
}

/** The selector of a Service or a ReplicationController, where an empty one selects nothing. */
export function mapSelector({ spec }: { spec?: { selector?: Labels } }): LabelMatcher {
  const selector = matchLabels(spec?.selector);
  return selector.isEverything ? matchNothing : selector;
}

/** For an informer that may hold very many objects when `selectedBy` is first called: indexing them all takes one long turn. */
export function indexByLabel<T extends KubernetesObject>(informer: Pick<Informer<T>, 'addIndex'>): void {
  informer.addIndex(byLabel, ({ metadata }) =>
    pairsOf(metadata?.labels).map((pair) => `${metadata?.namespace}${pair}`),
  );
}

/** The objects of a namespace that a selector matches. */
export function selectedBy<T extends KubernetesObject>(
  informer: Pick<Informer<T>, 'lister' | 'addIndex'>,
  namespace: string | undefined,
  selector: LabelMatcher,
): T[] {
  if (selector.isNothing) return [];
  indexByLabel(informer);
  const { lister } = informer;
  const [rarest] = requiredPairs(selector)
    .map((pair) => `${namespace}${pair}`)
    .sort((one, other) => lister.countByIndex(byLabel, one) - lister.countByIndex(byLabel, other));
  const candidates = rarest === undefined ? lister.list(namespace) : lister.byIndex(byLabel, rarest);
  return candidates.filter(({ metadata }) => selector.matches(metadata?.labels));
}

/**
 * The objects in the namespace of `target` whose selector matches its labels. All callers for one informer must pass the
 * same `selectorOf`. An invalid selector matches nothing.
 *
 * The index is a trie of the sorted labels that a selector requires: `ns,a=1,b=2` is under `ns`, `ns,a=1` and `ns,a=1,b=2`,
 * and under the last with a `;` to say that it ends there. So a label that many selectors share adds no candidates.
 */
export function selecting<T extends KubernetesObject>(
  informer: Informer<T>,
  selectorOf: (object: T) => LabelMatcher,
  target: KubernetesObject,
): T[] {
  informer.addIndex(bySelector, (object) => {
    const selector = validSelector(selectorOf, object);
    if (selector.isNothing) return [];
    const paths = [`${object.metadata?.namespace}`];
    for (const pair of requiredPairs(selector)) paths.push(`${paths.at(-1)}${pair}`);
    return [...paths, `${paths.at(-1)};`];
  });
  const { lister } = informer;
  const { namespace, labels } = target.metadata ?? {};
  if (lister.countByIndex(bySelector, `${namespace}`) === 0) return [];
  const paths = [`${namespace}`];
  for (const pair of pairsOf(labels).sort()) {
    paths.push(...paths.map((path) => path + pair).filter((path) => lister.countByIndex(bySelector, path) > 0));
  }
  return paths
    .flatMap((path) => lister.byIndex(bySelector, `${path};`))
    .filter((object) => selectorOf(object).matches(labels));
}

function validSelector<T>(selectorOf: (object: T) => LabelMatcher, object: T): LabelMatcher {
  try {
    return selectorOf(object);
  } catch (error) {
    // The object's own reconcile reports it.
    if (error instanceof SelectorError) return matchNothing;
    throw error;
  }
}

function pairsOf(labels: Labels | undefined): string[] {
  return Object.entries(labels ?? {}).map(([key, value]) => `,${key}=${value}`);
}

/** The labels that every match has, sorted. */
function requiredPairs({ requirements }: LabelMatcher): string[] {
  const exact = requirements.filter(
    ({ operator, values }) => values.length === 1 && ['=', '==', 'in'].includes(operator),
  );
  return [...new Set(exact.map(({ key, values }) => `,${key}=${values[0]}`))].sort();
}
