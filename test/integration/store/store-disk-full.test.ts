import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { isDiskFull } from '../../../daemon/lib/replace-file.ts';
import { until } from '../../../daemon/lib/testing/eventually.ts';
import { type RunningStore, startEmbeddedStore } from '../../../daemon/store/embedded/embedded.ts';
import { openStore } from '../../../daemon/store/embedded/native.ts';
import { mountTmpfs } from '../../harness/tmpfs.ts';

// The store on a full disk: it refuses what would grow it, keeps serving, starts, and recovers without a restart.

t.setTimeout(600_000);
const logger = createLogger('test', 'silent');
const full = { code: 'no_space', message: /disk is full/ };
const large = randomBytes(256 * 1024);
const small = Buffer.from('small');

function untilFull(write: (count: number) => void): void {
  try {
    for (let count = 0; ; count++) write(count);
  } catch (error) {
    if (!isDiskFull(error)) throw error;
  }
}

class Disk {
  readonly path: string;
  readonly store: string;
  readonly #filler: string;
  #stopWriter = async () => {};

  constructor(t: Test) {
    this.path = mountTmpfs(t, 'size=160m,nr_inodes=300');
    this.store = join(this.path, 'store');
    this.#filler = join(this.path, 'filler');
    t.teardown(() => this.#stopWriter());
  }

  fillBytes(): void {
    mkdirSync(this.#filler, { recursive: true });
    untilFull(() => appendFileSync(join(this.#filler, 'bytes'), large));
  }

  fillInodes(): void {
    mkdirSync(this.#filler, { recursive: true });
    untilFull((count) => writeFileSync(join(this.#filler, `${count}`), ''));
  }

  /** Like a pod that never gives up, it takes every byte and inode that is freed. */
  keepFull(): void {
    this.fillBytes();
    this.fillInodes();
    const script = `const fs = require('fs'), block = Buffer.alloc(1 << 20); let count = 0;
      setInterval(() => {
        try { for (;;) fs.appendFileSync('bytes', block); } catch {}
        try { for (;;) fs.writeFileSync('more' + count++, ''); } catch {}
      }, 1);`;
    const writer = spawn(process.execPath, ['-e', script], { cwd: this.#filler, stdio: 'ignore' });
    const ended = once(writer, 'exit');
    this.#stopWriter = async () => {
      writer.kill();
      await ended;
    };
  }

  async free(): Promise<void> {
    await this.#stopWriter();
    rmSync(this.#filler, { recursive: true });
  }
}

const startOn = (disk: Disk) => startEmbeddedStore({ dataDir: disk.store, nodeName: 'one', autoCompaction: 0, logger });
const put = ({ store }: RunningStore, key: string, value = small) => store.put({ key: Buffer.from(key), value });
const isFull = async ({ store }: RunningStore) => (await store.status()).errors.some((each) => full.message.test(each));
const succeeds = (write: Promise<unknown>) =>
  write.then(
    () => true,
    (error) => (['no_space', 'timeout'].includes(error.code) ? false : Promise.reject(error)),
  );

async function keysOf({ store }: RunningStore): Promise<string[]> {
  const { kvs } = await store.range({ key: Buffer.of(0), rangeEnd: Buffer.of(0), keysOnly: true, serializable: true });
  return kvs.map(({ key }) => key.toString());
}

/** Returns the keys that were acknowledged. Many writes are in flight at once, more than the reserve holds. */
async function putUntilRefused(member: RunningStore): Promise<string[]> {
  const acknowledged: string[] = [];
  const writer = async (_: unknown, id: number) => {
    for (let count = 0; await succeeds(put(member, `k${id}-${count}`, large)); count++) {
      acknowledged.push(`k${id}-${count}`);
    }
  };
  await Promise.all(Array.from({ length: 48 }, writer));
  return acknowledged.sort();
}

for (const fill of ['fillBytes', 'fillInodes'] as const) {
  t.test(`${fill}: creates are refused, the rest goes on, and writes resume with room`, async (t) => {
    const disk = new Disk(t);
    const member = await startOn(disk);
    t.teardown(() => member.stop());
    await put(member, 'deleted');
    await put(member, 'updated');
    disk[fill]();
    const acknowledged = await putUntilRefused(member);
    // What was set aside for the refused writes is still there.
    for (let count = 0; await succeeds(put(member, `last${count}`, large)); count++) acknowledged.push(`last${count}`);
    await until(async () => (await isFull(member)) || !(await put(member, 'updated', large.subarray(0, 60_000))), 20);
    await t.rejects(put(member, 'new'), full);
    await t.rejects(put(member, 'updated', large), full);
    const putInTxn = (key: string) =>
      member.store.txn({ compare: [], success: [{ put: { key: Buffer.from(key), value: small } }], failure: [] });
    await t.rejects(putInTxn('new'), full);
    await putInTxn('updated');
    await putInTxn('/registry/events/a');
    const { id } = await member.store.leaseGrant(600);
    await member.store.put({ key: Buffer.from('/registry/masterleases/a'), value: small, lease: id });
    t.equal((await member.store.leaseKeepAlive(id)).ttl, 600);
    await member.store.leaseRevoke(id);

    while (await succeeds(put(member, 'updated', large.subarray(0, 60_000))));
    await t.rejects(putInTxn('/registry/events/b'), full);
    t.match(await member.store.deleteRange({ key: Buffer.from('deleted') }), { deleted: 1 }, 'deletes outlast updates');

    await disk.free();
    await until(async () => !(await isFull(member)), 20);
    await put(member, 'new', large);
    t.same(await keysOf(member), [...acknowledged, '/registry/events/a', 'new', 'updated'].sort());
  });
}

t.test('the store starts again and again while a writer keeps the disk full', async (t) => {
  const disk = new Disk(t);
  let member = await startOn(disk);
  const acknowledged = Array.from({ length: 20 }, (_, count) => `k${count}`).sort();
  for (const key of acknowledged) await put(member, key, large);
  disk.keepFull();
  for (let start = 0; start < 3; start++) {
    await member.stop();
    member = await startOn(disk);
    await member.store.deleteRange({ key: Buffer.from(acknowledged.pop()!) });
    t.same(await keysOf(member), acknowledged);
  }
  await disk.free();
  await until(async () => !(await isFull(member)), 20);
  await put(member, 'new');
  await member.stop();
  member = await startOn(disk);
  t.same(await keysOf(member), [...acknowledged, 'new']);
  await member.stop();
});

t.test('the store itself fills the disk', async (t) => {
  const disk = new Disk(t);
  let member = await startOn(disk);
  const acknowledged = await putUntilRefused(member);
  t.ok(acknowledged.length > 50, `${acknowledged.length} writes fitted`);
  await member.stop();
  member = await startOn(disk);
  t.same(await keysOf(member), acknowledged);
  execFileSync('mount', ['-o', 'remount,size=512m', disk.path]);
  await until(() => succeeds(put(member, 'new', large)), 20);
  await member.stop();
});

t.test('a flush waits for room, and does not keep the store from closing', async (t) => {
  const disk = new Disk(t);
  const entry = (index: number) => [{ index, term: 1, type: 0, data: large }];
  let store = openStore(disk.store);
  await store.appendLog(entry(1));
  disk.fillBytes();
  const flushed = store.flush();
  await until(() => store.makeRoom(0) !== Number.POSITIVE_INFINITY, 20);
  await store.appendLog(entry(2));
  await t.rejects(store.defragment(), full);
  await disk.free();
  await flushed;

  await until(() => store.makeRoom(0) === Number.POSITIVE_INFINITY, 20);
  for (let index = 3; index <= 60; index++) await store.appendLog(entry(index));
  disk.fillBytes();
  const interrupted = store.flush();
  await until(() => store.makeRoom(0) !== Number.POSITIVE_INFINITY, 20);
  store.close();
  await t.rejects(interrupted, /No space left/);
  store = openStore(disk.store);
  t.equal(store.readLog(1, 61).filter(({ data }) => large.equals(data)).length, 60);
  store.close();
});

t.test('without room or a reserve, the start fails with a message that says what to do', async (t) => {
  const disk = new Disk(t);
  openStore(disk.store).close();
  rmSync(join(disk.store, 'reserve'), { recursive: true });
  disk.fillBytes();
  disk.fillInodes();
  t.throws(() => openStore(disk.store), /the disk is full; free 32 MiB/);
  await disk.free();
  openStore(disk.store).close();
});
