import { spawnSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { machine } from 'node:os';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { fetched } from '../../harness/fetched-programs.ts';

const root = join(import.meta.dirname, '../../..');
const sources = join(root, 'test/rigs/fuzz/targets');

export const targets = readdirSync(sources).map((file) => file.replace(/\.ts$/, ''));

/** Jazzer.js's addon needs glibc 2.38. Where the host's is older, Node runs with the libraries of Debian 13. */
function nodeCommand(): string[] {
  const { header } = process.report.getReport() as { header: { glibcVersionRuntime: string } };
  if (Number(header.glibcVersionRuntime.split('.')[1]) >= 38) return [process.execPath];
  const system = fetched.newerLibc();
  const libraries = join(system, 'usr/lib', `${machine()}-linux-gnu`);
  const loader = readdirSync(libraries).find((name) => name.startsWith('ld-linux'))!;
  return [join(libraries, loader), '--library-path', libraries, process.execPath];
}

/** Writes a target's seeds into `corpus`, in a process of its own: a target may change globals. */
const writeSeeds = `require(process.argv[1]).seeds.forEach((seed, n) => fs.writeFileSync(process.argv[2] + '/seed-' + n, seed))`;

/**
 * Runs libFuzzer on one target, through Jazzer.js. The corpus and what was found stay in `build/fuzz/<target>`, unless
 * `fresh` starts from the seeds alone.
 */
export function runFuzzer(
  target: string,
  libFuzzerFlags: readonly string[],
  fresh = false,
): { passed: boolean; output: string } {
  const directory = join(root, 'build/fuzz', target);
  const corpus = join(directory, fresh ? 'fresh-corpus' : 'corpus');
  if (fresh) rmSync(corpus, { recursive: true, force: true });
  mkdirSync(corpus, { recursive: true });
  writeFileSync(join(directory, 'package.json'), '{"type": "commonjs"}');
  const outfile = join(directory, 'target.js');
  // Packages stay outside, and so are not instrumented.
  buildSync({
    entryPoints: [join(sources, `${target}.ts`)],
    outfile,
    bundle: true,
    platform: 'node',
    packages: 'external',
  });
  const options = { cwd: directory, encoding: 'utf8', env: { PATH: process.env['PATH'] } } as const;
  const seeded = spawnSync(process.execPath, ['-e', writeSeeds, outfile, corpus], options);
  if (seeded.status !== 0) return { passed: false, output: seeded.stderr };
  const jazzer = [join(root, 'node_modules/@jazzer.js/core/dist/cli.js'), outfile, corpus, '--sync', '--timeout=60000'];
  const flags = ['--disableBugDetectors=.*', '--', '-max_len=1024', '-print_final_stats=1', ...libFuzzerFlags];
  const [program, ...args] = [...nodeCommand(), ...jazzer, ...flags];
  // Node makes a pipe non-blocking, and libFuzzer drops what a slow reader leaves no space for.
  const logPath = join(directory, 'fuzzer.log');
  const log = openSync(logPath, 'w');
  const { status } = spawnSync(program!, args, { ...options, stdio: ['ignore', log, log] });
  closeSync(log);
  return { passed: status === 0, output: readFileSync(logPath, 'utf8') };
}
