/** Formats a measured value with three significant digits. */
export const figure = (value: number): string => value.toLocaleString('en', { maximumSignificantDigits: 3 });

/** Formats how many times `a` is `b`. */
export const ratio = (a: number, b: number): string => (a > 0 && b > 0 ? `${(a / b).toFixed(1)}x` : '');

export function printRow(cells: readonly string[]): void {
  console.log(`| ${cells.join(' | ')} |`);
}

/** Starts a Markdown table whose columns after the first hold numbers. */
export function printHeader(columns: readonly string[]): void {
  console.log();
  printRow(columns);
  console.log(`|---|${'--:|'.repeat(columns.length - 1)}`);
}

/** Prints a paragraph. The blank line ends a table before it. */
export function printNote(text: string): void {
  console.log(`\n${text}`);
}

type Costs = ReadonlyMap<string, number> | undefined;

/** Prints costs, by the row's title, of Balsa and of a peer. A side that was not measured stays empty. */
export function printComparison(columns: readonly [string, string, string], ours: Costs, theirs: Costs): void {
  printHeader([...columns, 'ratio']);
  for (const title of (ours ?? theirs)?.keys() ?? []) {
    const costs = [ours?.get(title), theirs?.get(title)];
    const cells = costs.map((cost) => (cost === undefined ? '' : figure(cost)));
    printRow([title, ...cells, ratio(costs[1] ?? 0, costs[0] ?? 0)]);
  }
}
