import { execFileSync } from 'node:child_process';
import fs, { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import t, { type Test } from 'tap';
import { eventually } from '../../lib/testing/eventually.ts';
import { beforeFileCall, failWith } from '../../lib/testing/file-faults.ts';
import { HollowRuntime } from '../hollow/hollow-runtime.ts';
import { LogRotation } from './log-rotation.ts';

async function node(t: Test, files: number) {
  const runtime = new HollowRuntime({ images: ['i'] });
  const logDirectory = t.testdir({ a: {}, b: {} });
  const sandboxConfig = { logDirectory, labels: {}, annotations: {} } as never;
  const sandbox = await runtime.runPodSandbox(sandboxConfig);
  runtime.reopenContainerLog = async (id) => writeFileSync((await runtime.containerStatus(id)).logPath, '');
  const start = async (name: string) => {
    const config = { image: { image: 'i' }, logPath: `${name}/0.log`, labels: {}, annotations: {}, mounts: [] };
    const id = await runtime.createContainer(sandbox, { ...config, metadata: { name } } as never, sandboxConfig);
    await runtime.startContainer(id);
    const { logPath } = await runtime.containerStatus(id);
    return { id, logPath, files: () => readdirSync(dirname(logPath)).sort() };
  };
  return { runtime, rotation: new LogRotation(runtime, { bytes: 10, files }), start, ...(await start('a')) };
}

const now = new Date(Date.UTC(2026, 0, 1));
const newest = '0.log.20260101-000000';
const old = (day: number): string => `.2025010${day}-000000`;
const long = 'a long enough text';

t.test('a long log is moved aside, older ones are compressed, the oldest go', async (t) => {
  const { runtime, rotation, logPath, files } = await node(t, 3);
  writeFileSync(logPath, 'short');
  await rotation.rotate();
  t.strictSame(files(), ['0.log']);
  for (const [second, text] of ['first long text', 'second long text', 'third long text'].entries()) {
    writeFileSync(logPath, text);
    await rotation.rotate(new Date(now.getTime() + second * 1000));
    await rotation.compress();
  }
  t.strictSame(files(), ['0.log', '0.log.20260101-000001.gz', '0.log.20260101-000002']);
  t.equal(gunzipSync(readFileSync(join(dirname(logPath), files()[1]))).toString(), 'second long text');
  runtime.reopenContainerLog = () => Promise.reject(new Error('no'));
  writeFileSync(logPath, 'fourth long text');
  await t.rejects(rotation.rotate(), /^no$/);
  t.equal(readFileSync(logPath, 'utf8'), 'fourth long text', 'put back');
});

t.test('a log that fills quickly is rotated between the checks of all logs, until it slows down', async (t) => {
  const { rotation, logPath, files } = await node(t, 5);
  writeFileSync(logPath, long);
  await rotation.rotate();
  writeFileSync(logPath, long);
  await rotation.rotateFastLogs();
  t.equal(files().length, 3);

  for (let call = 0; call < 20; call++) await rotation.rotateFastLogs();
  writeFileSync(logPath, long);
  await rotation.rotateFastLogs();
  t.equal(files().length, 3);
});

t.test('after the clock was set back, the newest file still sorts last', async (t) => {
  const { rotation, logPath, files } = await node(t, 3);
  for (const suffix of ['', '.20300101-235959']) writeFileSync(logPath + suffix, long);
  await rotation.rotate(now);
  t.strictSame(files(), ['0.log', '0.log.20300101-235959', '0.log.20300102-000000']);
});

t.test('after a kill between the rename and the reopening, the log is reopened', async (t) => {
  const { rotation, logPath, files } = await node(t, 3);
  writeFileSync(logPath + old(1), 'the runtime still writes here');
  await rotation.rotate(now);
  t.strictSame(files(), ['0.log', `0.log${old(1)}`]);
});

t.test('a compressed log is readable by no more users than the original', async (t) => {
  const { rotation, logPath } = await node(t, 5);
  for (const suffix of ['', old(1)]) writeFileSync(logPath + suffix, long, { mode: 0o600 });
  await rotation.rotate(now);
  await rotation.compress();
  t.equal(statSync(`${logPath}${old(1)}.gz`).mode & 0o777, 0o600);
});

t.test('what a kill during compression leaves does not count as a log', async (t) => {
  const { rotation, logPath, files } = await node(t, 5);
  for (const suffix of ['', `${old(1)}.gz`, old(2), `${old(2)}.gz`, old(3), `${old(3)}.tmp`])
    writeFileSync(logPath + suffix, long);
  await rotation.rotate(now);
  await rotation.compress();
  t.strictSame(files(), ['0.log', ...[1, 2, 3].map((day) => `0.log${old(day)}.gz`), newest]);
});

t.test('without room to compress, the oldest logs still go and the log is rotated', async (t) => {
  const { rotation, logPath, files } = await node(t, 3);
  for (const suffix of ['', `${old(1)}.gz`, old(2)]) writeFileSync(logPath + suffix, long);
  beforeFileCall(t, fs.promises, 'rename', failWith('ENOSPC', '.tmp'));
  await rotation.rotate(now);
  await t.rejects(rotation.compress(), { code: 'ENOSPC' });
  t.strictSame(files(), ['0.log', `0.log${old(2)}`, newest]);
});

t.test('a compression that takes long holds up no rotation, not even that of its own log', async (t) => {
  const { rotation, logPath, files } = await node(t, 3);
  writeFileSync(logPath, long);
  // Reading a pipe lasts until its writer closes it.
  execFileSync('mkfifo', [logPath + old(1)]);
  await rotation.rotate(now);
  const compression = rotation.compress();
  const writer = await fs.promises.open(logPath + old(1), 'w');
  await eventually('the compression has begun', () => files().includes(`0.log${old(1)}.tmp`));

  writeFileSync(logPath, long);
  await rotation.rotate(now);
  await writer.close();
  await compression;
  t.strictSame(files(), ['0.log', newest, '0.log.20260101-000001'], 'the pruned file does not come back');
});

t.test('a container for which the runtime hangs holds up no other', async (t) => {
  const { runtime, rotation, start, id: stuck, logPath } = await node(t, 3);
  const other = await start('b');
  const reopen = runtime.reopenContainerLog;
  let stuckCalls = 0;
  runtime.reopenContainerLog = (id) => (id === stuck ? new Promise(() => stuckCalls++) : reopen(id));
  for (const path of [logPath, other.logPath]) writeFileSync(path, long);
  void rotation.rotate(now);
  await eventually('the other log is rotated', () => stuckCalls > 0 && other.files().length === 2);

  await rotation.rotate(now);
  t.equal(stuckCalls, 1, 'the next pass leaves the stuck container alone');
});
