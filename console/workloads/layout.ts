import { targetOf } from '../../ctl/console/protocol.ts';
import { byName, type Item, worstFirst } from '../cluster.ts';
import type { Filter } from '../route.ts';

export const lineHeight = 64;
const headingHeight = 44;

/** The graph's columns are routes, Services and workloads. A pod without a workload stands in for one. */
const columns: Readonly<Record<string, number>> = {
  ...{ Ingress: 0, HTTPRoute: 0, GRPCRoute: 0, Service: 1 },
  ...{ Deployment: 2, StatefulSet: 2, DaemonSet: 2, ReplicaSet: 2, CronJob: 2, Job: 2, Pod: 2 },
};

/** One line of the graph: a namespace's heading, or at most one card in each column and the pods of the last. */
export interface Line {
  readonly key: string;
  readonly top: number;
  readonly height: number;
  readonly heading?: string;
  readonly cards: readonly (Item | undefined)[];
  /** The worst first. */
  readonly pods: readonly Item[];
}

export interface Edge {
  readonly from: Item;
  readonly to: Item;
  /** The lines of its ends. */
  readonly fromLine: Line;
  readonly toLine: Line;
}

export interface Layout {
  readonly lines: readonly Line[];
  readonly edges: readonly Edge[];
  readonly height: number;
}

export const columnOf = ({ kind }: Item): number => columns[kind] ?? -1;

function append<T>(groups: Map<string, T[]>, key: string, value: T): void {
  if (!groups.get(key)?.push(value)) groups.set(key, [value]);
}

/** The cards by id, with one for each Service that a route names in vain, and the pods by the id of their workload. */
function cardsIn(
  items: ReadonlyMap<string, Item>,
  isLimited: boolean,
): { cards: Map<string, Item>; pods: Map<string, Item[]> } {
  const cards = new Map<string, Item>();
  const pods = new Map<string, Item[]>();
  for (const item of items.values()) {
    if (item.owner !== undefined) append(pods, item.owner, item);
    else if (columnOf(item) >= 0) cards.set(item.id, item);
    for (const id of item.targets ?? [])
      if (!items.has(id))
        cards.set(id, {
          id,
          ...targetOf(id),
          health: 'idle',
          status: '',
          detail: isLimited ? 'not in view' : 'not found',
        });
  }
  return { cards, pods };
}

/** `start`, and all that `next` leads to from there. */
function reachable(start: readonly string[], next: (id: string) => readonly string[] | undefined): Set<string> {
  const found = new Set(start);
  for (const id of found) for (const other of next(id) ?? []) found.add(other);
  return found;
}

/** Drops every card that neither matches nor lies on a path through one that does. */
function narrow(cards: Map<string, Item>, pods: Map<string, Item[]>, { namespace, search, unhealthy }: Filter): void {
  const words = search.toLowerCase().split(/\s+/).filter(Boolean);
  if (namespace === '' && words.length === 0 && !unhealthy) return;
  const matches = (item: Item): boolean => {
    if (namespace !== '' && item.namespace !== namespace) return false;
    if (unhealthy && (item.health === 'healthy' || item.health === 'idle')) return false;
    const text = `${item.id} ${item.status} ${item.detail} ${item.node ?? ''}`.toLowerCase();
    return words.every((word) => text.includes(word));
  };
  const sources = new Map<string, string[]>();
  const found: string[] = [];
  for (const card of cards.values()) {
    for (const target of card.targets ?? []) append(sources, target, card.id);
    if (matches(card)) found.push(card.id);
    else {
      const matching = pods.get(card.id)?.filter(matches) ?? [];
      if (matching.length === 0) continue;
      found.push(card.id);
      pods.set(card.id, matching);
    }
  }
  const downstream = reachable(found, (id) => cards.get(id)?.targets);
  const upstream = reachable(found, (id) => sources.get(id));
  for (const id of cards.keys()) if (!downstream.has(id) && !upstream.has(id)) cards.delete(id);
}

/**
 * Places every card once, by namespace. A card shares its line with the first target that has no place yet. `isLimited`: the
 * user does not see everything, so a Service that is not among `items` may exist.
 */
export function layOut(items: ReadonlyMap<string, Item>, filter: Filter, isLimited = false): Layout {
  const { cards, pods } = cardsIn(items, isLimited);
  narrow(cards, pods, filter);
  const lines: Line[] = [];
  const lineOf = new Map<string, Line>();
  let top = 0;
  const addLine = (line: Omit<Line, 'top'>): Line => {
    lines.push({ ...line, top });
    top += line.height;
    return lines.at(-1)!;
  };
  const targetsOf = (card: Item): Item[] => (card.targets ?? []).flatMap((id) => cards.get(id) ?? []);
  const place = (card: Item, before: readonly Item[]): void => {
    let waiting = [...before, card];
    for (const target of targetsOf(card)) {
      if (lineOf.has(target.id) || target.namespace !== card.namespace) continue;
      place(target, waiting);
      waiting = [];
    }
    if (waiting.length === 0) return;
    const line = addLine({
      key: card.id,
      height: lineHeight,
      cards: [0, 1, 2].map((column) => waiting.find((each) => columnOf(each) === column)),
      pods: pods.get(card.id)?.sort(worstFirst) ?? [],
    });
    for (const { id } of waiting) lineOf.set(id, line);
  };

  const namespaces = new Map<string, Item[]>();
  for (const card of cards.values()) append(namespaces, card.namespace, card);
  for (const namespace of [...namespaces.keys()].sort()) {
    addLine({ key: namespace, height: headingHeight, heading: namespace, cards: [], pods: [] });
    for (const card of namespaces
      .get(namespace)!
      .sort((a, b) => columnOf(a) - columnOf(b) || byName(a, b) || (a.id < b.id ? -1 : 1)))
      if (!lineOf.has(card.id)) place(card, []);
  }
  const edges = [...cards.values()].flatMap((from) =>
    targetsOf(from).map((to) => ({ from, to, fromLine: lineOf.get(from.id)!, toLine: lineOf.get(to.id)! })),
  );
  return { lines, edges, height: top };
}
