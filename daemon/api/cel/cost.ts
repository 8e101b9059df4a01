import { CelCostError } from './errors.ts';

/**
 * What expressions may cost. Kubernetes counts steps of evaluation and gives up on an expression after a million (about a
 * tenth of a second) and on an object after ten million: no rule of a user's may hold up the API.
 */
export const callLimit = 1_000_000;
export const objectLimit = 10_000_000;

/** Steps for making a literal, whatever it holds. */
export const creationCosts = { list: 10, map: 30, message: 40 } as const;

/** Zero times what has no limit is zero. */
export const times = (left: number, right: number): number => (left === 0 || right === 0 ? 0 : left * right);

/** Steps for reading so many characters. */
export const reading = (length: number): number => Math.ceil(length * 0.1);

/** Steps for matching a text with a pattern, by their lengths. */
export const matching = (length: number, pattern: number): number =>
  times(reading(length + 1), Math.ceil(pattern * 0.25));

/** What is left for all expressions about one object. */
export class CostBudget {
  #left: number;

  constructor(limit: number = objectLimit) {
    this.#left = limit;
  }

  get isSpent(): boolean {
    return this.#left < 0;
  }

  charge(cost: number): void {
    this.#left -= cost;
  }
}

/** Of the expression that is being evaluated: that never waits, so there is one at a time. */
let spent = 0;

/** Counts steps, and ends the evaluation at its limit. To be called before the work is done. */
export function spend(cost: number): void {
  spent += cost;
  if (spent > callLimit) throw new CelCostError();
}

/** Runs one evaluation, which may be within another, and charges `budget` with it. */
export function metered<T>(evaluate: () => T, budget: CostBudget | undefined): T {
  const outer = spent;
  spent = 0;
  try {
    return evaluate();
  } finally {
    budget?.charge(spent);
    spent = outer;
  }
}
