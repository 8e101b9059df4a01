import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { isRunning, statOf } from '../../../../lib/processes.ts';
import { eventually } from '../../../../lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../../lib/testing/temporary-directory.ts';
import { type Examination, examineShim } from './examine-shim.ts';
import { killShim, type Shim } from './shim-process.ts';

const checks = 3;

/** A process that runs `script` stands for the shim. Its socket is ours, and answers only when the test says so. */
async function silentShim(t: Test, script: string) {
  const directory = temporaryDirectory(t);
  const calls: Socket[] = [];
  const address = join(directory, 'socket');
  const server = createServer((socket) => calls.push(socket.on('error', () => {}))).listen(address);
  const child = spawn('sh', ['-c', script], { detached: true, stdio: ['ignore', 'pipe', 'ignore'] });
  const pid = child.pid ?? Number.NaN;
  t.teardown(() => {
    if (isRunning(pid)) process.kill(-pid, 'SIGKILL');
    for (const call of calls) call.destroy();
    server.close();
  });
  await once(child.stdout, 'data');

  const shim: Shim = { pid, startTime: statOf(pid)?.startTime ?? '', address, version: 3 };
  const examine = (options: Partial<Examination> = {}) =>
    examineShim(shim, { intervalMs: 5, checks, needsSocket: false, signal: new AbortController().signal, ...options });
  const answerAfter = (silences: number) => (count: number) => {
    if (count >= silences) for (const call of calls) call.write('answer');
  };
  return { shim, child, examine, answerAfter };
}

const idle = 'echo; exec sleep 1000';
const waitsForChild = 'sleep 1000 & echo; wait';

t.test('a silent shim that has nothing to wait for is deadlocked', async (t) => {
  const { examine } = await silentShim(t, idle);
  t.equal(await examine(), 'deadlocked');
});

t.test('a silent shim that wants a CPU, or waits for its runtime, is only slow', async (t) => {
  for (const script of ['echo; while :; do :; done', waitsForChild]) {
    const { examine, answerAfter } = await silentShim(t, script);
    t.equal(await examine({ onSilence: answerAfter(checks * 3) }), undefined, script);
  }
});

t.test('a stopped shim is stuck, whatever it was doing', async (t) => {
  const { child, examine } = await silentShim(t, waitsForChild);
  child.kill('SIGSTOP');
  t.equal(await examine(), 'stopped');
});

t.test('an answer counts that came while balsad was held up', async (t) => {
  const { examine, answerAfter } = await silentShim(t, idle);
  const onSilence = (count: number): void => {
    answerAfter(checks - 1)(count);
    queueMicrotask(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20));
  };
  t.equal(await examine({ onSilence }), undefined);
});

t.test('a lost socket is a fault only of a shim that needs it', async (t) => {
  const { shim, examine } = await silentShim(t, idle);
  rmSync(shim.address);
  t.equal(await examine(), undefined);
  t.equal(await examine({ needsSocket: true }), 'lost-socket');
});

t.test("a later process with a shim's pid is not killed", async (t) => {
  const { shim, child } = await silentShim(t, idle);
  killShim({ ...shim, startTime: '1' });
  child.kill('SIGTERM');
  t.equal(await eventually('it has ended', () => child.signalCode), 'SIGTERM');
});
