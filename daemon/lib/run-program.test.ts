import { getEventListeners } from 'node:events';
import { inspect } from 'node:util';
import t from 'tap';
import { isRunning, killProcesses, waitForExit } from './processes.ts';
import { type ProgramError, type ProgramOptions, runProgram, runProgramSync } from './run-program.ts';

const failureOf = (running: Promise<unknown>): Promise<ProgramError> =>
  running.then(
    () => Promise.reject(new Error('the program succeeded')),
    (error: ProgramError) => error,
  );

for (const run of [runProgram, runProgramSync])
  t.test(run.name, async (t) => {
    const sh = async (script: string, options?: ProgramOptions) => run('/bin/sh', ['-c', script], options);
    const input = '€'.repeat(200_000);
    t.ok((await sh('cat', { input })).stdout === input, 'characters that span chunks');
    t.same(await sh('echo $A; pwd >&2', { input, env: { A: 'a' }, cwd: '/' }), { stdout: 'a\n', stderr: '/\n' });
    t.equal((await sh('cat')).stdout, '', 'the input is closed');
    const failed = await failureOf(sh('cat; echo why >&2; exit 3', { input: 'private key' }));
    t.equal(failed.message, '/bin/sh -c cat; echo why >&2; exit 3: exit status 3: why');
    t.same([failed.exitCode, failed.stdout], [3, 'private key']);
    t.notMatch(inspect(failed) + JSON.stringify(failed), 'private key');
    await t.rejects(sh('kill $$'), { reason: 'killed by SIGTERM' });
    await t.rejects(sh('exec yes', { maxOutputBytes: 10 }), { reason: 'wrote more than 10 bytes' });
    await t.rejects(sh('trap "" TERM; exec sleep 600', { timeoutMs: 50 }), { reason: 'timed out after 0.05 s' });
    await t.rejects(async () => run('no-such-program', []), { code: 'ENOENT', message: /not installed/ });
    await t.rejects(async () => run('/', []), { code: 'EACCES' });
  });

t.test('the children of an abandoned program are killed', async (t) => {
  const script = 'sleep 600 & echo $! >&2; yes';
  const pid = Number((await failureOf(runProgram('sh', ['-c', script]))).stderr);
  t.ok(pid > 0 && (await waitForExit([pid], 20_000)));
});

t.test('a program that SIGKILL does not end is abandoned at the timeout', async (t) => {
  const kills = t.capture(process, 'kill');
  await t.rejects(runProgram('sleep', ['600'], { timeoutMs: 20 }), { code: 'ETIMEDOUT' });
  const pid = -Number(kills()[0]?.args[0]);
  kills.restore();
  t.ok(isRunning(pid));
  await killProcesses([pid]);
});

t.test('a daemon that keeps the pipes open is neither awaited nor killed', async (t) => {
  const pid = Number.parseInt((await runProgram('sh', ['-c', 'sleep 600 & echo $!'])).stdout, 10);
  t.ok(isRunning(pid));
  await killProcesses([pid]);
});

t.test('cancellation before, during and after the start', async (t) => {
  await t.rejects(runProgram('sleep', ['600'], { signal: AbortSignal.abort() }), { name: 'AbortError' });
  for (const schedule of [(abort: () => void) => abort(), setImmediate]) {
    const stop = new AbortController();
    const running = runProgram('sleep', ['600'], { signal: stop.signal });
    schedule(() => stop.abort(new Error('stopped')));
    await t.rejects(running, { message: 'stopped' });
    t.same(getEventListeners(stop.signal, 'abort'), []);
  }
});
