import { statSync } from 'node:fs';
import { basename, join } from 'node:path';
import t from 'tap';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { startEmbeddedStore } from '../../../daemon/store/embedded/embedded.ts';
import type { EmbeddedStore } from '../../../daemon/store/embedded/embedded-store.ts';
import { openStore } from '../../../daemon/store/embedded/native.ts';
import { flipBit, largest, middleOfRecords } from './store-files.ts';

// One bit of the store's files is not what it was: nothing wrong is served, and the store says which file it is.

t.setTimeout(180_000);
const logger = createLogger('test', 'silent');
const directory = temporaryDirectory(t);
const contentOf = (name: string) => Buffer.from(name.repeat(400));

async function filled(name: string, keys: number) {
  const dataDir = join(directory, name);
  const { promise: failure, resolve: onFatal } = Promise.withResolvers<Error>();
  const running = await startEmbeddedStore({ dataDir, nodeName: 'one', autoCompaction: 0, logger, onFatal });
  const names = Array.from({ length: keys }, (_, index) => `key-${index}`);
  for (let at = 0; at < keys; at += 200) {
    await Promise.all(
      names.slice(at, at + 200).map((key) => running.store.put({ key: Buffer.from(key), value: contentOf(key) })),
    );
  }
  return { dataDir, running, names, failure, store: running.store as EmbeddedStore };
}

t.test('a bit in the Raft log at rest', async (t) => {
  const { dataDir, running } = await filled('log', 500);
  await running.stop();
  const file = largest(dataDir, '.log');
  flipBit(file, middleOfRecords(file));
  const open = () => startEmbeddedStore({ dataDir, nodeName: 'one', logger });
  await t.rejects(open(), { message: new RegExp(`damaged.*${basename(file)}`) });
  await t.rejects(open(), /damaged/, 'and it stays so');
});

t.test('a bit in a table at rest', async (t) => {
  const { dataDir, running, store } = await filled('table', 500);
  await store.native.flush();
  await running.stop();
  const file = largest(dataDir, '.sst');
  flipBit(file, Math.floor(statSync(file).size / 2));
  await t.rejects(startEmbeddedStore({ dataDir, nodeName: 'one', logger }), {
    message: new RegExp(`damaged.*${basename(file)}`),
  });
});

t.test('a bit in a block that holds only compacted log entries', async (t) => {
  const dataDir = join(directory, 'compacted');
  const native = openStore(join(dataDir, 'db'));
  const entries = Array.from({ length: 200 }, (_, at) => ({
    index: at + 1,
    term: 1,
    type: 1,
    data: contentOf(`${at}`),
  }));
  await native.appendLog(entries, { term: 1, vote: 0n, commit: entries.length });
  native.apply(entries, { raftTerm: 1 });
  await native.flush();
  const file = largest(dataDir, '.sst');
  native.compactLog(entries.length);
  await native.flush();
  native.close();
  flipBit(file, Math.floor(statSync(file).size / 2));
  t.throws(() => openStore(join(dataDir, 'db')).close(), { message: new RegExp(`damaged.*${basename(file)}`) });
});

t.test('bits in a table under a running store', async (t) => {
  // More than the caches hold.
  const { dataDir, running, store, names, failure } = await filled('running', 12_000);
  await store.native.flush();
  const file = largest(dataDir, '.sst');
  const { size } = statSync(file);
  for (let at = 1000; at < size * 0.9; at += 20_000) flipBit(file, at);
  let refused = 0;
  let wrong = 0;
  for (const name of names) {
    const found = await store.range({ key: Buffer.from(name) }).catch(() => undefined);
    if (found === undefined) refused++;
    else if (found.kvs[0]?.value.equals(contentOf(name)) !== true) wrong++;
  }
  t.equal(wrong, 0, 'nothing wrong is served');
  t.ok(refused > 0, `${refused} reads were refused`);
  await t.rejects(
    store.put({ key: Buffer.from('more'), value: Buffer.from('') }),
    /^etcdserver: |damaged|corrupt/i,
    'and no writes are taken any more',
  );
  const line = `^the store has failed: it is damaged \\(.*${basename(file)}.*snapshot restore.*balsad rejoin <server> --token <token>$`;
  t.match((await failure).message, new RegExp(line), 'one line names the file and the way out');
  await running.stop();
});
