// Brings a fresh host to where balsad can be built, run and tested: Debian packages, npm packages, generated code, the
// native addons, the bundle and the images. Idempotent: what is there is left alone, and a second run takes about a second.
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import '../daemon/lib/exit-on-old-node.js';
import { buildBundles, hasBundles } from '../bin/build-bundles.js';
import { missingPrerequisites, onPath } from './prerequisites.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));

export function say(message) {
  process.stderr.write(`balsa: ${message}\n`);
}

function fail(message) {
  say(message);
  process.exit(1);
}

function run(command, args, options = {}) {
  const result = spawnSync(command, args, { cwd: root, stdio: ['ignore', 'inherit', 'inherit'], ...options });
  if (result.status !== 0)
    fail(
      `${command} ${args.join(' ')} failed${result.error ? `: ${result.error.message}` : ` (exit code ${result.status})`}`,
    );
}

export function installDebianPackages(purposes) {
  const rows = missingPrerequisites(purposes);
  if (rows.length === 0) return;
  if (!onPath('apt-get'))
    fail(
      `this host lacks:\n${rows.map((row) => `  - ${row.what}\n`).join('')}` +
        'Install them with its package manager. Programs are found on PATH; headers and libraries in other places by CXXFLAGS and LDFLAGS.',
    );
  const missing = rows.map((row) => row.debian);
  const manual = `apt-get install ${missing.join(' ')}`;
  if (process.getuid() !== 0) fail(`missing: ${missing.join(', ')}; run as root, or first: sudo ${manual}`);
  say(`installing Debian packages: ${missing.join(', ')}`);
  const quiet = { env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' }, stdio: ['ignore', 'ignore', 'inherit'] };
  run('apt-get', ['update', '-qq'], quiet);
  run('apt-get', ['install', '-y', '-qq', '--no-install-recommends', ...missing], quiet);
}

/** Runs `step` when the files it depends on have changed since it last succeeded. */
function whenChanged(stamp, files, step) {
  const hash = createHash('sha256');
  for (const file of files) hash.update(existsSync(join(root, file)) ? readFileSync(join(root, file)) : '');
  const digest = hash.digest('hex');
  const path = join(root, 'node_modules/.cache/balsa', stamp);
  if (existsSync(path) && readFileSync(path, 'utf8') === digest) return;
  step();
  mkdirSync(join(root, 'node_modules/.cache/balsa'), { recursive: true });
  writeFileSync(path, digest);
}

export function installNpmPackages() {
  const marker = join(root, 'node_modules/.package-lock.json');
  const install = () => {
    say('installing npm packages');
    const npm = process.env.npm_execpath;
    // Not `npm ci`: it refuses a lock without the packages of other platforms, which some mirrors do not carry.
    const args = ['install', '--no-save', '--no-progress', '--no-audit', '--no-fund', '--loglevel=error'];
    // NODE_ENV=production would leave the build tools out.
    args.push('--include=dev');
    if (npm === undefined) run('npm', args);
    else run(process.execPath, [npm, ...args]);
  };
  if (!existsSync(marker) || !existsSync(join(root, 'node_modules/esbuild'))) {
    install();
    whenChanged('npm', ['package-lock.json'], () => {});
  } else whenChanged('npm', ['package-lock.json'], install);
}

/** The test runner writes its set of plug-ins once; .taprc leaves out the one that TypeScript 7 has no API for. */
function buildTestRunner() {
  if (existsSync(join(root, '.tap/plugins'))) return;
  run(process.execPath, [join(root, 'node_modules/tap/dist/esm/run.mjs'), 'build'], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
}

function node(script, ...args) {
  execFileSync(process.execPath, [join(root, 'scripts', script), ...args], { cwd: root, stdio: 'inherit' });
}

/**
 * Debian's kubectl (1.20 in Debian 12) unpacked beside the project's caches, not installed: the tests speak with it as well as with the
 * current one that may be on PATH.
 */
function unpackOldKubectl() {
  const target = join(root, 'node_modules/.cache/balsa/kubectl-old');
  if (existsSync(join(target, 'usr/bin/kubectl')) || !onPath('apt-get')) return;
  say("fetching Debian's kubectl");
  mkdirSync(target, { recursive: true });
  const options = { cwd: target, stdio: ['ignore', 'ignore', 'inherit'] };
  const download = (name) => spawnSync('apt-get', ['download', '-qq', '-o', 'APT::Sandbox::User=root', name], options);
  // From Debian 13 on the first is an empty package that depends on the second.
  for (const name of ['kubernetes-client', 'kubectl']) {
    if (download(name).status !== 0) {
      run('apt-get', ['update', '-qq'], options);
      if (download(name).status !== 0) continue;
    }
    const archive = readdirSync(target).find((file) => file.startsWith(`${name}_`));
    run('dpkg-deb', ['-x', archive, '.'], options);
    if (existsSync(join(target, 'usr/bin/kubectl'))) return;
  }
  fail('apt has no kubectl: neither kubernetes-client nor kubectl could be downloaded');
}

/** Builds what an installed npm package lacks. Its sources do not change, so bundles that it came with stay. */
function completePackage(purposes) {
  try {
    if (!hasBundles()) {
      say('fetching build tools from the npm registry, once');
      buildBundles();
    }
    if (!purposes.includes('bundles')) node('build.mjs', '--native');
  } catch (error) {
    fail(error.message);
  }
}

/** `purposes`: 'build', 'run', 'quick-test' (for `npm test`), 'test' (for every test); or 'bundles' for the JavaScript alone. */
export function setup(purposes) {
  installDebianPackages(
    purposes.includes('test') ? [...purposes, 'package', 'quick-test', 'lint', 'lint-c++'] : purposes,
  );
  if (!existsSync(join(root, 'package-lock.json'))) {
    completePackage(purposes);
    return;
  }
  installNpmPackages();
  if (purposes.includes('test') || purposes.includes('quick-test')) {
    buildTestRunner();
    unpackOldKubectl();
  }
  try {
    node('build.mjs', ...(purposes.includes('bundles') ? ['--bundles'] : []));
  } catch {
    fail('the build failed: see above');
  }
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) {
  const purposes = process.argv.slice(2);
  setup(purposes.length > 0 ? purposes : ['build', 'run', 'test']);
  if (purposes.length === 0) say('ready: npm start, npm test');
}
