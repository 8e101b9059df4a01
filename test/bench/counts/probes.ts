// Runs programs with probe.mjs, and reads their counts.

import { readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type Counts, median, minus, sum } from './counts.ts';

const repeatableV8 = [
  // Optimized code allocates less, from whichever moment the compiler's thread gets a core.
  '--max-opt=0',
  // Memory must be freed within a collection, where the probe sees it.
  '--single-threaded-gc',
  '--no-incremental-marking',
  // V8's own allocations for a function must end with the warm-up.
  '--no-flush-bytecode',
  '--no-lazy-feedback-allocation',
];

export type ProbeOptions = {
  readonly directory: string;
  readonly periodic: 'stopped' | 'running';
  /** How the paths of allocation profiles begin. Empty: no profiles. */
  readonly profile: string;
  readonly hooks?: 'pod';
};

/** Sends a command of probe.mjs, if any, and returns the totals. */
export type Probes = (command?: string) => Promise<Counts>;

/** `command` ends with Node's script. */
export function withProbe(command: readonly string[], options: ProbeOptions): string[] {
  const probe = new URL(`probe.mjs?${new URLSearchParams(options)}`, import.meta.url);
  const unset = ['NODE_OPTIONS', 'NODE_COMPILE_CACHE', 'NODE_EXTRA_CA_CERTS'].flatMap((name) => ['-u', name]);
  return [
    'env',
    ...unset,
    ...command.slice(0, -1),
    ...repeatableV8,
    '--expose-gc',
    `--import=${probe}`,
    ...command.slice(-1),
  ];
}

export const countsAtExit = (directory: string): Counts => JSON.parse(readFileSync(join(directory, '0.json'), 'utf8'));

function connectThread(path: string): Probes {
  const socket = connect(path);
  const lines = createInterface(socket)[Symbol.asyncIterator]();
  return async (command = 'read') => {
    socket.write(command);
    const { done, value } = await lines.next();
    if (done) throw new Error(`the thread of ${path} has ended`);
    return JSON.parse(value);
  };
}

/** Returns a reader of the totals of a running program's threads, less what the readings have cost. */
export async function connectProbes(directory: string): Promise<Probes> {
  const sockets = readdirSync(directory).filter((name) => name.endsWith('.sock'));
  const threads = sockets.map((name) => connectThread(join(directory, name)));
  const read: Probes = async (command) => sum(await Promise.all(threads.map((readThread) => readThread(command))));
  const readings: Counts[] = [];
  while (readings.length < 30) readings.push(await read());
  const cost = median(readings.slice(1).map((reading, index) => minus(reading, readings[index]!)));
  let spent = sum(readings.map(() => cost));
  return async (command) => {
    spent = sum([spent, cost]);
    return minus(await read(command), spent);
  };
}
