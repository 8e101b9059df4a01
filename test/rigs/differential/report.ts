import { type KnownDifference, reasonFor } from './known-differences.ts';

/** What is left of a line without its values and with only the end of its path: the same fault has the same. */
const signature = (line: string) =>
  line
    .replace(/\[[^\] ]*\]/g, '')
    .replace(/(value|found): ("(\\.|[^"\\])*"|[{[].*[}\]]|[-\w]+)/s, '$1')
    .replace(/\\?"[^" ]*"|\d+/g, '')
    .replace(/[^ ]*(\.[^. ]+\.[^. ]+)/, '$1')
    .slice(0, 160);

/** Counts the requests that were compared, and prints differences that are not known. */
export class Report {
  readonly #counts = { same: 0, known: 0, unknown: 0 };
  readonly #known = new Map<KnownDifference, number>();
  readonly #seen = new Set<string>();

  readonly #reasonFor: typeof reasonFor;

  /** Only the first example of each difference is printed. */
  isBrief = false;

  constructor(knownReason = reasonFor) {
    this.#reasonFor = knownReason;
  }

  get isClean(): boolean {
    return this.#counts.unknown === 0 && this.#counts.same > 0;
  }

  add(title: string, lines: readonly string[]): void {
    const reasons = lines.map((line) => this.#reasonFor(title, line));
    for (const reason of new Set(reasons)) if (reason) this.#known.set(reason, (this.#known.get(reason) ?? 0) + 1);
    const unknown = lines.filter((_, index) => reasons[index] === undefined);
    this.#counts[lines.length === 0 ? 'same' : unknown.length === 0 ? 'known' : 'unknown']++;
    // Once for each kind: tables and generations differ in the same words for other reasons.
    const mark = (line: string) => `${/\w+#/.exec(title)} ${signature(line)}`;
    const news = unknown.filter((line) => !this.isBrief || (!this.#seen.has(mark(line)) && this.#seen.add(mark(line))));
    if (news.length > 0) console.log([title, ...news.map((line) => `  ${line.replaceAll('\n', '\\n')}`)].join('\n'));
  }

  printSummary(): void {
    for (const [{ why }, count] of this.#known) console.log(`${String(count).padStart(6)} ${why}`);
    const { same, known, unknown } = this.#counts;
    console.log(`${same} answers are the same, ${known} differ in known ways, ${unknown} in others`);
  }
}
