// npm test: installs and builds what the chosen tests need, and runs them. tiers.ts says which test runs when.
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { relative, resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { fetched } from '../../test/harness/fetched-programs.ts';
import { projectFiles, projectRoot } from '../lib/project-files.ts';
import { say, setup } from '../setup.mjs';
import { findSourceCommit } from '../source-commit.ts';
import { recordCost } from './costs.ts';
import { gateJobs, gateLimit } from './gate.ts';
import { inBatches, type Job, selectJobs } from './jobs.ts';
import { prepareLaunch } from './launch.ts';
import { missingFor } from './outside-programs.ts';
import { Rotation } from './rotation.ts';
import type { Result } from './run-job.ts';
import { defaultCores, type Run, runTests } from './runner.ts';
import { canIsolate } from './sandbox.ts';
import { type Stack, stacks } from './tiers.ts';

function positiveInteger(text: string): number {
  if (!/^[1-9]\d{0,8}$/.test(text)) throw new InvalidArgumentError('Give a whole number from 1 to 999999999.');
  return Number(text);
}

const seedOption = new Option('--seed <n>', 'default: 1, and a new seed for each full run');
const minutesOption = new Option(
  '--minutes <n>',
  'the jobs of --full whose last pass is oldest, and that fit this time',
);
const gateOption = new Option('--gate', 'what a release must pass beside CI, in at most 90 minutes');
const program = new Command('npm test --')
  .argument('[subject...]', "CI's tests of these subjects or folders, or these files; default: the quick tests")
  .option('--ci', "types and lint, and then all of CI's tests")
  .addOption(new Option('--full', 'every test and rig, with all cases; records each pass').conflicts('ci'))
  .addOption(minutesOption.argParser(positiveInteger).implies({ full: true }).conflicts('ci'))
  .addOption(gateOption.implies({ full: true }).conflicts(['ci', 'minutes']))
  .addOption(seedOption.env('BALSA_TEST_SEED').argParser(positiveInteger))
  .addOption(new Option('--stack <name>', 'the Node.js, containerd and HAProxy to test on').choices(stacks))
  .option('--cores <n>', "how many cores to fill; default: three quarters of the machine's", positiveInteger)
  .option('--list', 'print the jobs instead of running them')
  .addOption(new Option('--record', "write the jobs' costs to scripts/test/costs.json").conflicts('full'))
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .parse();
type Options = Partial<
  Record<'ci' | 'full' | 'gate' | 'list' | 'record', true> & Record<'seed' | 'cores' | 'minutes', number>
>;
const options = program.opts<Options & { stack?: Stack }>();
const words = program.args.map((word) => (/^[./]/.test(word) ? relative(projectRoot, resolve(word)) : word));
const tier = options.full ? 'full' : options.ci || words.length > 0 ? 'ci' : 'quick';

const seed = options.seed ?? (options.full ? randomInt(2, 1_000_000) : 1);
const cores = options.cores ?? defaultCores;
const rotation = new Rotation();

function select(): Job[] {
  try {
    const jobs = selectJobs({ tier, words, stack: options.stack }, projectFiles());
    // The full run shows that no unit test depends on its batch.
    return tier === 'full' ? jobs : inBatches(jobs);
  } catch (error) {
    return program.error((error as Error).message);
  }
}

/** Returns the jobs to run, and a line for each job that lacks a program. */
function plan(): Pick<Run, 'timeLimit'> & { jobs: Job[]; notRun: string[] } {
  if (!options.full) return { jobs: select(), notRun: [] };

  const required = options.gate ? gateJobs(seed) : [];
  const isOther = ({ name }: Job): boolean => !required.some((job) => job.name === name);
  const others = rotation.oldestFirst(select(), seed).filter(isOther);
  const canRun = (job: Job): boolean => missingFor(job).length === 0;
  const notRun = [...required, ...others]
    .filter((job) => !canRun(job))
    .map((job) => `not run: ${job.name} lacks ${missingFor(job).join(', ')}`);

  const limit = options.gate ? gateLimit : { seconds: 60 * (options.minutes ?? Number.POSITIVE_INFINITY) };
  const timeLimit = { ...limit, required: required.filter(canRun) };
  return { jobs: rotation.fill(timeLimit.required, others.filter(canRun), limit.seconds, cores), notRun, timeLimit };
}

/** Returns the function that writes down a job's pass. */
function recorder(): ((result: Result) => void) | undefined {
  if (!options.full) return options.record && ((result) => recordCost(result.name, result));
  const { hash, isDirty } = findSourceCommit(projectRoot, ['scripts/test/rotation.json']);
  return (result) => rotation.recordPass(result.name, result, `${hash.slice(0, 8)}${isDirty ? '+' : ''}`);
}

async function checkSources(): Promise<void> {
  const passes = async (script: string): Promise<boolean> => {
    const [code] = await once(
      spawn('npm', ['run', '--silent', script], { cwd: projectRoot, stdio: 'inherit' }),
      'exit',
    );
    console.log(`${code === 0 ? '  ok  ' : 'FAILED'} npm run ${script}`);
    return code === 0;
  };
  const checks = await Promise.all(['typecheck', 'lint'].map(passes));
  const failed = checks.filter((passed) => !passed).length;
  if (failed === 0) return;

  console.log(`${checks.length - failed} passed, ${failed} failed`);
  process.exit(1);
}

const { jobs, notRun, timeLimit } = plan();
if (options.list || jobs.length === 0) {
  console.log([...jobs.map(({ name }) => name), ...notRun].join('\n') || 'no job fits that time');
  process.exitCode = options.list ? 0 : 1;
} else {
  const setsUp = process.env['BALSA_SKIP_SETUP'] !== '1';
  if (options.ci) {
    // The checks need the generated code, but no compiler.
    if (setsUp) setup(['test', 'bundles']);
    await checkSources();
  }
  const isQuick = jobs.every((job) => job.tier === 'quick' || job.isUnit);
  if (setsUp) setup(['build', 'run', isQuick ? 'quick-test' : 'test']);
  if (setsUp && !isQuick) for (const fetchProgram of Object.values(fetched)) fetchProgram();
  if (!canIsolate) say('without root, the tests get no namespaces of their own, and those with real nodes fail');

  const costOf = options.full ? (job: Job) => rotation.costOf(job) : undefined;
  const launch = await prepareLaunch(jobs);
  process.exitCode = await runTests({ tier, jobs, launch, seed, cores, costOf, onPass: recorder(), notRun, timeLimit });
}
