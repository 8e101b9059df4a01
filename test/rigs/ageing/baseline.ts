import { setTimeout as delay } from 'node:timers/promises';
import type { Cluster, Host } from './cluster.ts';
import { type Amounts, type Measure, measures } from './measures.ts';
import { roundName } from './round.ts';

/** Longer than anything is kept that only waits for a timer. */
const settleTimeoutMs = 200_000;

/**
 * Returns the names whose amounts have grown. One of a new name is no growth: it is made at the first use. Whatever has the name
 * of a deleted object has no allowance.
 */
function grown(baseline: Amounts | undefined, now: Amounts, allowance = 0): string[] {
  return [...now.keys()].filter((name) =>
    roundName.test(name)
      ? now.get(name) > (baseline?.get(name) ?? 0)
      : baseline !== undefined && now.get(name) > (baseline.get(name) ?? 1) + allowance,
  );
}

interface Row {
  readonly title: string;
  readonly measure: Measure;
  readonly host: Host;
  baseline?: Map<string, number>;
  last?: Amounts;
  /** What took long to return to its baseline in the last comparison. */
  slow?: string;
}

const sum = (amounts: Amounts): number => [...amounts.values()].reduce((a, b) => a + b, 0);

/** What the nodes hold when nothing of the rounds is left. */
export class Baseline {
  readonly #cluster: Cluster;
  readonly #rows: readonly Row[];

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#rows = Object.entries(measures).flatMap(([name, measure]) =>
      cluster.hosts
        .filter(({ role }) => role === 'server' || !measure.serverOnly)
        .map((host) => ({ title: `${host.role}'s ${name}`, measure, host })),
    );
  }

  /** Reads the measures that the first round must not raise. The others get their baseline from the first comparison. */
  async take(): Promise<void> {
    for (const row of this.#rows.filter(({ measure }) => measure.fromStart))
      row.baseline = new Map(await row.measure.read(row.host, this.#cluster));
  }

  /** Waits for every measure to return to its baseline, and describes what has not. That is added to the baseline, so only more growth is reported again. */
  async compare(): Promise<string[]> {
    const deadline = Date.now() + settleTimeoutMs;
    const findings: string[] = [];
    for (const row of this.#rows) {
      const names = await this.#settle(row, deadline);
      findings.push(
        ...names.map((name) => `${row.title}: ${name}: ${row.baseline?.get(name) ?? 0} -> ${row.last.get(name)}`),
      );
      row.baseline ??= new Map(row.last);
      for (const name of names) row.baseline.set(name, row.last.get(name));
    }
    return findings;
  }

  /** The totals of the last comparison: the server's, then the agent's. */
  summary(): string {
    const totals = (measure: Measure): number[] =>
      this.#rows.filter((row) => row.measure === measure).map(({ last }) => sum(last));
    return Object.entries(measures)
      .map(([name, measure]) => `${name} ${totals(measure).join('/')}`)
      .concat(this.#rows.flatMap(({ slow }) => slow ?? []))
      .join(', ');
  }

  async #settle(row: Row, deadline: number): Promise<string[]> {
    row.slow = undefined;
    for (const start = Date.now(); ;) {
      row.last = await row.measure.read(row.host, this.#cluster);
      const names = grown(row.baseline, row.last, row.measure.allowance);
      if (names.length === 0 || Date.now() > deadline) return names;
      const seconds = Math.round((Date.now() - start) / 1000);
      if (seconds >= 10) row.slow = `waited ${seconds} s for the ${row.title}: ${names.slice(0, 3)}`;
      await delay(2000);
    }
  }
}
