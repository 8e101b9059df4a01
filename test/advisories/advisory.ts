/** A test, by its file and its title. */
export type TestName = readonly [file: string, title: string];

export type Verdict =
  /** Balsa's defaults prevent the fault, or a mistake of its kind in our code. */
  | { readonly outcome: 'guarded'; readonly test: TestName }
  /** Possible by default. `how` says what Balsa does and names the setting that closes it, which the test covers. */
  | { readonly outcome: 'open'; readonly how: string; readonly test: TestName }
  | { readonly outcome: 'inapplicable'; readonly why: string };

export type Advisory = Verdict & { readonly id: string; readonly summary: string };

/** Summaries by identifier. */
type Summaries = Readonly<Record<string, string>>;

const rows = (verdict: Verdict, summaries: Summaries): Advisory[] =>
  Object.entries(summaries).map(([id, summary]) => ({ id, summary, ...verdict }));

export const guarded = (file: string, title: string, summaries: Summaries): Advisory[] =>
  rows({ outcome: 'guarded', test: [file, title] }, summaries);

export const open = (how: string, test: TestName, summaries: Summaries): Advisory[] =>
  rows({ outcome: 'open', how, test }, summaries);

export const inapplicable = (why: string, summaries: Summaries): Advisory[] =>
  rows({ outcome: 'inapplicable', why }, summaries);
