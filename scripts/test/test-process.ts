import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { keepFixtures } from './fixtures.ts';

export interface Outcome {
  readonly passed: number;
  readonly failed: number;
  /** The failed assertions with their diffs, or why the process ended. */
  readonly details: readonly string[];
}

export interface TestProcess {
  readonly command: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** Until the file sets another with `t.setTimeout`. */
  readonly timeoutMs: number;
  /** How long after its timeout, which tap reports itself, a process is killed. */
  readonly graceMs?: number;
  /** If false, only the exit code counts. */
  readonly printsTap?: boolean;
  /** Gets all that the process prints, as it arrives. */
  readonly outputFile?: string;
  readonly signal?: AbortSignal;
}

/** Returns the `not ok` lines of TAP output, each with the YAML block below it. */
function failedAssertions(tap: string): string[] {
  let depth: number | undefined;
  return tap.split('\n').filter((line) => {
    const text = line.trimStart();
    const indent = line.length - text.length;
    if (depth !== undefined && indent <= depth && text !== '') depth = undefined;
    if (depth === undefined && text.startsWith('not ok')) depth = indent;
    const shown = (depth !== undefined && text !== '') || text.startsWith('# seed');
    if (text === '...' && indent === (depth ?? 0) + 2) depth = undefined;
    return shown;
  });
}

/** Runs one test file and reads its TAP. A process that crashes, hangs or reports nothing has failed, whatever it counted. */
export async function runTestProcess(test: TestProcess): Promise<Outcome> {
  const {
    command: [program, ...args],
    cwd,
    timeoutMs,
    graceMs = 10_000,
    printsTap = true,
    outputFile,
  } = test;
  // With TAP_CHILD_ID, tap leaves the counting to a parent.
  const env = { ...test.env, ...keepFixtures, TAP_TIMEOUT: String(timeoutMs / 1000), TAP_CHILD_ID: undefined };
  // Detached, so that a terminal's interrupt reaches only the runner, which then does not count the job as failed.
  const detached = test.signal !== undefined;
  const child = spawn(program!, args, {
    cwd,
    env,
    detached,
    stdio: ['ignore', 'pipe', 'pipe', printsTap ? 'ipc' : 'ignore'],
  });
  const kill = (): boolean => child.kill('SIGKILL');
  test.signal?.addEventListener('abort', kill);

  let tap = '';
  let stderr = '';
  child.stdout!.setEncoding('utf8').on('data', (chunk: string) => (tap += chunk));
  child.stderr!.setEncoding('utf8').on('data', (chunk: string) => (stderr = (stderr + chunk).slice(-4000)));
  if (outputFile !== undefined) {
    appendFileSync(outputFile, '');
    for (const output of [child.stdout!, child.stderr!])
      output.on('data', (chunk) => appendFileSync(outputFile, chunk));
  }

  let timer: NodeJS.Timeout | undefined;
  let timedOut = false;
  const killAfter = (ms: number): void => {
    clearTimeout(timer);
    if (ms > 0) timer = setTimeout(() => (timedOut = kill()), ms + graceMs).unref();
  };
  killAfter(timeoutMs);
  child.on('message', (message: { setTimeout?: unknown }) => {
    if (typeof message.setTimeout === 'number') killAfter(message.setTimeout);
  });

  const closed = new Promise((resolve) => child.on('close', resolve));
  const [code, signal] = (await once(child, 'exit')) as [number | null, string | null];
  clearTimeout(timer);
  // A process that the test has left behind may hold the pipes open.
  await Promise.race([closed, delay(graceMs, undefined, { ref: false })]);
  child.stdout!.destroy();
  child.stderr!.destroy();
  test.signal?.removeEventListener('abort', kill);
  if (!printsTap && code === 0) return { passed: 1, failed: 0, details: [] };

  const summary = [...tap.matchAll(/^# \{ total: \d+(.*)\}/gm)].at(-1)?.[1];
  const count = (word: string): number => Number(new RegExp(`${word}: (\\d+)`).exec(summary ?? '')?.[1] ?? 0);
  const [passed, failed] = [count('pass'), count('fail')];
  if (code === 0 && summary !== undefined && failed === 0) return { passed, failed, details: [] };
  const details = printsTap ? failedAssertions(tap) : tap.trimEnd().split('\n').slice(-40);
  if (timedOut) details.push('the process was still running after its timeout, and was killed');
  else if (failed === 0)
    details.push(
      `the process ended with ${signal ?? `exit code ${code}`}${summary || !printsTap ? '' : ' and no result'}`,
    );
  if (stderr.trim() !== '') details.push('the end of its stderr:', ...stderr.trimEnd().split('\n'));
  return { passed, failed: Math.max(failed, 1), details };
}
