// @ts-check
// `balsa/testing` as npm installs it. A package from git, or packed before a build, builds its JavaScript first.
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { nodeVersionProblem } from '../daemon/lib/node-version.js';
import { hasBundles } from './build-bundles.js';
import { withLock } from './process-lock.js';

if (nodeVersionProblem !== undefined) throw new Error(nodeVersionProblem);

const setup = fileURLToPath(new URL('../scripts/setup.mjs', import.meta.url));

/** @type {() => Promise<void>} */
async function build() {
  if (hasBundles()) return;
  process.stderr.write('balsa: building its JavaScript, once\n');
  await promisify(execFile)(process.execPath, [setup, 'bundles'], { env: { ...process.env, NODE_OPTIONS: '' } });
  if (!hasBundles()) throw new Error('the build has written no declarations');
}

/** @type {typeof import('../sdk/test-cluster/index.ts').startCluster} */
export async function startCluster(options) {
  // Test files run in parallel, so one builds while the others wait.
  if (!hasBundles())
    await withLock(fileURLToPath(new URL('../.locks', import.meta.url)), 'build', build).catch((cause) => {
      throw new Error(`balsa is not built yet; as a user who can write to it, run: node ${setup} bundles`, { cause });
    });
  return (await import(new URL('../dist/testing.js', import.meta.url).href)).startCluster(options);
}
