// Most of the tests' CPU time goes to starting programs. These settings make a start cheaper; test/harness/quick-start.ts reads them.
import { execFileSync } from 'node:child_process';
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot } from '../lib/project-files.ts';
import { nodeOptions } from '../node-options.mjs';

/** V8 starts with a heap that needs no collection, and does not wait for helper threads that have no free core. */
const largeInitialHeap = ['--initial-old-space-size=128', '--min-semi-space-size=16', '--no-parallel-scavenge'];

/** V8 optimizes only what runs for long, since most of the tests' processes end before that pays. Each V8 has some of these flags. */
const lateOptimization = {
  '--interrupt-budget': 1_000_000,
  '--invocation-count-for-maglev': 4000,
  '--invocation-count-for-turbofan': 45_000,
};

/** V8 keeps the snapshot's hash seed, instead of computing a new one and rebuilding its tables. */
const keptHashSeed = '--no-rehash-snapshot';

export interface QuickStart {
  /** Node's flags for a test's process. */
  readonly flags: readonly string[];
  readonly variables: NodeJS.ProcessEnv;
}

/** Prepares snapshots in `directory` for the Node.js at `node`, and its compile cache if `env` names one. */
export function prepareQuickStart(node: string, env: NodeJS.ProcessEnv, directory: string): QuickStart {
  const run = (...args: string[]) => execFileSync(node, args, { env });
  // Some tests run programs as another user.
  chmodSync(directory, 0o755);
  const emptyScript = join(directory, 'empty.js');
  writeFileSync(emptyScript, '');
  const v8Options = String(run('--v8-options'));
  const optimizationFlags = Object.entries(lateOptimization)
    .filter(([name]) => v8Options.includes(`  ${name} `))
    .map(([name, value]) => `${name}=${value}`);
  // Node.js compiles its own modules at each start, unless it has a snapshot that was built with the same V8 flags.
  const withSnapshot = (name: string, otherFlags: readonly string[]): string[] => {
    const flags = [...largeInitialHeap, ...optimizationFlags, keptHashSeed, `--snapshot-blob=${join(directory, name)}`];
    run(...otherFlags, ...flags, '--build-snapshot', emptyScript);
    return flags;
  };
  const flags = withSnapshot('any-program', []);
  const balsadFlags = withSnapshot('balsad', nodeOptions);

  const cache = env['NODE_COMPILE_CACHE'];
  if (cache !== undefined) {
    const balsad = join(projectRoot, 'dist/balsad.js');
    const compileAll = join(projectRoot, 'scripts/test/eager-code-cache.ts');
    run(...nodeOptions, ...balsadFlags, balsad, '--version');
    run(...nodeOptions, ...balsadFlags, '--experimental-vm-modules', '--no-warnings', compileAll, balsad, cache);
  }
  const version = String(run('--version')).trim();
  return {
    flags,
    variables: { BALSA_TEST_QUICK_START: JSON.stringify({ version, flags, balsadFlags }) },
  };
}
