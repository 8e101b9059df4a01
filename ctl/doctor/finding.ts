export type Verdict = 'ok' | 'warning' | 'failure';

export interface Judgement {
  readonly verdict: Verdict;
  readonly found: string;
  /** The remedy. Empty if the check passed. */
  readonly advice: string;
}

export interface Finding extends Judgement {
  readonly check: string;
}

export const ok = (found: string): Judgement => ({ verdict: 'ok', found, advice: '' });
export const warning = (found: string, advice: string): Judgement => ({ verdict: 'warning', found, advice });
export const failure = (found: string, advice: string): Judgement => ({ verdict: 'failure', found, advice });
