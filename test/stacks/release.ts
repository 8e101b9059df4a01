import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cached } from '../../scripts/lib/cache.ts';
import { rocksdbMajor } from '../../scripts/prerequisites.mjs';
import type { Programs } from '../harness/test-node.ts';
import { nodeDirectory } from './programs.ts';

export interface Release {
  readonly version: string;
  readonly commit: string;
  /** The oldest Node.js that builds and runs it. */
  readonly nodeMajor: number;
  /** Of a new server's data directory. From 2 on, it has its own keys for Secrets. */
  readonly format: number;
  readonly hasHistory: boolean;
  readonly hasExternalEtcd: boolean;
  readonly hasRemoteUpgrade: boolean;
}

const allFeatures = { format: 2, hasHistory: true, hasExternalEtcd: true, hasRemoteUpgrade: true };

/** The earlier releases of docs/guide/upgrade.md#versions. 0.1.0 builds on Debian 12 and runs on Node 20 only. */
export const releases: readonly Release[] = [
  {
    version: '0.1.0',
    commit: '968ef53',
    nodeMajor: 20,
    format: 1,
    hasHistory: false,
    hasExternalEtcd: false,
    hasRemoteUpgrade: false,
  },
  { version: '0.1.1', commit: 'ae63be5', nodeMajor: 20, ...allFeatures, hasRemoteUpgrade: false },
  { version: '0.2.0', commit: '9687bbc', nodeMajor: 20, ...allFeatures },
  { version: '0.3.0', commit: 'fc1cb04', nodeMajor: 20, ...allFeatures },
  { version: '0.4.0', commit: '0dd4a66', nodeMajor: 20, ...allFeatures },
  { version: '0.5.0', commit: '9630999', nodeMajor: 20, ...allFeatures },
  { version: '0.6.0', commit: '3a41517', nodeMajor: 26, ...allFeatures },
];

export const previousRelease: Release = releases.at(-1)!;

export function releaseNamed(version: string): Release {
  const release = releases.find((one) => one.version === version);
  if (release === undefined) throw new Error(`${version} is not a release`);
  return release;
}

const root = fileURLToPath(new URL('../..', import.meta.url));

/**
 * Lets ccache reuse this checkout's object for each unchanged source. That takes the compiler's flags in the same order, and gyp
 * orders those of an included file differently from those of binding.gyp itself.
 */
function shareCompiledObjects(tree: string): void {
  if (existsSync(join(tree, 'native/targets.gypi'))) return;
  renameSync(join(tree, 'binding.gyp'), join(tree, 'targets.gypi'));
  writeFileSync(join(tree, 'binding.gyp'), JSON.stringify({ includes: ['targets.gypi'] }));
}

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
  shareCompiledObjects(tree);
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
export function programsOf({ commit, nodeMajor }: Release, node = join(nodeDirectory(nodeMajor), 'node')): Programs {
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
