/** A map as the evaluator takes it. That tells the type of a value by its `constructor`, so one with such a key has to be a `Map`. */
export function celMap(entries: Record<string, unknown>): object {
  return Object.hasOwn(entries, 'constructor') ? new Map(Object.entries(entries)) : entries;
}

/** A map of either form as a record. */
export function mapAsRecord(map: object): Readonly<Record<string, unknown>> {
  return map instanceof Map ? Object.fromEntries(map) : (map as Record<string, unknown>);
}
