// npm run bench [-- name... [--option...]]: runs test/bench/*.ts (or those named), each of which prints its own table. Options go to
// the benches: `npm run bench -- store --only put`. `--quick` runs them at sizes that only show that they work.
// They run on the archive's programs, or with `--stack=host` on the host's.
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { nodeOptions } from './node-options.mjs';
import { setup } from './setup.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const given = process.argv.slice(2);
const firstOption = given.findIndex((argument) => argument.startsWith('--'));
const wanted = firstOption < 0 ? given : given.slice(0, firstOption);
const options = given
  .slice(wanted.length)
  .filter((argument) => !['--quick', '--stack=host', '--stack=shipped'].includes(argument));
if (given.includes('--quick')) process.env.BALSA_BENCH_QUICK = '1';
const known = readdirSync(join(root, 'test/bench'))
  .filter((name) => name.endsWith('.ts') && !name.includes('.test.'))
  .map((name) => name.slice(0, -'.ts'.length))
  .sort();
const unknown = wanted.filter((name) => !known.includes(name));
if (unknown.length > 0) {
  console.error(`bench: there is no benchmark ${unknown.join(', ')}; choose from ${known.join(', ')}`);
  process.exit(2);
}
const benches = wanted.length === 0 ? known : wanted;
setup(['build', 'run', 'test']);
const isShipped = !given.includes('--stack=host');
if (isShipped) {
  const { tsImport } = await import('tsx/esm/api');
  const { shippedStack } = await tsImport('./test/shipped-stack.ts', import.meta.url);
  Object.assign(process.env, await shippedStack());
}
const node = isShipped ? 'node' : process.execPath;
spawnSync(node, ['--import=tsx', 'test/bench/common/machine.ts'], { cwd: root, stdio: 'inherit' });
if (given.includes('--quick')) console.log('\nA quick run: its figures mean nothing.');

/** Benches that run the server in their own process are bundled as it is: a loader of sources makes it a fifth slower. */
const bundled = ['api', 'api-scale'].filter((name) => benches.includes(name));
if (bundled.length > 0) {
  const { bundle } = await import('./bundle.mjs');
  const entries = Object.fromEntries(bundled.map((name) => [name, `test/bench/${name}.ts`]));
  await bundle(
    { ...entries, load: 'test/bench/api/load.ts', 'raft-worker': 'daemon/store/embedded/raft-worker.ts' },
    'dist/bench',
  );
  if (!existsSync(join(root, 'dist/bench/native'))) symlinkSync('../native', join(root, 'dist/bench/native'));
}

let failures = 0;
for (const name of benches) {
  console.log(`\n## ${name}`);
  const began = performance.now();
  const program = bundled.includes(name)
    ? [...nodeOptions, '--enable-source-maps', join(root, 'dist/bench', `${name}.js`)]
    : ['--import=tsx', join(root, 'test/bench', `${name}.ts`)];
  const result = spawnSync(node, [...program, ...options], {
    cwd: root,
    stdio: 'inherit',
  });
  if (result.status !== 0) failures++;
  const seconds = Math.round((performance.now() - began) / 1000);
  console.error(`\nbench: ${name} ${result.status === 0 ? 'took' : 'failed after'} ${seconds} s`);
}
process.exit(failures === 0 ? 0 : 1);
