// npm run test:coverage [-- <file>...]: runs the unit suite, or some of its files, and prints how much of the sources they execute.
// .c8rc.json says which sources count.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { projectFiles, projectRoot } from '../lib/project-files.ts';
import { say, setup } from '../setup.mjs';
import { precompiledArguments, runTests } from './runner.ts';
import { planRuns, type Run } from './suites.ts';

type Summary = Record<'lines' | 'branches', { readonly covered: number; readonly total: number }>;

const directory = join(projectRoot, 'build/coverage');
const compiled = join(directory, 'compiled');
const counts = join(directory, 'counts');
const recorder = 'scripts/test/record-coverage';

function plan(words: readonly string[]): Run[] {
  try {
    const runs = planRuns(words.length > 0 ? words : ['unit', 'slow-unit'], projectFiles());
    const other = runs.find((run) => !run.precompiled);
    if (other) throw new Error(`the suite ${other.name} cannot be measured: name unit tests, or nothing`);
    return runs;
  } catch (error) {
    say((error as Error).message);
    process.exit(2);
  }
}

async function runMeasured(runs: readonly Run[]): Promise<number> {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(counts, { recursive: true });
  // Every source is compiled, so that c8 also counts the files that no test loads.
  const sources = projectFiles().filter((file) => /^(daemon|ctl|sdk)\/.*(?<!\.test|\.d)\.ts$/.test(file));
  const tests = runs.flatMap((run) => run.files);
  const argumentsOf = await precompiledArguments([...sources, ...tests, `${recorder}.ts`], compiled);
  const preload = `--import=${pathToFileURL(join(compiled, `${recorder}.js`)).href}`;
  return runTests(runs.map((run) => ({ ...run, nodeArguments: (file) => [preload, ...argumentsOf(file)] })));
}

/** Writes the reports, and returns the summary of each source file. */
function report(): Map<string, Summary> {
  const directories = [`--temp-directory=${counts}`, `--reports-dir=${directory}`];
  const args = ['report', '--all', '--reporter=lcov', '--reporter=json-summary', ...directories];
  execFileSync(join(projectRoot, 'node_modules/.bin/c8'), args, { cwd: compiled, stdio: 'inherit' });
  const summaries: Record<string, Summary> = JSON.parse(readFileSync(join(directory, 'coverage-summary.json'), 'utf8'));
  // The other keys are the total, and compiled files without a source map, whose source has only types.
  const files = Object.entries(summaries).filter(([path]) => path.endsWith('.ts'));
  return new Map(files.map(([path, summary]) => [relative(projectRoot, path), summary]));
}

function printTable(files: ReadonlyMap<string, Summary>): void {
  const share = (folder: string, kind: keyof Summary): string => {
    const inside = [...files].filter(([file]) => file.startsWith(folder)).map(([, summary]) => summary[kind]);
    const sum = (field: 'covered' | 'total'): number => inside.reduce((count, part) => count + part[field], 0);
    return `${((100 * sum('covered')) / (sum('total') || 1)).toFixed(1)}% of ${String(sum('total')).padStart(6)}`;
  };
  const printRow = (name: string, lines: string, branches: string): void =>
    console.log(name.padEnd(22) + lines.padStart(18) + branches.padStart(18));
  const folders = [...files.keys()].flatMap((file) =>
    [/^[^/]+\//, /^daemon\/[^/]+\//].map((top) => top.exec(file)?.[0] ?? ''),
  );
  printRow('== coverage', 'lines', 'branches');
  for (const folder of [...new Set(folders)].sort())
    printRow(folder || 'all', share(folder, 'lines'), share(folder, 'branches'));
  console.log('Each line is in build/coverage/lcov-report/index.html');
}

const runs = plan(process.argv.slice(2));
if (process.env['BALSA_SKIP_SETUP'] !== '1') setup(['build', 'run', 'quick-test']);
process.exitCode = await runMeasured(runs);
printTable(report());
