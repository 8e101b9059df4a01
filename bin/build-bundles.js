// @ts-check
// A package from git has neither bundles nor build tools. It is built in a copy that has the tools, and keeps only dist/.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isAlive } from './process-lock.js';

const root = fileURLToPath(new URL('..', import.meta.url));

/** The large development dependencies that a build does not use. */
const testTools = [
  '@biomejs/biome',
  '@bufbuild/cel-spec',
  '@jazzer.js/core',
  '@swc/core',
  'etcd3',
  'fast-check',
  'playwright-core',
  'tap',
];

/**
 * A build writes the declarations after the bundles.
 * @type {() => boolean}
 */
export const hasBundles = () => existsSync(join(root, 'dist/types/sdk/test-cluster/index.d.ts'));

/** @type {(copy: string) => void} */
function installBuildTools(copy) {
  const manifest = join(copy, 'package.json');
  const { dependencies, devDependencies } = JSON.parse(readFileSync(manifest, 'utf8'));
  const needed = Object.entries({ ...dependencies, ...devDependencies }).filter(([name]) => !testTools.includes(name));
  writeFileSync(manifest, JSON.stringify({ dependencies: Object.fromEntries(needed) }));
  // These override the settings of an npm that runs this program. The tools' own programs are optional dependencies.
  const settings = ['--prefix', copy, '--global=false', '--include=optional', '--ignore-scripts', '--prefer-offline'];
  const quiet = ['--no-progress', '--no-audit', '--no-fund', '--loglevel=error'];
  const env = { ...process.env, PATH: `${dirname(process.execPath)}${delimiter}${process.env['PATH']}` };
  try {
    execFileSync('npm', ['install', ...settings, ...quiet], { cwd: copy, env, stdio: ['ignore', 'ignore', 'inherit'] });
  } catch (cause) {
    const remedy = 'try again with npm and its registry in reach, or install the .tgz of a release, which needs none';
    throw new Error(`cannot fetch the build tools: ${remedy}`, { cause });
  }
  cpSync(join(root, 'package.json'), manifest);
}

/** @type {() => void} */
function removeInterruptedBuilds() {
  for (const name of readdirSync(root)) {
    const pid = /^\.build-(\d+)$/.exec(name)?.[1];
    if (pid !== undefined && (Number(pid) === process.pid || !isAlive(Number(pid))))
      rmSync(join(root, name), { recursive: true, force: true });
  }
}

/** @type {() => void} */
export function buildBundles() {
  removeInterruptedBuilds();
  // Not in /tmp, which may be small or mounted noexec.
  const copy = join(root, `.build-${process.pid}`);
  mkdirSync(copy);
  try {
    for (const name of readdirSync(root))
      if (!/^(\..*|node_modules|build|dist)$/.test(name))
        cpSync(join(root, name), join(copy, name), { recursive: true });
    installBuildTools(copy);
    execFileSync(process.execPath, [join(copy, 'scripts/build.mjs'), '--bundles', '--copy-of', root], {
      stdio: 'inherit',
    });
    const dist = join(copy, 'dist');
    for (const name of readdirSync(dist)) if (name.endsWith('.map')) rmSync(join(dist, name));
    // Another process may have finished first.
    if (hasBundles()) return;
    rmSync(join(root, 'dist'), { recursive: true, force: true });
    renameSync(dist, join(root, 'dist'));
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}
