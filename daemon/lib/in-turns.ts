/** Orders a list so that its groups take turns. A limit on the result then lets no group crowd out another. */
export function inTurns<T>(items: Iterable<T>, keyOf: (item: T) => unknown): T[] {
  const ranked = [...Map.groupBy(items, keyOf).values()].flatMap((group) =>
    group.map((item, turn) => ({ item, turn })),
  );
  return ranked.sort((a, b) => a.turn - b.turn).map(({ item }) => item);
}
