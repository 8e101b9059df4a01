import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { ContainerState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { expireKeptLogs, keepFailedLogs, maxNamespaceBytes, maxNodeBytes, readKeptLogs } from './kept-logs.ts';

const start = Date.parse('2027-01-01T00:00:00Z');

function node(t) {
  const directory = t.testdir();
  const root = join(directory, 'kept');
  let runs = 0;
  const run = (exitCode, text = `code ${exitCode}`, reason = 'Error') => {
    const logPath = join(directory, `${++runs}.log`);
    writeFileSync(logPath, text.replace(/^/gm, '2027-01-01T00:00:00Z stdout F ').concat('\n'));
    const finishedAt = BigInt(start + runs * 1000) * 1_000_000n;
    const state = ContainerState.CONTAINER_EXITED;
    return { name: 'main', status: { id: `id${runs}`, state, exitCode, reason, logPath, finishedAt } };
  };
  const remove = (namespace, ...containers) =>
    keepFailedLogs(root, { metadata: { namespace, name: 'web' } }, containers);
  const texts = async (namespace) => (await readKeptLogs(root, namespace)).map(({ text }) => text.trim());
  return { root, run, remove, texts };
}

t.test('only the newest failed run of a container is kept', async (t) => {
  const { run, remove, texts } = node(t);
  await remove('a', run(0));
  await remove('a', run(143));
  await remove('a', run(137));
  t.strictSame(await texts('a'), [], 'a deletion ends a healthy pod with a signal');
  await remove('a', run(1), run(2));
  await remove('a', run(143), run(3));
  await remove('a', run(137, 'memory', 'OOMKilled'));
  t.strictSame(await texts('a'), ['memory', 'code 3', 'code 1']);
  t.strictSame(await texts('../kept/a'), []);
});

t.test("a namespace's logs are bounded, and push out no other's", async (t) => {
  const { run, remove, texts } = node(t);
  await remove('quiet', run(1));
  for (let i = 0; i < 50; i++) await remove('loud', run(1, `${'x'.repeat(200)}\n`.repeat(300).concat(`end ${i}`)));
  const kept = await texts('loud');
  t.ok(kept.join('').length <= maxNamespaceBytes);
  t.match(kept[0], /end 49$/);
  t.strictSame(await texts('quiet'), ['code 1']);
});

t.test("many namespaces share the node's bound", async (t) => {
  const { root, run, remove, texts } = node(t);
  for (let i = 0; i < 3; i++) await remove('a', run(1, `run ${i}`));
  const namespacesWithRoomForTwo = maxNodeBytes / 8192;
  for (let i = 1; i < namespacesWithRoomForTwo; i++) mkdirSync(join(root, `other-${i}`));
  await expireKeptLogs(root, 60_000, start);
  t.strictSame(await texts('a'), ['run 2', 'run 1']);
});

t.test('they expire, and a torn file hides no other', async (t) => {
  const { root, run, remove, texts } = node(t);
  await remove('a', run(1));
  writeFileSync(join(root, 'a', `${start}-torn.json`), '{"po');
  await expireKeptLogs(root, 60_000, start + 30_000);
  t.strictSame(await texts('a'), ['code 1']);
  await expireKeptLogs(root, 60_000, start + 90_000);
  t.strictSame(readdirSync(root), []);
});
