// Runs the kubelet's integration tests on another runtime, and compares Balsa with a real kubelet there. When the
// runtime refuses a request of Balsa's, add a rule to daemon/kubelet/hollow/contract.ts, so that CI's mock refuses it
// too.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { hasCgroup2 } from '../../../daemon/kubelet/runtime/containerd/config.ts';
import { projectRoot } from '../../../scripts/lib/project-files.ts';
import { runTestProcess } from '../../../scripts/test/test-process.ts';
import { versionOf } from '../../bench/common/processes.ts';
import { addDockerToPath } from '../../harness/docker-programs.ts';
import { otherRuntimes } from '../../harness/other-runtime.ts';
import { programPath } from '../differential/programs.ts';
import { optionsOf, refuse } from '../program.ts';
import { leftOutOn } from './left-out.ts';
import { onOwnHost } from './own-host.ts';

const runtime = process.env['BALSA_RIG'] as 'crio' | 'docker';
const options = optionsOf(runtime);
const [parts = '', ...only] = options.words;
const { programs } = otherRuntimes[runtime]!;
if (!existsSync(join(projectRoot, 'dist/balsad.js'))) refuse('run npm run build first');
if (runtime === 'docker') addDockerToPath();

const cgroups = options.systemd ? 'cgroup2-systemd' : `cgroup${hasCgroup2() ? 2 : 1}`;
const stack = `${runtime}-${versionOf(programs[0]!)}-runc-${versionOf('runc')}-${cgroups}`;
const recordings = join(projectRoot, 'build/runtimes', stack);
const env = { BALSA_LAB_SLOWNESS: '3', ...process.env, BALSA_TEST_CRI: runtime, BALSA_TEST_RECORDINGS: recordings };
const node = [process.execPath, '--import=tsx'];

async function succeeds([program, ...args]: readonly string[], more = {}): Promise<boolean> {
  const [code] = await once(
    spawn(program!, args, { cwd: projectRoot, env: { ...env, ...more }, stdio: 'inherit' }),
    'exit',
  );
  return code === 0;
}

const inMachine = [process.execPath, '--import=tsx', 'test/harness/machines/run-in-uml.ts', '--systemd'];

async function runTestFile(file: string): Promise<boolean> {
  const leftOut = leftOutOn(runtime, file);
  for (const { tests, why } of leftOut) console.log(`left out${tests === undefined ? '' : ` ${tests}`}: ${why}`);
  if (leftOut.some(({ tests }) => tests === undefined)) return true;
  const filter = leftOut.length > 0 && {
    TAP_GREP: `/${leftOut.map(({ tests }) => tests!.source).join('|')}/`,
    TAP_INVERT: '1',
  };
  const path = `test/integration/kubelet/${file}.test.ts`;
  if (options.systemd) return succeeds([...inMachine, path], filter);
  const settings = { cwd: projectRoot, env: { ...env, ...filter }, timeoutMs: 900_000 };
  const { passed, failed, details } = await onOwnHost([...node, path], ([program, ...args]) =>
    runTestProcess({ ...settings, command: [program!, ...args] }),
  );
  console.log([...details, `${passed} passed, ${failed} failed`].join('\n'));
  return failed === 0;
}

/** What the real kubelet does on this runtime is recorded at the first run. User-mode Linux keeps nothing. */
async function runComparison(program: string, recording: string): Promise<boolean> {
  const isRecorded = !options.record && existsSync(join(recordings, `${recording}.jsonl`));
  if (!isRecorded) programPath('kubelet');
  mkdirSync(recordings, { recursive: true });
  const command = [`test/rigs/differential/node/${program}`, ...(isRecorded ? ['--only=balsa'] : []), ...only];
  return options.systemd ? succeeds([...inMachine, ...command]) : onOwnHost([...node, ...command], succeeds);
}

// The comparisons take the place of the tests that replay containerd's recordings.
const testFiles = readdirSync(join(projectRoot, 'test/integration/kubelet')).flatMap(
  (name) => /^(?!recorded-)(.*)\.test\.ts$/.exec(name)?.[1] ?? [],
);
const all: Record<string, () => Promise<boolean>> = {
  ...Object.fromEntries(testFiles.map((file) => [file, () => runTestFile(file)])),
  node: () => runComparison('program.ts', 'node'),
  'node-volumes': () => runComparison('volumes/program.ts', 'node-volumes'),
  'node-ends': () => runComparison('ends/program.ts', `node-ends-${only[0] ?? 'hard'}`),
};
const chosen = Object.keys(all).filter((name) => new RegExp(`^(${parts || '.*'})$`).test(name));
if (chosen.length === 0) refuse(`the parts are ${Object.keys(all).join(', ')}`);

const failures: string[] = [];
for (const name of chosen) {
  console.log(`== ${name} on ${stack}`);
  if (!(await all[name]!())) failures.push(name);
}
console.log(failures.length === 0 ? 'nothing failed' : `FAILED ${failures.join(', ')}`);
process.exitCode = failures.length === 0 ? 0 : 1;
