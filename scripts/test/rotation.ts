// The full run takes more than a day, so it is a rotation: each run takes the jobs whose last pass is oldest.

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Random } from '../../test/rigs/simulation/random.ts';
import { type Cost, recordedCost } from './costs.ts';
import type { Job } from './jobs.ts';
import { coresOf } from './queue.ts';

/** The time is in UTC, to the minute. A commit with `+` had uncommitted changes. */
type LastPass = readonly [cpuSeconds: number, seconds: number, time: string, commit: string];

/** The seconds of a job that has never passed. */
const guesses = { rig: 1800, online: 900, withNodes: 180 };

export class Rotation {
  readonly #path: string;
  readonly #passes: Map<string, LastPass>;

  constructor(path = join(import.meta.dirname, 'rotation.json')) {
    this.#path = path;
    this.#passes = new Map(Object.entries(JSON.parse(readFileSync(path, 'utf8'))));
  }

  costOf(job: Job): Cost {
    const pass = this.#passes.get(job.name);
    if (pass !== undefined) return { cpuSeconds: pass[0], seconds: pass[1] };
    if (job.isUnit || job.tier !== 'full') return recordedCost(job.name);

    const seconds = job.rig ? guesses.rig : job.isOnline ? guesses.online : guesses.withNodes;
    return { cpuSeconds: seconds, seconds };
  }

  /** Sorts by the last pass. The seed orders the jobs that have never passed. */
  oldestFirst(jobs: readonly Job[], seed: number): Job[] {
    const random = new Random(seed);
    const timeOf = ({ name }: Job): string => this.#passes.get(name)?.[2] ?? '';
    return jobs
      .map((job) => ({ job, time: timeOf(job), rank: random.below(2 ** 32) }))
      .sort((a, b) => a.time.localeCompare(b.time) || a.rank - b.rank)
      .map(({ job }) => job);
  }

  /** Returns `required`, and each of `others` in their order that still fits into `seconds` on that many cores. */
  fill(required: readonly Job[], others: readonly Job[], seconds: number, cores: number): Job[] {
    const secondsOf = (job: Job): number => {
      const cost = this.costOf(job);
      return cost.seconds * Math.min(1, coresOf(job, cost) / cores);
    };
    const chosen = [...required];
    let left = required.reduce((rest, job) => rest - secondsOf(job), seconds);
    for (const job of others) {
      if (secondsOf(job) > left || this.costOf(job).seconds > seconds) continue;
      chosen.push(job);
      left -= secondsOf(job);
    }
    return chosen;
  }

  /** Writes the file at once, so that a run that is stopped keeps its passes. */
  recordPass(name: string, { cpuSeconds, seconds }: Cost, commit: string, now = new Date()): void {
    this.#passes.set(name, [Math.ceil(cpuSeconds), Math.ceil(seconds), now.toISOString().slice(0, 16), commit]);
    const rows = [...this.#passes].map(
      ([job, pass]) => `  ${JSON.stringify(job)}: [${pass.map((value) => JSON.stringify(value)).join(', ')}]`,
    );
    writeFileSync(`${this.#path}.new`, `{\n${rows.sort().join(',\n')}\n}\n`);
    renameSync(`${this.#path}.new`, this.#path);
  }
}
