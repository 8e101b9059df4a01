import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { sampleInCi } from '../../test/harness/short-form.ts';
import { projectFiles, projectRoot } from '../lib/project-files.ts';
import { bundleFastCheck, bundleTap, precompile } from './precompile.ts';
import { prepareQuickStart } from './quick-start.ts';
import { schedule } from './schedule.ts';
import { shareBundle } from './shared-bundle.ts';
import { shippedStack } from './shipped-stack.ts';
import { withSourcePositions } from './source-positions.ts';
import { type NodeArguments, type Run, type Stack, stackOf } from './suites.ts';
import { type Outcome, runTestProcess } from './test-process.ts';

type FileResult = Outcome & { readonly file: string };

interface RunResult {
  readonly name: string;
  readonly duration: string;
  readonly files: readonly FileResult[];
}

const timeoutMs = Number(process.env['TAP_TIMEOUT'] ?? 120) * 1000;
/** The most lines of each failed file in the summary, so that one long diff does not push the others out of a log's tail. */
const summaryLines = 100;

const since = (start: number): string => `${((performance.now() - start) / 1000).toFixed(1)} s`;

/** The seed of property tests: the same tree is tested the same way everywhere, and every change tries other inputs. */
function seedOfSources(): number {
  const hash = createHash('sha256');
  for (const file of projectFiles())
    if (/^(daemon|ctl|sdk|console|test|native|scripts)\/.*\.(ts|mjs|cc|h)$/.test(file))
      hash.update(readFileSync(join(projectRoot, file)));
  return hash.digest().readInt32BE();
}

/** Returns a new directory, which is removed when the run ends. */
function scratchDirectory(prefix: string): string {
  const directory = mkdtempSync(prefix);
  process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  return directory;
}

/** How the tests of a stack are started. */
interface Launch {
  readonly node: string;
  readonly flags: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

async function prepareLaunch(stack: Stack): Promise<Launch> {
  const isShipped = stack === 'shipped';
  const node = isShipped ? 'node' : process.execPath;
  const env = {
    ...process.env,
    ...(isShipped && (await shippedStack())),
    // The archive's Node.js can keep what it compiles, which saves half of the work of starting balsad, and a third for balsactl.
    NODE_COMPILE_CACHE: isShipped ? scratchDirectory(join(tmpdir(), 'balsa-compiled-')) : undefined,
    BALSA_TEST_STACK: stack,
  };
  const { flags, variables } = prepareQuickStart(node, env, scratchDirectory(join(tmpdir(), 'balsa-snapshot-')));
  return { node, flags, env: { ...env, ...variables } };
}

const launches: Partial<Record<Stack, Promise<Launch>>> = {};

const seedModule = '--import=./scripts/property-seed.mjs';

/** The archive's Node.js reads TypeScript itself, for a second less of CPU time in each process than tsx takes. */
const typeScriptFlags: Record<Stack, readonly string[]> = {
  host: ['--import=tsx'],
  shipped: ['--disable-warning=ExperimentalWarning'],
};

/** Compiles `files` into `outdir`, and returns Node's arguments for each. */
export async function precompiledArguments(files: readonly string[], outdir: string): Promise<NodeArguments> {
  const compiled = await precompile(projectRoot, files, outdir);
  await bundleTap(projectRoot, outdir);
  await bundleFastCheck(projectRoot, outdir);
  return (file) => [compiled(file)];
}

/** Compiles the files of all precompiled runs together, since they import mostly the same modules. */
async function precompileRuns(runs: readonly Run[]): Promise<readonly Run[]> {
  const needsCompiling = (run: Run): boolean => run.precompiled === true && run.nodeArguments === undefined;
  const files = runs.filter(needsCompiling).flatMap((run) => run.files);
  if (files.length === 0) return runs;
  mkdirSync(join(projectRoot, 'build'), { recursive: true });
  const outdir = scratchDirectory(join(projectRoot, 'build/tests-'));
  try {
    const nodeArguments = await precompiledArguments(files, outdir);
    await shareBundle(files.flatMap(nodeArguments), outdir);
    return runs.map((run) => (needsCompiling(run) ? { ...run, nodeArguments } : run));
  } catch (error) {
    // Through tsx, only the tests that import the broken file fail.
    console.log(`the tests run through tsx, as they do not compile: ${String(error)}`);
    return runs;
  }
}

async function launchOf(run: Run, stack: Stack): Promise<Launch> {
  launches[stack] ??= prepareLaunch(stack);
  const launch = await launches[stack];
  const env = { ...launch.env };
  // Unit tests reach only loopback, and Node.js 20 takes 80 ms of each start to read a system's CAs.
  if (run.precompiled) env['NODE_EXTRA_CA_CERTS'] = undefined;
  // Debian's kubectl stands in where there is no newer one.
  const oldKubectl = join(projectRoot, 'node_modules/.cache/balsa/kubectl-old/usr/bin');
  env['PATH'] = [...(run.path?.() ?? []), env['PATH'], oldKubectl].join(delimiter);
  if (run.path === undefined) return { ...launch, env };
  return { node: 'node', flags: [], env: { ...env, BALSA_TEST_QUICK_START: undefined } };
}

async function execute(run: Run): Promise<RunResult> {
  console.log(`== ${run.name}`);
  const start = performance.now();
  const queue = sampleInCi(run.files, run.partsInCi ?? 1).values();
  const files: FileResult[] = [];
  const work = async (): Promise<void> => {
    for (const file of queue) {
      const stack = stackOf(run, file);
      const { node, flags, env } = await launchOf(run, stack);
      const fileStart = performance.now();
      const common = { node, env, cwd: projectRoot, timeoutMs };
      const args = [...flags, ...(run.nodeArguments?.(file) ?? [...typeScriptFlags[stack], seedModule, file])];
      const scripts = [...new Set([file, ...args.slice(-1)])];
      const outcome = await runTestProcess({ ...common, args, scripts, lowPriority: run.background });
      const line = `${outcome.failed === 0 ? '  ok  ' : 'FAILED'} ${file} (${since(fileStart)}${stack === 'shipped' ? ', shipped stack' : ''})`;
      const details = outcome.details.map((text) => withSourcePositions(text, projectRoot));
      console.log([line, ...details].join('\n'));
      files.push({ file, ...outcome, details });
    }
  };
  await Promise.all(Array.from({ length: run.jobs ?? 1 }, work));
  return { name: run.name, duration: since(start), files };
}

/** Runs tests, and ends with each suite's duration, the failures again, and `N passed, N failed`. Returns the exit code. */
export async function runTests(runs: readonly Run[]): Promise<number> {
  process.env['BALSA_TEST_SEED'] ??= String(seedOfSources());
  const seed = `BALSA_TEST_SEED=${process.env['BALSA_TEST_SEED']}`;
  console.log(`property tests draw from ${seed}`);
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(130));
  const results = await schedule(await precompileRuns(runs), execute);

  // .ci/run moves all from this line on to the end of its own output.
  console.log('== summary');
  for (const { name, duration, files } of results)
    console.log(`${name.padEnd(20)} ${duration.padStart(8)}  ${files.length} file${files.length === 1 ? '' : 's'}`);
  for (const { name, files } of results)
    for (const { file, details } of files.filter(({ failed }) => failed > 0)) {
      console.log([`FAILED ${file} (${name}, ${seed})`, ...details.slice(0, summaryLines)].join('\n'));
      if (details.length > summaryLines) console.log(`(${details.length - summaryLines} more lines above)`);
    }
  const sum = (count: 'passed' | 'failed'): number =>
    results.flatMap(({ files }) => files).reduce((total, file) => total + file[count], 0);
  console.log(`${sum('passed')} passed, ${sum('failed')} failed`);
  return sum('failed') === 0 && sum('passed') > 0 ? 0 : 1;
}
