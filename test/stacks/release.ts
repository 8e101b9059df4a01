import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { cached } from '../../scripts/lib/cache.ts';
import { condaEnvironment } from '../../scripts/lib/conda.ts';
import { rocksdbMajor } from '../../scripts/prerequisites.mjs';
import type { Programs } from '../harness/test-node.ts';

export interface Release {
  readonly version: string;
  readonly commit: string;
}

/** The earlier releases of docs/guide/upgrade.md#versions. Tests open the data of each, and build only the last. */
export const releases: readonly Release[] = [
  { version: '0.1.0', commit: '968ef53' },
  { version: '0.1.1', commit: 'ae63be5' },
  { version: '0.2.0', commit: '9687bbc' },
  { version: '0.3.0', commit: 'fc1cb04' },
  { version: '0.4.0', commit: '0dd4a66' },
  { version: '0.5.0', commit: '9630999' },
  { version: '0.6.0', commit: '3a41517' },
];

export const previousRelease: Release = releases.at(-1)!;

const root = join(import.meta.dirname, '../..');

const condaNode = (): string => join(condaEnvironment(['nodejs=26']), 'bin/node');

/** npm then installs only the few packages in which the release's lock file differs. */
function copyNpmPackages(tree: string): void {
  const [from, to] = [join(root, 'node_modules'), join(tree, 'node_modules')];
  mkdirSync(to);
  const names = readdirSync(from).filter((name) => !['.cache', '.package-lock.json'].includes(name));
  execFileSync('cp', ['-a', ...names, to], { cwd: from });
}

/** Writes the sources of `commit` to a new folder of `directory`, and returns that folder. */
function checkOut(commit: string, directory: string): string {
  const tree = join(directory, 'tree');
  mkdirSync(tree);
  execFileSync('tar', ['-xC', tree], {
    input: execFileSync('git', ['archive', commit], { cwd: root, maxBuffer: 1 << 30 }),
  });
  copyNpmPackages(tree);
  return tree;
}

/** Returns the path of a release's archive, built by the release's own script and cached. install.sh is beside it. */
export function archiveOf({ commit }: Release): string {
  const directory = cached(`archive-${commit}`, process.arch, (draft) => {
    const tree = checkOut(commit, draft);
    const build = 'npm run setup && npm run archive -- --out "$0"';
    const env = { ...process.env, CCACHE_BASEDIR: tree };
    execFileSync('sh', ['-ec', build, draft], { cwd: tree, env, stdio: ['ignore', 2, 2] });
    rmSync(tree, { recursive: true });
  });
  return join(directory, readdirSync(directory).find((name) => name.endsWith('.tar.gz'))!);
}

/** Returns the programs of a release, built from this repository's history and cached. */
export function programsOf({ commit }: Release, node = condaNode()): Programs {
  const dist = cached(`release-${commit}`, rocksdbMajor(), (draft) => {
    const tree = checkOut(commit, draft);
    const env = {
      ...process.env,
      PATH: `${join(node, '..')}:${process.env['PATH']}`.replace('/usr/lib/ccache:', ''),
      CCACHE_BASEDIR: tree,
      // conda-forge's Node.js has libuv's headers there, instead of among its own.
      CPATH: join(node, '../../include'),
    };
    const build = "(await import('./scripts/setup.mjs')).setup(['build'])";
    execFileSync(node, ['--input-type=module', '-e', build], { cwd: tree, env, stdio: ['ignore', 2, 2] });
    cpSync(join(tree, 'dist'), draft, { recursive: true });
    cpSync(join(tree, 'package.json'), join(draft, 'package.json'));
    rmSync(tree, { recursive: true });
  });
  return { balsad: [node, join(dist, 'balsad.js')], balsactl: [node, join(dist, 'balsactl.js')] };
}
