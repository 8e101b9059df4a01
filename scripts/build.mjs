// npm run build: generated code, native addons, the bundles in dist/ and the images. Each step is skipped when nothing it
// depends on has changed. --bundles runs only the steps that need no compiler, and --native only the others.
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

const root = fileURLToPath(new URL('..', import.meta.url));
const { values: flags } = parseArgs({
  options: { bundles: { type: 'boolean' }, native: { type: 'boolean' }, 'copy-of': { type: 'string' } },
});
const node = (script, ...args) =>
  execFileSync(process.execPath, [join(root, 'scripts', script), ...args], { cwd: root, stdio: 'inherit' });

function filesBelow(path) {
  const full = join(root, path);
  if (!existsSync(full)) return [];
  if (!statSync(full).isDirectory()) return [path];
  return readdirSync(full, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(root.length))
    .filter((file) => !file.includes('/generated/') && !file.includes('apimachinery/types/'))
    .sort();
}

async function step(name, inputs, outputs, action) {
  const hash = createHash('sha256');
  for (const file of inputs.flatMap(filesBelow)) hash.update(file).update(readFileSync(join(root, file)));
  const digest = hash.digest('hex');
  const stamp = join(root, 'node_modules/.cache/balsa', name);
  const complete = outputs.every((output) => existsSync(join(root, output)));
  if (complete && existsSync(stamp) && readFileSync(stamp, 'utf8') === digest) return;
  process.stderr.write(`balsa: building ${name}\n`);
  await action();
  mkdirSync(join(root, 'node_modules/.cache/balsa'), { recursive: true });
  writeFileSync(stamp, digest);
}

/** What `kubectl explain` says; read at run time only when somebody asks. */
const descriptions = 'descriptions.generated.json';

async function bundles() {
  // esbuild is there once the packages are.
  const { bundle, bundleAsCommonJs, bundleAsScript, bundleConsolePage, compact } = await import('./bundle.mjs');
  const define = { __sourceCommit: JSON.stringify(readFileSync(join(root, 'dist/commit.json'), 'utf8')) };
  const inputs = await bundle(
    {
      'raft-worker': 'daemon/store/embedded/raft-worker.ts',
      'yaml-worker': 'daemon/apimachinery/codec/yaml-worker.ts',
      mail: 'daemon/health/notifications/mail.ts',
      sdk: 'sdk/index.ts',
      'plugin-process': 'sdk/plugin-process/main.ts',
      testing: 'sdk/test-cluster/index.ts',
      'testing-client': 'sdk/test-cluster/cluster.ts',
      'test-cluster': 'sdk/test-cluster/process/cached-main.ts',
      'envtest-etcd': 'sdk/test-cluster/envtest/etcd.ts',
    },
    'dist',
    define,
  );
  inputs.push(...(await bundle({ balsad: 'daemon/main.ts', balsactl: 'ctl/main.ts' }, 'dist', define, compact)));
  inputs.push(...(await bundleConsolePage('dist')));
  copyFileSync(join(root, 'daemon/api/openapi', descriptions), join(root, 'dist', descriptions));
  inputs.push(...(await bundleAsScript('sdk/test-cluster/process/main.ts', 'dist/test-cluster-main.js', define)));
  await bundleAsScript('ctl/main-script.ts', 'dist/balsactl-script.cjs', define);
  await bundleAsCommonJs('ctl/quick-start/main.ts', 'dist/balsactl-quick.cjs');
  (await importTypeScript('bundled-licences.ts')).writeBundledLicences(root, inputs);
  // The first test cluster writes V8's code cache for the next ones. Should it fail, as without loopback, they start more slowly.
  const first = "import('./dist/testing.js').then((m) => m.startCluster()).then((cluster) => cluster.stop())";
  for (const name of readdirSync(join(root, 'dist'))) if (name.endsWith('.cache')) rmSync(join(root, 'dist', name));
  spawnSync(process.execPath, ['-e', first], { cwd: root, stdio: 'ignore', timeout: 60_000 });
}

async function importTypeScript(script) {
  const { transform } = await import('esbuild');
  const { code } = await transform(readFileSync(join(root, 'scripts', script), 'utf8'), { loader: 'ts' });
  return import(`data:text/javascript,${encodeURIComponent(code)}`);
}

async function recordCommit() {
  const commit = (await importTypeScript('source-commit.ts')).findSourceCommit(flags['copy-of'] ?? root);
  mkdirSync(join(root, 'dist'), { recursive: true });
  writeFileSync(join(root, 'dist/commit.json'), JSON.stringify(commit));
}

async function declarations() {
  (await importTypeScript('declarations.ts')).buildDeclarations(root);
}

async function buildJavaScript() {
  await step(
    'generated-code',
    [
      'proto',
      'daemon/apimachinery/kubernetes-api.json',
      'daemon/apimachinery/go-types.json',
      'scripts/generate.mjs',
      'scripts/generate-kubernetes-types.mjs',
      'scripts/generate-descriptions.mjs',
    ],
    ['proto/generated', 'daemon/apimachinery/types'],
    () => node('generate.mjs'),
  );
  await recordCommit();
  await step(
    'bundle',
    [
      'daemon',
      'ctl',
      'sdk',
      'console',
      'proto',
      'scripts/build.mjs',
      'scripts/bundle.mjs',
      'scripts/bundled-licences.ts',
      'deploy/bundled.json',
      'dist/commit.json',
      'package.json',
      'package-lock.json',
    ],
    ['dist/balsad.js', 'dist/raft-worker.js', 'dist/yaml-worker.js', 'dist/balsactl.js', 'dist/licences'],
    bundles,
  );
  const declaredSources = filesBelow('dist/types').map((file) => file.replace(/^dist\/types\/(.*)\.d\.ts$/, '$1.ts'));
  await step('declarations', ['sdk', 'scripts/declarations.ts', ...declaredSources], ['dist/types'], declarations);
}

if (!flags.native) await buildJavaScript();
if (flags.bundles) process.exit(0);
node('build-native.mjs');
mkdirSync(join(root, 'dist/native'), { recursive: true });
for (const addon of ['store.node', 'netlink.node', 'balsa-dns']) {
  const built = join(root, 'build/Release', addon);
  const copy = join(root, 'dist/native', addon);
  // A new file, renamed into place: a daemon that has the old one mapped keeps it.
  if (!existsSync(copy) || !readFileSync(copy).equals(readFileSync(built))) {
    copyFileSync(built, `${copy}.new`);
    renameSync(`${copy}.new`, copy);
  }
}
await step(
  'images',
  ['native/pause', 'images', 'scripts/build-images.mjs', 'scripts/image-archive.mjs'],
  ['dist/images/pause.tar', 'dist/images/demo.tar', 'dist/images/images.json'],
  () => node('build-images.mjs'),
);
