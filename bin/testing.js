// @ts-check
// `balsa/testing` as npm installs it. A package from git, or packed before a build, builds its JavaScript first.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { hasBundles } from './build-bundles.js';

const setup = fileURLToPath(new URL('../scripts/setup.mjs', import.meta.url));

/**
 * Test files run in parallel, so one builds while the others wait on its socket.
 * @type {() => Promise<void>}
 */
async function buildOrWait() {
  const address = `\0${setup.slice(-100)}`;
  /** @type {import('node:net').Socket[]} */
  const waiting = [];
  const lock = createServer((socket) => waiting.push(socket.on('error', () => {}))).listen(address);
  try {
    await once(lock, 'listening');
  } catch (error) {
    if (/** @type {NodeJS.ErrnoException} */ (error).code !== 'EADDRINUSE') throw error;
    await new Promise((resolve) => connect(address).on('error', resolve).on('close', resolve).resume());
    return;
  }
  try {
    process.stderr.write('balsa: building its JavaScript, once\n');
    await promisify(execFile)(process.execPath, [setup, 'bundles'], { env: { ...process.env, NODE_OPTIONS: '' } });
    if (!hasBundles()) throw new Error('the build has written no declarations');
  } catch (cause) {
    throw new Error(`balsa is not built yet; as a user who can write to it, run: node ${setup} bundles`, { cause });
  } finally {
    lock.close();
    for (const socket of waiting) socket.destroy();
  }
}

/** @type {typeof import('../sdk/test-cluster/index.ts').startCluster} */
export async function startCluster(options) {
  while (!hasBundles()) await buildOrWait();
  return (await import(new URL('../dist/testing.js', import.meta.url).href)).startCluster(options);
}
