import { type SpawnSyncReturns, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import t from 'tap';
import { bundle, compact } from './bundle.mjs';
import { projectRoot } from './lib/project-files.ts';

const tooOld = 'balsa: Node.js 24.1.0 is too old: install Node.js 26 or newer';

/** Runs this Node.js, which then gives its version as `version`. */
function runAs(version: string, ...args: string[]): SpawnSyncReturns<string> {
  const pretend = `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '${version}' })`;
  return spawnSync(process.execPath, ['--import', pretend, ...args], { cwd: projectRoot, encoding: 'utf8' });
}

t.test("on an old Node.js, the import of balsa/testing throws, and the caller's process goes on", async (t) => {
  const caller = "import('balsa/testing').then(() => console.log('imported'), (error) => console.log(String(error)))";
  t.has(runAs('24.1.0', '--eval', caller), { status: 0, stdout: `Error: ${tooOld}\n` });
  t.has(runAs('26.0.0', '--eval', caller), { status: 0, stdout: 'imported\n' });
});

t.test('on an old Node.js, the commands exit with a message', async (t) => {
  for (const program of ['bin/balsad.js', 'bin/balsactl.js'])
    t.has(runAs('24.1.0', program, '--version'), { status: 1, stderr: `${tooOld}\n` }, program);
  t.has(runAs('24.1.0', '--eval', "import('./scripts/setup.mjs')"), { status: 1, stderr: `${tooOld}\n` }, 'setup');
});

t.test('on an old Node.js, the bundles exit with that message too', async (t) => {
  const dist = t.testdir({ 'package.json': '{"type":"module"}' });
  await bundle({ balsad: 'daemon/main.ts', balsactl: 'ctl/main.ts' }, dist, {}, compact);
  for (const program of ['balsad.js', 'balsactl.js'])
    t.has(runAs('24.1.0', join(dist, program), '--version'), { status: 1, stderr: `${tooOld}\n` }, program);
});

t.test('a build of Node.js 26 without Temporal or zlib.crc32c is refused at the start', async (t) => {
  const lacking = "data:text/javascript,delete globalThis.Temporal; delete process.getBuiltinModule('zlib').crc32c";
  const stderr =
    'balsa: this Node.js 26.10.0 lacks Temporal and zlib.crc32c: install the latest Node.js 26 from nodejs.org\n';
  for (const program of ['bin/balsad.js', 'bin/balsactl.js', 'dist/balsad.js', 'dist/balsactl.js'])
    t.has(runAs('26.10.0', '--import', lacking, program, '--version'), { status: 1, stderr }, program);
});
