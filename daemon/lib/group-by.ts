/** Like `Map.groupBy`, which Node.js 20 lacks. Groups and their items keep the order of `items`. */
export function groupBy<T, K>(items: Iterable<T>, keyOf: (item: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (groups.get(key)?.push(item) === undefined) groups.set(key, [item]);
  }
  return groups;
}

/** Orders a list so that its groups take turns. A limit on the result then lets no group crowd out another. */
export function inTurns<T>(items: Iterable<T>, keyOf: (item: T) => unknown): T[] {
  const ranked = [...groupBy([...items], keyOf).values()].flatMap((group) =>
    group.map((item, turn) => ({ item, turn })),
  );
  return ranked.sort((a, b) => a.turn - b.turn).map(({ item }) => item);
}
