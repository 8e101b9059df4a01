import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { within } from '../../../lib/bounded-wait.ts';
import { spawnTethered } from '../../../lib/supervisor/spawn-child.ts';
import { type Exit, ResticError } from './errors.ts';
import { noteResticStart } from './start-up-memory.ts';

const keptStderrLines = 20;
const maxStderrLineLength = 8192;
/** restic quotes what an agent has put into its repository. The list of snapshots is one line. */
const maxLineBytes = { stdout: 64 << 20, stderr: 1 << 20 };
/** How long restic gets after SIGINT to remove its lock. */
const interruptTimeoutMs = 3000;
const killTimeoutMs = 2000;

export interface ProcessOptions {
  readonly env: Readonly<Record<string, string>>;
  readonly cwd?: string | undefined;
  readonly signal: AbortSignal;
  /** An exception ends the process, and is the result. */
  onLine(line: string, stream: 'stdout' | 'stderr'): void;
}

/** readline would collect a line of any length. */
function limitLines(input: Readable, maxBytes: number, onExcess: () => void): void {
  let lineBytes = 0;
  input.on('data', (chunk: Buffer) => {
    const newline = chunk.lastIndexOf('\n');
    lineBytes = newline === -1 ? lineBytes + chunk.length : chunk.length - newline;
    if (lineBytes <= maxBytes) return;
    input.destroy();
    onExcess();
  });
}

/** Runs a command that ends with this process, and keeps only the end of its standard error. */
export async function runProcess([program = '', ...args]: readonly string[], options: ProcessOptions): Promise<Exit> {
  const { env, cwd = '/', onLine } = options;
  const refusal = new AbortController();
  const signal = AbortSignal.any([options.signal, refusal.signal]);
  signal.throwIfAborted();
  const child = spawnTethered({ program, args, cwd, env });
  await once(child, 'spawn');
  noteResticStart();
  const stderr: string[] = [];
  for (const stream of ['stdout', 'stderr'] as const) {
    limitLines(child[stream]!, maxLineBytes[stream], () =>
      refusal.abort(new ResticError('Failed', 'restic wrote too long a line')),
    );
    createInterface({ input: child[stream]!, crlfDelay: Infinity }).on('line', (line) => {
      if (
        stream === 'stderr' &&
        !line.startsWith('\t') &&
        stderr.push(line.slice(0, maxStderrLineLength)) > keptStderrLines
      )
        stderr.shift();
      try {
        onLine(line, stream);
      } catch (error) {
        refusal.abort(error);
      }
    });
  }
  // The tether then kills what the program has left behind, such as ssh.
  child.on('exit', () => child.stdin?.destroy());
  const closed = new Promise((resolve) => child.once('close', resolve));
  try {
    signal.throwIfAborted();
    await once(child, 'close', { signal });
  } catch (error) {
    child.kill('SIGINT');
    await within(interruptTimeoutMs, closed, { ref: false });
    child.stdin?.destroy();
    await within(killTimeoutMs, closed, { ref: false });
    for (const pipe of child.stdio) pipe?.destroy();
    child.unref();
    throw signal.aborted ? signal.reason : error;
  }
  refusal.signal.throwIfAborted();
  return { exitCode: child.exitCode, signal: child.signalCode, stderr };
}
