const seconds: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400, y: 365 * 86_400 };
const collator = new Intl.Collator('en', { numeric: true });

/** The amount that a cell of the server's table states: a number, an age such as `3h5m`, or a size such as `2Gi`. */
export function sortKeyOf(cell: string): number | string {
  if (/^(\d+[smhdy]){1,2}$/.test(cell))
    return [...cell.matchAll(/(\d+)(\D)/g)].reduce(
      (sum, [, count, unit = '']) => sum + Number(count) * seconds[unit]!,
      0,
    );
  // A count of restarts is followed by the time of the last.
  const [, amount, prefix = ' ', binary] = /^(-?\d+(?:\.\d+)?)(?:([KMGTP])(i?))?(?: \(.*\))?$/.exec(cell) ?? [];
  return amount === undefined ? cell : Number(amount) * (binary ? 1024 : 1000) ** ' KMGTP'.indexOf(prefix);
}

/** Text comes before amounts. */
export function compareKeys(a: number | string, b: number | string): number {
  if (typeof a === 'number') return typeof b === 'number' ? a - b : 1;
  return typeof b === 'number' ? -1 : collator.compare(a, b);
}
