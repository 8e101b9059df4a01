import { setMaxListeners } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, relative } from 'node:path';
import { projectRoot } from '../lib/project-files.ts';
import { type Cost, recordedCost } from './costs.ts';
import { type Job, jobOfFile } from './jobs.ts';
import type { Launch } from './launch.ts';
import { coresOf, runQueue } from './queue.ts';
import { type Result, runJob } from './run-job.ts';
import { type Tier, tiers } from './tiers.ts';

export interface TimeLimit {
  /** These jobs come first, and always run to their end. */
  readonly required: readonly Job[];
  /** Any other job starts only if its cost fits into the rest of this time. */
  readonly seconds: number;
  /** If it still runs at this time, it is stopped. */
  readonly stopAtSeconds?: number;
}

export interface Run {
  readonly tier: Tier;
  readonly jobs: readonly Job[];
  readonly launch: Launch;
  readonly seed: number;
  /** Default: the cost in CI. */
  readonly costOf?: (job: Job) => Cost;
  readonly onPass?: (result: Result) => void;
  /** A line for each job that cannot run here. */
  readonly notRun?: readonly string[];
  readonly timeLimit?: TimeLimit;
  /** How many cores the queue fills. Default: three quarters of the machine's. */
  readonly cores?: number;
}

/** More failures than this have a common cause, and repeating all would only delay the report. */
const mostRepeats = 5;

export const defaultCores = 0.75 * availableParallelism();

/**
 * By tier, so that a failure of `npm test` shows early. The jobs that run alone come last, in the order given. Of the
 * others the longest come first, so that none runs alone at the end.
 */
function inTurns(jobs: readonly Job[], costOf: (job: Job) => Cost): Job[] {
  const byTurn = (a: Job, b: Job): number =>
    tiers.indexOf(a.tier) - tiers.indexOf(b.tier) || costOf(b).seconds - costOf(a).seconds;
  return [...jobs.filter(({ isOnline }) => !isOnline).sort(byTurn), ...jobs.filter(({ isOnline }) => isOnline)];
}

const lineOf = ({ name, failed, seconds, cpuSeconds }: Result): string =>
  `${failed === 0 ? '  ok  ' : 'FAILED'} ${name} (${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} CPU s)`;

const sum = (results: readonly Result[], field: 'passed' | 'failed' | 'cpuSeconds'): number =>
  results.reduce((total, result) => total + result[field], 0);

/** Runs a failed job's files again, each alone, to tell a steady fault from one that needs load or chance. */
async function repeatAlone(failure: Result, job: Job, run: (job: Job) => Promise<Result>): Promise<string[]> {
  const files = failure.failedFiles.slice(0, mostRepeats);
  const lines: string[] = [];
  for (const again of job.files.length > 1 ? files.map((file) => jobOfFile(file, job.stack)) : [job]) {
    console.log(`== again, alone: ${again.name}`);
    const { failed } = await run(again);
    lines.push(`${again.name} ${failed > 0 ? 'fails alone too' : 'passes alone, and still counts as failed'}`);
  }
  return lines;
}

/** Runs the jobs from one queue, and ends with the failures and `N passed, N failed`. Returns the exit code. */
export async function runTests(run: Run): Promise<number> {
  const {
    tier,
    jobs,
    launch,
    seed,
    cores = defaultCores,
    costOf = ({ name }) => recordedCost(name),
    timeLimit: { seconds: limitSeconds, required, stopAtSeconds } = { seconds: Number.POSITIVE_INFINITY, required: [] },
  } = run;
  const notRun = [...(run.notRun ?? [])];
  const results: Result[] = [];
  console.log(`BALSA_TEST_SEED=${seed}`);
  Object.assign(process.env, { BALSA_TEST_SEED: seed, BALSA_TEST_TIER: tier });
  const evidence = join(projectRoot, 'build/test-runs', new Date().toISOString().replaceAll(':', '-'));
  mkdirSync(evidence, { recursive: true });

  const interrupt = new AbortController();
  const { signal } = interrupt;
  setMaxListeners(0, signal);
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(name, () => interrupt.abort());

  const start = performance.now();
  const timeout = stopAtSeconds === undefined ? [] : [AbortSignal.timeout(1000 * stopAtSeconds)];
  const signalOfOthers = AbortSignal.any([signal, ...timeout]);
  setMaxListeners(0, signalOfOthers);
  let hasQuickFailed = false;
  const coresOfJob = (job: Job): number => coresOf(job, costOf(job));
  const others = jobs.filter((job) => !required.includes(job));
  await runQueue([...required, ...inTurns(others, costOf)], cores, coresOfJob, async (job) => {
    if (signal.aborted || (tier === 'ci' && job.tier !== 'quick' && hasQuickFailed)) return;
    if (!required.includes(job) && (performance.now() - start) / 1000 + costOf(job).seconds > limitSeconds) {
      notRun.push(`not run: ${job.name} does not fit into the time that is left`);
      return;
    }

    const jobSignal = required.includes(job) ? signal : signalOfOthers;
    const result = await runJob(job, launch, evidence, jobSignal);
    if (jobSignal.aborted) {
      notRun.push(`not run: ${job.name} was stopped, because the time was over`);
      return;
    }

    hasQuickFailed ||= job.tier === 'quick' && result.failed > 0;
    results.push(result);
    if (result.failed === 0) run.onPass?.(result);
    console.log([lineOf(result), ...(jobs.length > 1 ? result.details : [])].join('\n'));
  });
  const seconds = (performance.now() - start) / 1000;
  writeFileSync(join(evidence, 'results.json'), JSON.stringify(results, undefined, 2));

  const report: string[] = [];
  for (const [index, failure] of results.filter(({ failed }) => failed > 0).entries()) {
    const job = jobs.find(({ name }) => name === failure.name)!;
    report.push(`${lineOf(failure)} with BALSA_TEST_SEED=${seed}`, ...failure.details);
    const wasAlone = job.isOnline || (jobs.length === 1 && job.files.length <= 1);
    if (wasAlone || index >= mostRepeats || signal.aborted || timeout[0]?.aborted) continue;
    report.push(...(await repeatAlone(failure, job, (job) => runJob(job, launch, join(evidence, 'alone'), signal))));
  }
  if (signal.aborted) return 130;

  const cpuSeconds = sum(results, 'cpuSeconds');
  const percent = (100 * cpuSeconds) / seconds / availableParallelism();
  const usage = `${seconds.toFixed(0)} s and ${cpuSeconds.toFixed(0)} CPU s, ${percent.toFixed(0)}% of the machine`;
  console.log(
    ['== summary', ...report, ...notRun, `${usage}: ${relative(projectRoot, evidence)}/results.json`].join('\n'),
  );
  if (tier === 'ci' && hasQuickFailed && results.length < jobs.length)
    console.log(`${jobs.length - results.length} jobs did not start, as npm test failed`);
  console.log(`${sum(results, 'passed')} passed, ${sum(results, 'failed')} failed`);
  return sum(results, 'failed') === 0 && sum(results, 'passed') > 0 ? 0 : 1;
}
