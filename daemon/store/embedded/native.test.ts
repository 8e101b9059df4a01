import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempDisposableSync, readdirSync, readlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import * as fc from 'fast-check';
import t, { type Test } from 'tap';
import { MetaResult, MetaUpdate } from '../../../proto/generated/balsa/store/store.ts';
import { KeyValue as WireKeyValue } from '../../../proto/generated/etcd/kv.ts';
import { LeaseGrantRequest, RangeResponse } from '../../../proto/generated/etcd/messages.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { encodeDeleteRange, encodeInteger, encodePut, encodeRange, encodeTxn } from '../etcd-messages.ts';
import type { KeyValue, RangeRequest, WatchEvent, WatchRequest } from '../store.ts';
import { encodeCommand, type NativeStore, openStore, type RequestKind } from './native.ts';
import { proposalNumberOf } from './native-packing.ts';
import { SpaceReclaim } from './space-reclaim.ts';

/** The addon as JavaScript sees it: packed answers, errors, promises, watchers, two threads. Its semantics have their tests in C++. */

function openFor(test: Test, path = temporaryDirectory(test)): NativeStore {
  const store = openStore(path, { clusterId: 11n, memberId: 12n, walSync: 'never' });
  test.teardown(() => store.close());
  return store;
}

const putRequest = (key: Buffer, value: Buffer, lease = 0n) => encodePut({ key, value, lease });
const revisionRequest = (revision: number) => encodeInteger(1, BigInt(revision));

function apply(store: NativeStore, kind: RequestKind, request: Uint8Array) {
  const index = store.state().appliedIndex + 1;
  const data = encodeCommand(kind, request, { proposal: index + 2 ** 40, proposer: 12n });
  const entry = { index, term: 3, type: 0, data };
  void store.appendLog([entry]);
  const [result] = store.apply([entry], { raftTerm: 3 });
  if (result === undefined) throw new Error('no result');
  return result;
}

// A hub does not keep its process up, so something must while a test waits for one.
const awake = setInterval(() => {}, 1000);
t.teardown(() => clearInterval(awake));

const bytes = (text: string) => Buffer.from(text);
const everything: RangeRequest = { key: bytes('\0'), rangeEnd: bytes('\0') };

t.test('the space of compacted revisions is given back far below the quota', async (test) => {
  const directory = temporaryDirectory(test);
  const store = openFor(test, directory);
  const rewrites = test.capture(store, 'defragment', store.defragment);
  const reclaim = new SpaceReclaim(store, directory, () => test.fail('no history is dropped early'));
  const write = (times: number): void => {
    for (let i = 0; i < times; i++) apply(store, 'put', putRequest(bytes('key'), randomBytes(1 << 20)));
  };
  const compact = (revision: number): Promise<void> => {
    apply(store, 'compaction', revisionRequest(revision));
    return reclaim.poll(0);
  };
  await reclaim.poll(0);

  // As the API server does, each compaction keeps the revisions since the one before.
  write(1);
  const beforeBurst = store.state().revision;
  write(66);
  await compact(beforeBurst);
  await compact(store.state().revision);
  test.ok(store.stats().dbSize < 4 << 20, `${store.stats().dbSize} bytes are left`);

  rewrites();
  write(4);
  await compact(store.state().revision);
  test.equal(rewrites().length, 0, 'a little growth is not worth a rewrite');
});

t.test('put, get and range agree with a model, whatever the keys, values, leases and revisions', async (test) => {
  const key = fc.uint8Array({ minLength: 1, maxLength: 3, max: 3 }).map((array) => Buffer.from(array));
  const value = fc.oneof(fc.uint8Array({ maxLength: 40 }), fc.uint8Array({ minLength: 5000, maxLength: 80_000 }));
  const lease = fc.constantFrom(0n, 1n, -5n, 2n ** 62n);
  const command = fc.oneof(
    fc.record({ put: key, value: value.map((array) => Buffer.from(array)), lease }),
    fc.record({ remove: key, end: fc.option(key, { nil: undefined }) }),
  );
  const query = fc.record({
    key,
    rangeEnd: fc.option(fc.oneof(key, fc.constant(bytes('\0'))), { nil: undefined }),
    limit: fc.nat(4),
    sortOrder: fc.constantFrom('none' as const, 'ascend' as const, 'descend' as const),
    keysOnly: fc.boolean(),
    countOnly: fc.boolean(),
    back: fc.nat(5),
  });
  const covers = (request: RangeRequest, candidate: Buffer) => {
    if (request.rangeEnd === undefined) return candidate.equals(request.key);
    if (candidate.compare(request.key) < 0) return false;
    return request.rangeEnd.equals(bytes('\0')) || candidate.compare(request.rangeEnd) < 0;
  };
  await fc.assert(
    fc.property(fc.array(command, { maxLength: 25 }), fc.array(query, { maxLength: 10 }), async (commands, queries) => {
      using directory = mkdtempDisposableSync(join(tmpdir(), 'balsa-native-'));
      using store = openStore(directory.path, { clusterId: 11n, memberId: 12n, walSync: 'never' });
      for (const id of [1n, -5n, 2n ** 62n]) {
        const granted = apply(store, 'leaseGrant', LeaseGrantRequest.encode({ TTL: 60n, ID: id }).finish());
        if (granted.error !== undefined) throw new Error(granted.error);
      }
      let state = new Map<string, KeyValue>();
      const history = [state, state];
      for (const one of commands) {
        const revision = history.length;
        const next = new Map(state);
        if ('put' in one) {
          const before = state.get(one.put.toString('hex'));
          next.set(one.put.toString('hex'), {
            key: one.put,
            value: one.value,
            createRevision: before?.createRevision ?? revision,
            modRevision: revision,
            version: (before?.version ?? 0) + 1,
            lease: one.lease,
          });
          const applied = apply(store, 'put', putRequest(one.put, one.value, one.lease));
          if (applied.error !== undefined || !applied.mine) throw new Error(`put: ${applied.error}`);
        } else {
          const request = { key: one.remove, ...(one.end && { rangeEnd: one.end }) };
          for (const [name, kv] of state) if (covers(request, kv.key)) next.delete(name);
          apply(store, 'deleteRange', encodeDeleteRange(request));
          if (next.size === state.size) continue;
        }
        state = next;
        history.push(state);
      }
      const revision = history.length - 1;
      if (store.state().revision !== revision) throw new Error('revision');
      for (const { key: from, rangeEnd, back, ...options } of queries) {
        const at = Math.max(1, revision - back);
        const request: RangeRequest = { key: from, ...(rangeEnd && { rangeEnd }), revision: at, ...options };
        const all = [...(history[at] as Map<string, KeyValue>).values()]
          .filter((kv) => covers(request, kv.key))
          .sort((a, b) => a.key.compare(b.key));
        if (options.sortOrder === 'descend') all.reverse();
        const cut = options.countOnly ? [] : all.slice(0, options.limit || all.length);
        const result = store.range(request);
        const expected = cut.map((kv) => (options.keysOnly ? { ...kv, value: Buffer.alloc(0) } : kv));
        if (result.count !== all.length || result.revision !== revision) throw new Error('count or revision');
        if (result.more !== (!options.countOnly && cut.length < all.length)) throw new Error('more');
        test.same(result.kvs, expected);
        if (rangeEnd === undefined && back === 0) test.same(store.get(from), all[0]);
      }
    }),
    { numRuns: 30 },
  );
});

t.test('the encoded range is the typed one', async (test) => {
  const store = openFor(test);
  for (let i = 0; i < 20; i++) apply(store, 'put', putRequest(bytes(`key${i}`), Buffer.alloc(i * 1000, i)));
  const request = { ...everything, limit: 15 };
  const { header, more, count, kvs } = RangeResponse.decode(store.rangeEncoded(encodeRange(request), 9));
  test.same(header, { clusterId: 11n, memberId: 12n, revision: 21n, raftTerm: 9n });
  test.same([more, count], [true, 20n]);
  const packed = store.rangePacked(request);
  test.same(
    kvs,
    Array.from({ length: packed.length }, (_, row) => WireKeyValue.decode(packed.table.encoded(row))),
  );
});

t.test('refusals have the code and the words of etcd', async (test) => {
  const store = openFor(test);
  apply(store, 'put', putRequest(bytes('a'), bytes('1')));
  apply(store, 'put', putRequest(bytes('a'), bytes('2')));
  test.equal(apply(store, 'compaction', revisionRequest(3)).error, undefined);
  test.equal(apply(store, 'compaction', revisionRequest(3)).error, 'compacted');
  test.equal(apply(store, 'compaction', revisionRequest(9)).error, 'future_revision');
  test.equal(apply(store, 'put', putRequest(bytes('a'), bytes('2'), 7n)).error, 'lease_not_found');
  test.equal(apply(store, 'leaseRevoke', encodeInteger(1, 7n)).error, 'lease_not_found');
  test.equal(apply(store, 'put', bytes('\xff\xff')).error, 'invalid_argument');
  test.throws(() => store.range({ ...everything, revision: 2 }), {
    code: 'compacted',
    message: 'etcdserver: mvcc: required revision has been compacted',
  });
  test.throws(() => store.range({ ...everything, revision: 4 }), { code: 'future_revision' });
  test.throws(() => store.range({ key: Buffer.alloc(0) }), { code: 'empty_key' });
  test.throws(() => store.checkRequest('put', putRequest(bytes(''), bytes('value'))), { code: 'empty_key' });
  const put = { put: { key: bytes('k'), value: bytes('v') } };
  const txnOf = (...success) => encodeTxn({ compare: [], success, failure: [] });
  test.throws(() => store.checkRequest('txn', txnOf(put, put)), { code: 'duplicate_key' });
  test.throws(() => store.checkRequest('txn', txnOf(put), 0), { code: 'too_many_ops' });
  test.throws(() => store.leaseRenew(5n), { code: 'not_leader' });
  await test.rejects(store.appendLog([{ index: 50, term: 1, type: 0, data: bytes('') }]), { code: 'invalid_argument' });
  store.close();
  test.throws(() => store.get(bytes('a')), { code: 'unavailable' });
  test.throws(() => openStore('/proc/nowhere'), {
    code: 'corrupt',
    message: /cannot open the store in \/proc\/nowhere: /,
  });
});

t.test('a watcher gets shared events with what was before, and progress behind them', async (test) => {
  const store = openFor(test);
  const hub = store.createWatchHub();
  test.teardown(() => hub.close());
  const seen: WatchEvent[] = [];
  const others: WatchEvent[] = [];
  apply(store, 'put', putRequest(bytes('k1'), bytes('old')));
  /** A watcher, and the revision at which it reports that it has seen everything. */
  const begin = (request: WatchRequest, events: WatchEvent[]) => {
    const { promise: caughtUp, resolve: report } = Promise.withResolvers<number>();
    const watcher = hub.watch(request, {
      onEvents: (arrived) => events.push(...arrived),
      onProgress: report,
      onCancel: (reason) => test.fail(String(reason)),
    });
    return { ...watcher, caughtUp };
  };
  const first = begin({ key: bytes('k'), rangeEnd: bytes('l'), prevKv: true }, seen);
  const second = begin({ key: bytes('k1'), startRevision: 1 }, others);
  test.equal(first.revision, 2);
  apply(store, 'put', putRequest(bytes('k1'), bytes('new')));
  apply(store, 'deleteRange', encodeDeleteRange({ key: bytes('k1') }));
  hub.requestProgress(first.id);
  hub.requestProgress(second.id);
  test.same(await Promise.all([first.caughtUp, second.caughtUp]), [4, 4]);
  test.same(
    seen.map((event) => [event.type, event.kv.value.toString(), event.kv.modRevision, event.prevKv?.value.toString()]),
    [
      ['put', 'new', 3, 'old'],
      ['delete', '', 4, 'new'],
    ],
  );
  apply(store, 'compaction', revisionRequest(4));
  const compacted = await new Promise((resolve) =>
    hub.watch(
      { key: bytes('k1'), startRevision: 2 },
      { onEvents: () => {}, onCancel: (reason, revision) => resolve([reason?.code, revision]) },
    ),
  );
  test.same(compacted, ['compacted', 4]);
  test.same(
    others.map((event) => [event.kv.modRevision, event.prevKv]),
    [
      [2, undefined],
      [3, undefined],
      [4, undefined],
    ],
  );
});

t.test('log, meta, snapshot and checkpoint by their promises', async (test) => {
  const path = temporaryDirectory(test);
  const store = openStore(path);
  const entries = Array.from({ length: 30 }, (_, i) => ({
    index: i + 1,
    term: 2,
    type: i % 2,
    data: i % 2 ? bytes('raft') : encodeCommand('put', putRequest(bytes(`k${i}`), Buffer.alloc(i * 500))),
  }));
  await Promise.all(
    entries.map((entry) => store.appendLog([entry], { term: 2, vote: 2n ** 63n, commit: entry.index })),
  );
  test.same(store.logState().hardState, { term: 2, vote: 2n ** 63n, commit: 30 });
  test.same(store.readLog(1, 31), entries);
  test.equal(store.readLog(20, 31, 1).length, 1);
  test.equal(store.logTerm(31), undefined);
  test.equal(store.apply(entries, { raftTerm: 2, meta: [{ key: 'members/a', value: bytes('x') }] }).length, 15);
  await store.writeMeta([{ key: 'members/b', value: bytes('') }, { key: 'other' }]);
  test.same(store.scanMeta('members/'), [
    ['members/a', bytes('x')],
    ['members/b', bytes('')],
  ]);
  const hash = await store.hashKv();
  const snapshot = store.snapshot();
  test.equal(snapshot.appliedIndex, 30);
  const install = store.installSnapshot();
  for (;;) {
    const chunk = await snapshot.read();
    if (chunk === undefined) break;
    await install.write(chunk);
  }
  snapshot.close();
  const state = await install.finish({ term: 4, vote: 1n, commit: 0 });
  test.equal(state.appliedIndex, 30);
  test.equal(store.logState().firstIndex, 31);
  test.same(await store.hashKv(), hash);
  await store.checkpoint(join(path, 'copy'));
  const copy = openStore(join(path, 'copy'));
  test.same(await copy.hashKv(), hash);
  copy.close();
  const broken = store.installSnapshot();
  await test.rejects(broken.write(bytes('nonsense')), { code: 'corrupt' });
  broken.abort();
  await store.defragment();
  store.close();
  const again = openStore(path);
  test.same(await again.hashKv(), hash);
  test.equal(again.getMeta('members/a')?.toString(), 'x');
  again.close();
});

for (const ending of ['finish', 'abort', 'finish, not awaited'])
  t.test(`an installation that has ended does not keep a closed store open: ${ending}`, async (test) => {
    const [source, path] = [openFor(test), temporaryDirectory(test)];
    apply(source, 'put', putRequest(bytes('k'), bytes('v')));
    const store = openStore(path);
    const [snapshot, install] = [source.snapshot(), store.installSnapshot()];
    for (let chunk = await snapshot.read(); chunk !== undefined; chunk = await snapshot.read())
      await install.write(chunk);
    snapshot.close();
    const ended = ending === 'abort' ? install.abort() : install.finish({ term: 4, vote: 0n, commit: 0 });
    if (ending === 'finish') await ended;
    store.close();
    await ended;
    const descriptors = readdirSync('/proc/self/fd').map((fd) => `/proc/self/fd/${fd}`);
    test.same(descriptors.filter((link) => existsSync(link) && readlinkSync(link).startsWith(path)).length, 0);
    // Until here the garbage collector cannot let go of the store in its place.
    install.abort();
  });

t.test('the version of the records moves on with each change of them, and with nothing else', async (test) => {
  const store = openFor(test);
  const seen = new Set([store.metaVersion()]);
  apply(store, 'put', putRequest(bytes('k'), bytes('v')));
  test.equal(seen.has(store.metaVersion()), true, 'a key is no record');
  const { appliedIndex } = store.state();
  const entry = { index: appliedIndex + 1, term: 3, type: 1, data: bytes('') };
  await store.appendLog([entry]);
  store.apply([entry], { raftTerm: 3, meta: [{ key: 'auth/state', value: bytes('on') }] });
  test.equal(seen.has(store.metaVersion()), false, 'written along with an entry');
  seen.add(store.metaVersion());
  apply(store, 'meta', MetaUpdate.encode({ puts: [], deletes: ['auth/state'], expected: undefined }).finish());
  test.equal(store.getMeta('auth/state'), undefined);
  test.equal(seen.has(store.metaVersion()), false, 'changed by a command');
  seen.add(store.metaVersion());
  await store.writeMeta([{ key: 'self', value: bytes('x') }]);
  test.equal(seen.has(store.metaVersion()), false, 'written outside the log');
});

t.test('an update of the records waits for no other: it is refused when what it expects has changed', async (test) => {
  const store = openFor(test);
  const record = (value: string) => ({ key: 'r', value: bytes(value) });
  const update = (value: string, expected: string) =>
    MetaUpdate.encode({ puts: [record(value)], deletes: [], expected: record(expected) }).finish();
  const commands = [update('1', ''), update('2', ''), update('2', '1')];
  const { appliedIndex } = store.state();
  const entries = commands.map((command, offset) => {
    const data = encodeCommand('meta', command, { proposal: 2 ** 40 + offset, proposer: 12n });
    return { index: appliedIndex + 1 + offset, term: 3, type: 0, data };
  });
  await store.appendLog(entries);
  // At once: the second must know of the first.
  const results = store.apply(entries, { raftTerm: 3 });
  test.same(
    results.map(({ response }) => MetaResult.decode(response).refused),
    [false, true, false],
  );
  test.equal(store.getMeta('r')?.toString(), '2');
  const late = apply(store, 'meta', update('3', '1'));
  test.equal(MetaResult.decode(late.response).refused, true);
  test.equal(store.getMeta('r')?.toString(), '2');
});

/** Runs `body` in another thread, where `store` is the one in `data.path`. */
function startThread(body: string, data: object): Worker {
  const source = `const { workerData, parentPort } = require('node:worker_threads');
    import(workerData.tsx).then(({ register }) => { register(); return import(workerData.module); }).then(({ openStore }) => {
      const store = openStore(workerData.path);
      ${body}
    });`;
  const modules = { tsx: import.meta.resolve('tsx/esm/api'), module: new URL('native.ts', import.meta.url).href };
  return new Worker(source, { eval: true, workerData: { ...modules, ...data } });
}

t.test('two threads have one store', async (test) => {
  const store = openFor(test);
  const path = temporaryDirectory(test);
  const shared = openStore(path, { walSync: 'never' });
  test.teardown(() => shared.close());
  apply(store, 'put', putRequest(bytes('unrelated'), bytes('')));
  const hub = shared.createWatchHub();
  test.teardown(() => hub.close());
  const values: string[] = [];
  const all = new Promise<void>((resolve) => {
    hub.watch(
      { key: bytes('k'), rangeEnd: bytes('l') },
      {
        onEvents: (events) => {
          values.push(...events.map((event) => event.kv.value.toString()));
          if (values.length === 500) resolve();
        },
        onCancel: () => test.fail('cancelled'),
      },
    );
  });
  const commands = Array.from({ length: 500 }, (_, i) =>
    encodeCommand('put', putRequest(bytes(`k${i % 10}`), bytes(`${i}`))),
  );
  const worker = startThread(
    `workerData.commands.forEach((data, i) => {
       const entry = { index: i + 1, term: 1, type: 0, data };
       store.appendLog([entry]);
       store.apply([entry], { raftTerm: 1 });
     });
     store.close();`,
    { path, commands },
  );
  const ended = new Promise((resolve) => worker.once('exit', resolve));
  await all;
  test.same(
    values,
    Array.from({ length: 500 }, (_, i) => `${i}`),
  );

  test.equal(await ended, 0);
  test.equal(shared.get(bytes('k9'))?.value.toString(), '499');
});

t.test('a thread may end at any moment with work under way and watchers open', async (test) => {
  const path = temporaryDirectory(test);
  const store = openStore(path);
  const source = `
    const hub = store.createWatchHub();
    hub.watch({ key: Buffer.from('k'), rangeEnd: Buffer.from('l'), startRevision: 1 }, { onEvents() {}, onCancel() {} });
    setInterval(() => {
      store.writeMeta([{ key: 'from-worker', value: Buffer.from('x') }]);
      store.hashKv();
      store.snapshot().read();
    }, 0);
    parentPort.postMessage('ready');`;
  for (let round = 0; round < 5; round++) {
    const worker = startThread(source, { path });
    await new Promise((resolve) => worker.once('message', resolve));
    for (let i = 0; i < 20; i++) {
      apply(store, 'put', putRequest(bytes(`k${i}`), Buffer.alloc(1000)));
      await store.writeMeta([]);
    }
    await worker.terminate();
    apply(store, 'put', putRequest(bytes('k'), bytes(`${round}`)));
  }
  test.equal(store.stats().watchers, 0);
  test.equal(store.get(bytes('k'))?.value.toString(), '4');
  store.close();
});

t.test('dropping the caches frees them and loses nothing', async (test) => {
  const store = openFor(test);
  apply(store, 'put', putRequest(bytes('k'), bytes('v')));
  await store.flush();
  test.ok(store.stats().recordCacheBytes > 0);
  await store.dropCaches();
  test.equal(store.stats().recordCacheBytes, 0);
  test.equal(store.get(bytes('k'))?.value.toString(), 'v');
});

t.test('a member finds the number of its own proposals, and of no others', async (t) => {
  const proposer = 0x1234_5678_9abcn;
  const numberOf = proposalNumberOf(proposer);
  const request = Buffer.from('request');
  for (const proposal of [1, 127, 128, 2 ** 32, 2 ** 50 + 1]) {
    t.equal(numberOf(encodeCommand('put', request, { proposal, proposer })), proposal);
    t.equal(numberOf(encodeCommand('put', request, { proposal, proposer: proposer + 2n ** 48n })), 0);
  }
  t.equal(numberOf(encodeCommand('leaseRevoke', request)), 0);
});
