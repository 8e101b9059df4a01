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
