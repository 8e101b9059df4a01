import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../lib/clock.ts';
import type { News } from './formats.ts';
import { type Ledger, type Observation, ProblemTimes } from './ledger.ts';
import type { LedgerStorage } from './ledger-storage.ts';

export interface AnnouncerOptions {
  readonly storage: LedgerStorage;
  readonly clock: Pick<Clock, 'now' | 'elapsed'>;
  /** Whether open problems are sent again each time. */
  readonly repeats: boolean;
  send(news: Omit<News, 'cluster'>): Promise<unknown>;
}

/** Tells a receiver of the problems that begin and end. What it has not accepted is sent again with the next observation. */
export class Announcer {
  readonly #options: AnnouncerOptions;
  readonly #times = new ProblemTimes();
  /** Kept beside the storage: a full disk is a problem to announce once, not with each observation. */
  #ledger: Ledger | undefined;
  #stored: Ledger | undefined;

  constructor(options: AnnouncerOptions) {
    this.#options = options;
  }

  async observe(observation: Observation): Promise<void> {
    const { storage, clock, repeats, send } = this.#options;
    this.#stored ??= await storage.read();
    const now = clock.now();
    const { ledger, began, ended } = this.#times.step(this.#ledger ?? this.#stored, observation, clock.elapsed(), now);

    const open = Object.values(ledger.open).filter(({ coveredBy }) => coveredBy === undefined);
    if (began.length + ended.length > 0 || (repeats && open.length > 0))
      await send({ now, isTest: false, began, ended, open });
    this.#ledger = ledger;

    if (isDeepStrictEqual(ledger, this.#stored)) return;
    await storage.write(ledger);
    this.#stored = ledger;
  }
}
