import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { projectRoot } from '../lib/project-files.ts';
import type { Job } from './jobs.ts';
import { bundleFastCheck, bundleTap, precompile, writeBatch } from './precompile.ts';
import { shippedStack } from './shipped-stack.ts';
import type { Stack } from './tiers.ts';

/** Returns a job's command line, which ends with a test's script, and its variables. */
export type Launch = (job: Job) => { readonly command: readonly string[]; readonly env: NodeJS.ProcessEnv };

/** For measuring coverage: where the compiled files stay, more files to compile, and a module that each test loads first. */
export interface Instrumentation {
  readonly outdir: string;
  readonly sources: readonly string[];
  readonly preload: string;
}

/** Returns a new directory, which is removed when the run ends. */
function scratchDirectory(): string {
  mkdirSync(join(projectRoot, 'build'), { recursive: true });
  const directory = mkdtempSync(join(projectRoot, 'build/tests-'));
  process.on('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  return directory;
}

const variablesOfStack: Record<Stack, () => Promise<NodeJS.ProcessEnv>> = {
  host: async () => ({}),
  // The archive's Node.js reads the tests' TypeScript itself, and can keep what it compiles. A node's balsad does not get the cache.
  shipped: async () => ({ ...(await shippedStack()), NODE_COMPILE_CACHE: scratchDirectory() }),
};

const withoutTsx = ['--disable-warning=ExperimentalWarning', '--import=./scripts/test/resolve-tap.ts'];

/** Debian's kubectl stands in where there is no newer one. */
const oldKubectl = join(projectRoot, 'node_modules/.cache/balsa/kubectl-old/usr/bin');

/** Installs the stacks of `jobs`, and compiles their unit tests. */
export async function prepareLaunch(jobs: readonly Job[], instrumentation?: Instrumentation): Promise<Launch> {
  const variables = new Map<Stack, NodeJS.ProcessEnv>();
  for (const { stack } of jobs) if (!variables.has(stack)) variables.set(stack, await variablesOfStack[stack]());

  const outdir = instrumentation?.outdir ?? scratchDirectory();
  const unitTests = jobs.flatMap((job) => (job.isUnit ? job.files : []));
  const compiled = await precompile(projectRoot, [...unitTests, ...(instrumentation?.sources ?? [])], outdir);
  await Promise.all([bundleTap(projectRoot, outdir), bundleFastCheck(projectRoot, outdir)]);
  const preload = instrumentation === undefined ? [] : [`--import=${compiled(instrumentation.preload)}`];

  function nodeArguments({ files, rig, isUnit, stack }: Job): string[] {
    if (rig !== undefined) return ['--import=tsx', 'test/rigs/main.ts', ...rig];
    if (isUnit) return [...preload, files.length > 1 ? writeBatch(outdir, files, compiled) : compiled(files[0]!)];

    const typeScript = stack === 'shipped' ? withoutTsx : ['--import=tsx'];
    return [...typeScript, '--import=./scripts/property-seed.mjs', ...files];
  }

  return (job) => {
    const env: NodeJS.ProcessEnv = { ...process.env, ...variables.get(job.stack), BALSA_TEST_STACK: job.stack };
    env['PATH'] = [env['PATH'], oldKubectl].join(delimiter);
    // The host's CAs have signed no server that the job can reach, and Node.js takes 80 ms of each start to read them.
    if (!job.isOnline) env['NODE_EXTRA_CA_CERTS'] = undefined;
    return { command: [job.stack === 'host' ? process.execPath : 'node', ...nodeArguments(job)], env };
  };
}
