// One turn of one activity. Its choices follow from the seed, the activity and the round alone, so it can be repeated by itself.
import { createHash } from 'node:crypto';
import { Random } from '../simulation/random.ts';

const numberOf = (...parts: unknown[]): number => createHash('sha256').update(parts.join()).digest().readUInt32BE();

export interface Card<T> {
  readonly item: T;
  /** Grows by one each time that the item is dealt. It starts at a number of the item's own. */
  readonly turn: number;
}

export class Step {
  readonly random: Random;
  readonly round: number;
  /** What the actors have sent: the evidence for a finding that shows only afterwards. */
  readonly sent: unknown[] = [];
  readonly #seed: string;
  readonly #share: number;

  /** `share`: the part of its usual work that the step does. */
  constructor(seed: number, activity: string, round: number, share: number) {
    this.#share = share;
    this.#seed = `${seed} ${activity}`;
    this.round = round;
    this.random = new Random(numberOf(this.#seed, round));
  }

  /**
   * Returns this round's `count` items of a shuffled deck. No item comes again before all have come. `hand` stands in for the
   * round where a deck is not used in each.
   */
  deal<T>(deck: string, items: readonly T[], count: number, hand = this.round - 1): Card<T>[] {
    const random = new Random(numberOf(this.#seed, deck));
    const shuffled = items.map((item) => ({ item, order: random.below(2 ** 30) })).sort((a, b) => a.order - b.order);
    const size = Math.min(Math.ceil(count * this.#share), items.length);
    return Array.from({ length: size }, (_, i) => {
      const position = hand * size + i;
      const { item, order } = shuffled[position % items.length];
      return { item, turn: order + Math.floor(position / items.length) };
    });
  }

  /** Returns a value of the class whose turn it is. */
  valueFor(turn: number, classes: readonly (readonly string[])[]): string {
    return this.random.pick(classes[turn % classes.length]);
  }
}
