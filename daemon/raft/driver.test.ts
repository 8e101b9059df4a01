import { EventEmitter, once } from 'node:events';
import t, { type Test } from 'tap';
import { until } from '../lib/testing/eventually.ts';
import { bootstrapEntries } from './bootstrap.ts';
import type { DiskEntry } from './disk-log.ts';
import { RaftDriver } from './driver.ts';
import { message } from './message.ts';
import type { ReplicaDisk } from './replica-disk.ts';

/** A disk in memory that can be told to fail. */
class FakeDisk implements ReplicaDisk {
  entries: DiskEntry[] = [];
  hardState = { term: 0, vote: 0n, commit: 0 };
  applied: DiskEntry[] = [];
  meta = new Map<string, Buffer>();
  writes = 0;
  failure: Error | undefined;

  logState() {
    const last = this.entries.length;
    return { firstIndex: 1, lastIndex: last, compactedIndex: 0, compactedTerm: 0, hardState: this.hardState };
  }
  state() {
    const last = this.applied.at(-1);
    return { appliedIndex: last?.index ?? 0, appliedTerm: last?.term ?? 0 };
  }
  makeRoom(): number {
    return Number.POSITIVE_INFINITY;
  }

  async appendLog(entries: readonly DiskEntry[], hardState?: FakeDisk['hardState']): Promise<void> {
    this.writes++;
    // The fsync takes a turn of the event loop, in which other things happen.
    await new Promise((resolve) => setImmediate(resolve));
    if (this.failure !== undefined) throw this.failure;
    if (entries.length > 0) this.entries.length = entries[0]!.index - 1;
    this.entries.push(...entries);
    if (hardState !== undefined) this.hardState = hardState;
  }
  compacted = 0;
  compactLog(index: number): void {
    this.compacted = index;
  }
  applyPacked(entries: readonly DiskEntry[], { meta = [] }: Parameters<ReplicaDisk['applyPacked']>[1]): ArrayBuffer {
    this.applied.push(...entries);
    for (const { key, value } of meta) if (value !== undefined) this.meta.set(key, Buffer.from(value));
    return new ArrayBuffer(entries.some((entry) => entry.type === 0 && entry.data.length > 0) ? 8 : 0);
  }
  getMeta(key: string): Buffer | undefined {
    return this.meta.get(key);
  }
  readLog(from: number, to: number): DiskEntry[] {
    return this.entries.slice(from - 1, to - 1);
  }
  logTerm(index: number): number | undefined {
    return index === 0 ? 0 : this.entries[index - 1]?.term;
  }
}

/** A disk on which a new cluster of these members has begun. */
async function diskOf(...ids: number[]): Promise<FakeDisk> {
  const disk = new FakeDisk();
  const members = ids.map((id) => ({ id, context: undefined }));
  await disk.appendLog(bootstrapEntries(members), { term: 1, vote: 0n, commit: ids.length });
  return disk;
}

function member(disk: FakeDisk, options = {}): { driver: RaftDriver; events: EventEmitter } {
  const events = new EventEmitter();
  const driver = new RaftDriver({
    id: 1,
    disk,
    heartbeatInterval: 1000,
    electionTimeout: 10_000,
    keepEntries: 100,
    proposalNumber: (data) => Number(Buffer.from(data.subarray(0, 8)).toString()) || 0,
    onApplied: () => events.emit('applied'),
    onReadable: (reads) => events.emit('readable', reads),
    onState: (state) => {
      if (state.leading) events.emit('leading', state);
    },
    onConfig: () => {},
    describeChange: () => [],
    onFatal: (error) => events.emit('fatal', error),
    ...options,
  });
  return { driver, events };
}

/** Starts the only member of a new cluster, and waits until it leads. */
async function single(t: Test) {
  const disk = await diskOf(1);
  const { driver, events } = member(disk);
  t.teardown(() => driver.stop());
  const leading = once(events, 'leading');
  driver.start();
  await leading;
  return { disk, driver, events };
}

t.test('a single member leads at once, and a busy one writes its proposals together', async (t) => {
  const { disk, driver, events } = await single(t);
  const before = disk.writes;
  for (let count = 0; count < 100; count++) driver.propose([Buffer.from(`${count}`)]);
  while (disk.applied.length < 102) await once(events, 'applied');
  t.ok(disk.writes - before <= 3, `${disk.writes - before} writes for 100 proposals`);
  t.strictSame(
    disk.applied.slice(2).map((entry) => Buffer.from(entry.data).toString()),
    Array.from({ length: 100 }, (_, count) => `${count}`),
  );
  const readable = once(events, 'readable');
  driver.read([7, 8]);
  t.strictSame(await readable, [[7, 8]]);
});

t.test('a log of large entries is cut though it has few', async (t) => {
  const { disk, driver, events } = await single(t);
  const large = Buffer.alloc(16 * 1024 * 1024);
  for (let count = 1; count <= 20; count++) {
    driver.propose([large]);
    while (disk.applied.length < count + 2) await once(events, 'applied');
  }
  t.ok(disk.compacted > 2, `cut at ${disk.compacted}`);
  t.ok(disk.entries.length - disk.compacted >= 8, 'what followers may need soon is there');
});

t.test('what a disk that failed was to write is never acknowledged, and the member stops', async (t) => {
  const { disk, driver, events } = await single(t);
  let applied = 0;
  events.on('applied', () => applied++);
  disk.failure = new Error('input/output error');
  const fatal = once(events, 'fatal');
  driver.propose([Buffer.from('lost')]);
  const [error] = await fatal;
  t.match(error, /input\/output error/);
  driver.propose([Buffer.from('too late')]);
  await new Promise((resolve) => setImmediate(resolve));
  t.equal(applied, 0);
});

t.test('a restarted member goes on where it was', async (t) => {
  const { disk, ...first } = await single(t);
  first.driver.propose([Buffer.from('a')]);
  await once(first.events, 'applied');
  await first.driver.stop();
  // Applied, but neither that nor the commit index was synced: the log says again what is to be applied.
  disk.applied = disk.applied.slice(0, 1);
  disk.hardState = { ...disk.hardState, commit: 1 };
  const second = member(disk);
  const again = once(second.events, 'applied');
  second.driver.start();
  await again;
  t.equal(Buffer.from(disk.applied.findLast((entry) => entry.data.length > 0)!.data).toString(), 'a');
  t.ok(disk.hardState.term > 2, 'in a later term');
  await second.driver.stop();
});

/** A follower that has heard from its leader, member 2, and does nothing by the clock. */
async function follower() {
  const forwarded: string[] = [];
  const reads: string[] = [];
  const send = (messages) => {
    for (const { type, entries, context } of messages) {
      if (type === 'propose') forwarded.push(...entries.map(({ data }) => Buffer.from(data).toString()));
      if (type === 'readIndex') reads.push(context);
    }
  };
  const { driver } = member(await diskOf(1, 2, 3), {
    transport: { send, setPeers: () => {}, stop: async () => {} },
    heartbeatInterval: 60_000,
    electionTimeout: 600_000,
    onFatal: (error) => t.fail(String(error)),
  });
  const hear = async (): Promise<void> => {
    driver.receive([message({ type: 'heartbeat', from: 2, to: 1, term: 2 })]);
    await settled();
  };
  await hear();
  return { driver, hear, forwarded, reads };
}

const settled = async (): Promise<void> => {
  for (let turn = 0; turn < 10; turn++) await new Promise((resolve) => setImmediate(resolve));
};

t.test('proposals wait while the leader is silent, and go to it when it is heard again', async (t) => {
  const clock = performance.now.bind(performance);
  let passed = 0;
  t.intercept(performance, 'now', { value: () => clock() + passed, configurable: true, writable: true });

  const { driver, hear, forwarded } = await follower();
  driver.propose([Buffer.from('at once')]);
  await settled();
  t.strictSame(forwarded, ['at once']);

  passed += 200_000;
  driver.propose([Buffer.from('later')]);
  await settled();
  t.strictSame(forwarded, ['at once']);
  await hear();
  t.strictSame(forwarded, ['at once', 'later']);
});

t.test('after an election, only the proposals that the new leader lacks are repeated', async (t) => {
  const { driver, forwarded } = await follower();
  driver.propose(['1', '2', 'without a number'].map((text) => Buffer.from(text)));
  await settled();
  forwarded.length = 0;
  const entries = [
    { term: 2, index: 4, type: 'normal', data: Buffer.from('1') },
    { term: 3, index: 5, type: 'normal', data: Buffer.alloc(0) },
  ] as const;
  driver.receive([message({ type: 'append', from: 3, to: 1, term: 3, index: 3, logTerm: 1, entries, commit: 3 })]);
  await settled();
  t.strictSame(forwarded, [], 'not before the new leader has committed an entry');
  driver.receive([message({ type: 'commit', from: 3, to: 1, term: 3, commit: 5 })]);
  await settled();
  t.strictSame(forwarded, ['2']);
});

t.test('a proposal that a snapshot may hold is not repeated', async (t) => {
  const { driver, forwarded } = await follower();
  driver.propose([Buffer.from('1')]);
  const snapshot = { metadata: { index: 9, term: 2, config: driver.config }, data: Buffer.alloc(0) };
  const state = { install: async () => {}, discard: () => t.fail('the snapshot is needed') };
  await driver.receiveSnapshot(message({ type: 'snapshot', from: 3, to: 1, term: 3, snapshot }), state);
  await settled();
  const entries = [{ term: 3, index: 10, type: 'normal', data: Buffer.alloc(0) }] as const;
  driver.receive([message({ type: 'append', from: 3, to: 1, term: 3, index: 9, logTerm: 2, entries, commit: 10 })]);
  await settled();
  t.equal(driver.node.raft.log.applied, 10);
  t.strictSame(forwarded, ['1']);
});

t.test('a restarted member cannot take the answer to an earlier read for that to a new one', async (t) => {
  const contexts = new Set<string>();
  for (const { driver, reads } of [await follower(), await follower()]) {
    driver.read([1]);
    contexts.add(reads[0]);
  }
  t.equal(contexts.size, 2);
});

t.test('a single member has no timer, until its disk is full or another member is added', async (t) => {
  const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length;
  const others = timers();
  const { disk, driver, events } = await single(t);
  t.equal(timers(), others);

  disk.makeRoom = () => 0;
  driver.propose([Buffer.from('waits')]);
  t.equal(timers(), others + 1);
  disk.makeRoom = () => Number.POSITIVE_INFINITY;
  await once(events, 'applied');
  t.equal(timers(), others);

  await driver.changeMembers('a', { transition: 'auto', steps: [{ type: 'addLearner', id: 2 }] }, undefined);
  t.equal(timers(), others + 1);
});

t.test('a leader whose disk hangs hands over, though its heartbeats go on', async (t) => {
  const ids = [1, 2, 3];
  const disks = await Promise.all(ids.map(() => diskOf(...ids)));
  const send = (messages) => {
    for (const one of messages) setImmediate(() => drivers[one.to - 1].receive([one]));
  };
  const options = { transport: { send }, heartbeatInterval: 20, electionTimeout: 200 };
  const drivers = ids.map((id) => member(disks[id - 1], { id, ...options }).driver);
  for (const driver of drivers) driver.start();
  const leaderBut = (old) => until(() => drivers.find((one) => one !== old && one.node.raft.role === 'leader'));
  const first = await leaderBut(undefined);
  const disk = disks[drivers.indexOf(first)];
  const recovery = Promise.withResolvers<void>();
  disk.appendLog = (...args) => recovery.promise.then(() => FakeDisk.prototype.appendLog.apply(disk, args));
  first.propose([Buffer.from('1')]);
  t.not(await leaderBut(first), first);
  recovery.resolve();
  await Promise.all(drivers.map((driver) => driver.stop()));
});
