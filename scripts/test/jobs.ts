import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { own } from '../../daemon/lib/own-keys.ts';
import { rigs } from '../../test/rigs/table.ts';
import { projectRoot } from '../lib/project-files.ts';
import {
  isListed,
  processWideState,
  type Stack,
  stackOf,
  stacks,
  subjects,
  type Tier,
  tierOf,
  tiers,
} from './tiers.ts';

/** One process of a run: a test file, a batch of unit test files, or a rig. */
export interface Job {
  readonly name: string;
  readonly files: readonly string[];
  /** The arguments of `npm run rig`, for a job without files. */
  readonly rig?: readonly string[];
  readonly tier: Tier;
  readonly stack: Stack;
  readonly isUnit: boolean;
  readonly isOnline: boolean;
}

export interface Selection {
  readonly tier: Tier;
  /** Subjects, folders, files and the names of rigs' jobs. Without any, the whole tier runs. A file that is named runs whatever its tier. */
  readonly words: readonly string[];
  readonly stack?: Stack;
}

export const jobOfFile = (file: string, stack = stackOf(file)): Job => ({
  name: stack === stackOf(file) ? file : `${file} --stack=${stack}`,
  files: [file],
  tier: tierOf(file),
  stack,
  isUnit: isListed('unit', file),
  isOnline: isListed('online', file),
});

function isAbout(word: string, file: string): boolean {
  if (word === 'unit') return isListed('unit', file);
  if (word.includes('/')) return `${file}/`.startsWith(join(word, '/'));

  const names = file.replace(/\.test\.ts$/, '').split('/');
  return [word, ...(own(subjects, word) ?? [])].some((name) => names.includes(name));
}

export const jobOfRig = (rig: readonly string[]): Job => ({
  name: `rig ${rig.join(' ')}`,
  files: [],
  rig,
  tier: 'full',
  stack: 'host',
  isUnit: false,
  isOnline: true,
});

function rigJobs(word: string | undefined): Job[] {
  return rigs.flatMap(({ name, subjects, fullRun }) =>
    fullRun
      .map((args) => jobOfRig([name, ...args]))
      .filter((job) => word === undefined || ['rigs', name, job.name, ...subjects].includes(word)),
  );
}

/** Returns the jobs of a selection, one for each file. `files` are the project's. Throws on a word that selects nothing. */
export function selectJobs({ tier, words, stack }: Selection, files: readonly string[]): Job[] {
  const isInTier = (file: string): boolean => tiers.indexOf(tierOf(file)) <= tiers.indexOf(tier);
  const stacksOf = (file: string): readonly (Stack | undefined)[] =>
    tier === 'full' && stack === undefined && isListed('everyStack', file) ? stacks : [stack];

  const jobsOf = (word?: string): Job[] => {
    const tests = files.filter((file) => file.endsWith('.test.ts') && (word === undefined || isAbout(word, file)));
    const jobs = tests
      .filter((file) => file === word || isInTier(file))
      .flatMap((file) => stacksOf(file).map((stack) => jobOfFile(file, stack)))
      .concat(tier === 'full' ? rigJobs(word) : []);
    if (jobs.length > 0) return jobs;

    if (tests.length + rigJobs(word).length > 0)
      throw new Error(`only the full run has it: npm run test:full -- ${word}`);
    throw new Error(`no test is about ${word}: name a test file, a folder, or a subject such as kubelet`);
  };
  const jobs = words.length === 0 ? jobsOf() : words.flatMap(jobsOf);
  return [...new Map(jobs.map((job) => [job.name, job])).values()];
}

function batchOf({ files: [file = ''], isUnit, tier }: Job): string | undefined {
  if (!isUnit || tier !== 'quick') return undefined;
  const source = readFileSync(join(projectRoot, file), 'utf8');
  if (processWideState.some((pattern) => pattern.test(source))) return undefined;

  const depth = file.startsWith('daemon/') ? 2 : 1;
  return `${dirname(file).split('/').slice(0, depth).join('/')}/`;
}

/** Joins the quick unit tests of each component into one job, since most take longer to load than to run. */
export function inBatches(jobs: readonly Job[]): Job[] {
  const batches = new Map<string, Job>();
  for (const job of jobs) {
    const name = batchOf(job) ?? job.name;
    const batch = batches.get(name);
    batches.set(name, batch === undefined ? job : { ...batch, name, files: [...batch.files, ...job.files] });
  }
  return [...batches.values()];
}
