import { readFileSync, writeFileSync } from 'node:fs';

export interface Cost {
  /** Of the job's processes and all that they started, containers included. */
  readonly cpuSeconds: number;
  /** The job's duration, less the time that it waited for a core. */
  readonly seconds: number;
}

/** By job: `[cpuSeconds, seconds]`. Jobs under three seconds are left out. */
const path = new URL('costs.json', import.meta.url);
const recorded: Record<string, [number, number]> = JSON.parse(readFileSync(path, 'utf8'));

/** A job without a record counts as short, and as keeping a core busy. */
export function recordedCost(name: string): Cost {
  const [cpuSeconds, seconds] = recorded[name] ?? [1, 1];
  return { cpuSeconds, seconds };
}

export function recordCost(name: string, { cpuSeconds, seconds }: Cost): void {
  recorded[name] = [Math.ceil(cpuSeconds), Math.ceil(seconds)];
  const rows = Object.entries(recorded)
    .filter(([, [, duration]]) => duration > 3)
    .map(([job, cost]) => `  ${JSON.stringify(job)}: [${cost.join(', ')}]`);
  writeFileSync(path, `{\n${rows.sort().join(',\n')}\n}\n`);
}
