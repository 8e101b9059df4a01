// @ts-check
// The npm package has no install script, since npm may not run one: its programs build what they lack when they start.
import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import '../daemon/lib/exit-on-old-node.js';

const root = fileURLToPath(new URL('..', import.meta.url));
const storeAddon = join(root, 'dist/native/store.node');

/** @type {(name: string) => boolean} */
const isBuilt = (name) => existsSync(join(root, 'dist', name));

/**
 * Runs one of the project's scripts with its output on stderr, and exits if it fails.
 * @type {(script: string, args: readonly string[], before?: () => void) => void}
 */
function build(script, args, before) {
  const command = [join(root, 'scripts', script), ...args];
  try {
    accessSync(root, constants.W_OK);
  } catch {
    process.stderr.write(
      `balsa: not built yet, and this user cannot write to ${root}; once, as root: node ${command.join(' ')}\n`,
    );
    process.exit(1);
  }
  before?.();
  const { status } = spawnSync(process.execPath, command, { stdio: ['ignore', 2, 2] });
  if (status !== 0) process.exit(status ?? 1);
}

/**
 * The JavaScript alone, which needs no compiler.
 * @type {() => void}
 */
export function requireBundles() {
  if (!isBuilt('balsactl.js') || !isBuilt('balsad.js')) build('setup.mjs', ['bundles']);
}

/**
 * Checks everything that a node needs, including the addons, the images and the host's programs.
 * @type {() => void}
 */
export function requireNode() {
  const built = [
    'balsad.js',
    'native/store.node',
    'native/netlink.node',
    'native/balsa-dns',
    'images/images.json',
  ].every(isBuilt);
  // An upgrade of the distribution replaces RocksDB with one that has another name.
  const linked = () => !spawnSync('ldd', [storeAddon], { encoding: 'utf8' }).stdout?.includes('not found');
  if (built && linked()) return;
  build('setup.mjs', ['build', 'run'], () => {
    process.stderr.write('balsa: building for this host, once; that takes a few minutes\n');
    if (built) rmSync(join(root, 'build'), { recursive: true, force: true });
  });
}
