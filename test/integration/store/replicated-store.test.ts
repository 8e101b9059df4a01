import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { eventually, eventuallySucceeds, soon, until } from '../../../daemon/lib/testing/eventually.ts';
import {
  type EmbeddedStoreOptions,
  type RunningStore,
  startEmbeddedStore,
} from '../../../daemon/store/embedded/embedded.ts';
import type { EmbeddedStore } from '../../../daemon/store/embedded/embedded-store.ts';
import { openStore } from '../../../daemon/store/embedded/native.ts';
import { authMethods } from '../../../daemon/store/etcd/auth.ts';
import { AuthGate } from '../../../daemon/store/etcd/auth-gate.ts';
import { storeMetrics } from '../../../daemon/store/etcd/metrics.ts';
import { etcdMethods } from '../../../daemon/store/etcd/services.ts';
import { encodeRange } from '../../../daemon/store/etcd-messages.ts';
import { chunksOf, recordsOf, type SnapshotRecord } from '../../../daemon/store/snapshot/snapshot-chunks.ts';
import { storeContract } from '../../../daemon/store/testing/store-contract.ts';
import type { Caller } from '../../../daemon/transport/grpc/server.ts';
import { Permission_Type } from '../../../proto/generated/etcd/auth.ts';
import {
  AuthRoleAddRequest,
  AuthRoleGetRequest,
  AuthRoleGetResponse,
  AuthRoleGrantPermissionRequest,
} from '../../../proto/generated/etcd/messages.ts';
import { freePorts } from '../../harness/free-ports.ts';
import { mountTmpfs } from '../../harness/tmpfs.ts';

// Members of one cluster over gRPC on loopback: each with its own thread, disk and listener.

const logger = createLogger('test', process.env['BALSA_LOG_LEVEL'] ?? 'fatal');
t.setTimeout(600_000);
/**
 * For clusters that nobody harms: on a machine that is busy with other things a leader may be silent for longer than the 200 ms after which
 * the others replace it here, and what it was about to write is lost with it.
 */
const patient = { heartbeatInterval: 100, electionTimeout: 2_000 } as const;
const everything = { key: Buffer.of(0), rangeEnd: Buffer.of(0) } as const;

interface TestMember {
  readonly options: EmbeddedStoreOptions;
  running?: RunningStore | undefined;
}

class TestCluster {
  readonly directory = mkdtempSync(join(tmpdir(), 'balsa-replicated-'));
  readonly members: TestMember[] = [];

  /** The cluster runs until the test ends. */
  static async start(t: Test, size: number, more: Partial<EmbeddedStoreOptions> = {}): Promise<TestCluster> {
    const cluster = new TestCluster();
    t.teardown(() => cluster.stop());
    const ports = await freePorts(size);
    const initialMembers = ports.map((port, index) => ({
      name: `m${index}`,
      peerUrls: [`http://127.0.0.1:${port}`],
    }));
    for (const [index, port] of ports.entries())
      cluster.members.push({ options: cluster.#options(`m${index}`, port, { initialMembers, ...more }) });
    await Promise.all(cluster.members.map((member) => cluster.startMember(member)));
    await cluster.leader();
    return cluster;
  }

  #options(name: string, port: number, more: Partial<EmbeddedStoreOptions>): EmbeddedStoreOptions {
    return {
      dataDir: join(this.directory, name),
      nodeName: name,
      clusterToken: this.directory,
      peerListen: { host: '127.0.0.1', port },
      peerUrls: [`http://127.0.0.1:${port}`],
      heartbeatInterval: 20,
      electionTimeout: 200,
      autoCompaction: 0,
      logger,
      ...more,
    };
  }

  async startMember(member: TestMember): Promise<void> {
    member.running = await startEmbeddedStore(member.options);
  }

  async stopMember(member: TestMember): Promise<void> {
    await member.running?.stop();
    member.running = undefined;
  }

  /** Adds a member, as a learner or at once as a voter, and starts it. */
  async join(name: string, isLearner: boolean): Promise<TestMember> {
    const [port] = await freePorts(1);
    const leader = await this.leader();
    const added = await leader.membership.add([`http://127.0.0.1:${port}`], isLearner);
    const members = (await leader.members()).map(({ id, name, peerUrls }) => ({ id: Number(id), name, peerUrls }));
    const join = { memberId: Number(added.id), clusterId: leader.clusterId, members };
    const member = { options: this.#options(name, port!, { ...patient, join }) };
    this.members.push(member);
    await this.startMember(member);
    return member;
  }

  running(): EmbeddedStore[] {
    return this.members.flatMap(({ running }) => (running === undefined ? [] : [running.store as EmbeddedStore]));
  }

  async leader(): Promise<EmbeddedStore> {
    return until(() => this.running().find((store) => store.isLeader()));
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map((member) => this.stopMember(member)));
    rmSync(this.directory, { recursive: true });
  }
}

/** Tries again while the cluster has no leader to do it. */
const retried = <T>(attempt: () => Promise<T>): Promise<T> => eventuallySucceeds('a leader', attempt, Infinity, 10);

async function sameEverywhere(stores: readonly EmbeddedStore[]): Promise<number> {
  const newest = Math.max(...stores.map((store) => store.native.state().revision));
  await until(() => stores.every((store) => store.native.state().revision >= newest));
  const hashes = await Promise.all(stores.map(async (store) => (await store.native.hashKv(newest)).hash));
  return new Set(hashes).size;
}

t.test('three members keep the contract of one', async (t) => {
  const cluster = await TestCluster.start(t, 3, patient);
  await storeContract(t, async () => {
    const store = await cluster.leader();
    for (const lease of await store.leases()) await store.leaseRevoke(lease);
    await store.deleteRange(everything);
    return { store, stop: async () => {} };
  });
});

t.test('a follower that a full disk has left behind says so without being read, and recovers', async (t) => {
  const disk = mountTmpfs(t, 'size=128m');
  const cluster = await TestCluster.start(t, 3, patient);
  const leader = await cluster.leader();
  const follower = cluster.members.find(({ running }) => running!.store !== leader)!;
  await cluster.stopMember(follower);
  cpSync(follower.options.dataDir, join(disk, 'store'), { recursive: true });
  follower.running = await startEmbeddedStore({ ...follower.options, dataDir: join(disk, 'store') });
  const { running } = follower;
  await retried(() => running.store.range({ key: Buffer.from('large') }));

  spawnSync('dd', ['if=/dev/zero', `of=${join(disk, 'filler')}`, 'bs=1M']);
  const large = { key: Buffer.from('large'), value: randomBytes(1024 * 1024) };
  for (let count = 0; count < 16; count++) await retried(() => leader.put(large));
  t.match(await eventually('its problem', () => running.problem()), /answers no reads.*disk is full/);
  t.strictSame(running.faults(), ['DiskFull', 'ReadsStalled']);
  const withProblem = cluster.members.filter((member) => member.running!.problem() !== undefined);
  t.equal(withProblem.length, 1, 'the others serve');

  rmSync(join(disk, 'filler'));
  await eventually('it serves again', () => running.problem() === undefined);
});

t.test("etcd's metrics show round trips, a lost member, and writes without a quorum", async (t) => {
  const cluster = await TestCluster.start(t, 3, patient);
  const leader = await cluster.leader();
  const [gone, last] = cluster.members.filter(({ running }) => running!.store !== leader);
  const [toGone, toLast] = [gone!, last!].map(({ running }) => `{To="${running!.memberId.toString(16)}"}`);
  const sample = async (series: string): Promise<number> => {
    const lines = (await storeMetrics(leader)).split('\n');
    return Number(lines.find((line) => line.startsWith(`${series} `))?.split(' ')[1]);
  };
  const sendFailures = (to: string) => sample(`etcd_network_peer_sent_failures_total${to}`);
  const put = () => leader.put({ key: Buffer.from('a'), value: Buffer.from('b') });

  await soon('a round trip', async () => (await sample(`etcd_network_peer_round_trip_time_seconds_sum${toGone}`)) > 0);
  const [beforeGone, beforeLast] = [await sendFailures(toGone!), await sendFailures(toLast!)];
  const goneId = gone!.running!.memberId;
  await cluster.stopMember(gone!);
  await soon('sends fail', async () => (await sendFailures(toGone!)) > beforeGone + 5);
  t.equal(await sendFailures(toLast!), beforeLast, 'but not those to the other member');

  await retried(() => leader.membership.remove(goneId));
  await put();
  t.notMatch(await storeMetrics(leader), toGone!, 'a removed member has no series');
  t.equal(await sample('etcd_server_proposals_failed_total'), 0);

  await cluster.stopMember(last!);
  const read = leader.range({ key: Buffer.from('a') });
  await Promise.all([put(), put(), read].map((request) => t.rejects(request, { code: 'timeout' })));
  t.equal(await sample('etcd_server_proposals_failed_total'), 2, 'a read is no proposal');
});

t.test('any member takes writes and reads, and all end up the same', async (t) => {
  const cluster = await TestCluster.start(t, 3, patient);
  const stores = cluster.running();
  await Promise.all(
    Array.from({ length: 300 }, (_, index) =>
      stores[index % 3]!.put({ key: Buffer.from(`k${index}`), value: Buffer.from(`${index}`) }),
    ),
  );
  for (const store of stores) t.equal((await store.range({ ...everything, countOnly: true })).count, 300);
  t.equal(await sameEverywhere(stores), 1);
  const follower = stores.find((store) => !store.isLeader())!;
  const { id } = await follower.leaseGrant(60);
  t.equal((await follower.leaseKeepAlive(id)).ttl, 60, 'renewed at the leader');
  const { ttl } = await follower.leaseTimeToLive(id, false);
  t.ok(ttl > 50 && ttl <= 60, 'the leader’s time');
  t.equal((await retried(async () => follower.members())).length, 3);
  await until(async () => (await follower.members()).every((member) => member.name !== ''));
});

t.test('leases while the leader applies later than a follower', async (t) => {
  const cluster = await TestCluster.start(t, 3, patient);
  const follower = cluster.running().find((store) => !store.isLeader());
  const ask = follower.thread.ask.bind(follower.thread);
  const staleAnswers = [];
  follower.thread.ask = async (...question) => staleAnswers.shift() ?? ask(...question);

  const { id } = await follower.leaseGrant(60);
  staleAnswers.push(-1, -1);
  t.ok((await follower.leaseTimeToLive(id, false)).ttl > 0, 'a new one has time left');
  staleAnswers.push(0, 0);
  t.same(await follower.leaseKeepAlive(id), { ttl: 60 }, 'and is renewed');
  await follower.leaseRevoke(id);
  staleAnswers.push(60);
  await t.rejects(follower.leaseKeepAlive(id), { code: 'lease_not_found' }, 'a revoked one is not');
});

t.test('what is granted at several members at once is all granted', async (t) => {
  const cluster = await TestCluster.start(t, 3, patient);
  const members = cluster.running().map((store) => authMethods(store, new AuthGate(store)).unary ?? {});
  const caller: Caller = { headers: {}, commonName: undefined, gone: new AbortController().signal };
  const name = 'reader';
  await members[0]!['RoleAdd']!(Buffer.from(AuthRoleAddRequest.encode({ name }).finish()), caller);
  const keys = Array.from({ length: 12 }, (_, index) => `key-${String(index).padStart(2, '0')}`);
  await Promise.all(
    keys.map((key, index) => {
      const perm = { permType: Permission_Type.READ, key: Buffer.from(key), rangeEnd: Buffer.alloc(0) };
      const request = AuthRoleGrantPermissionRequest.encode({ name, perm }).finish();
      return members[index % 3]!['RoleGrantPermission']!(Buffer.from(request), caller);
    }),
  );
  for (const member of members) {
    const role = await member['RoleGet']!(Buffer.from(AuthRoleGetRequest.encode({ role: name }).finish()), caller);
    t.same(
      AuthRoleGetResponse.decode(role).perm.map(({ key }) => key.toString()),
      keys,
    );
  }
});

t.test('nothing acknowledged is lost when leaders fail, one after the other', async (t) => {
  const cluster = await TestCluster.start(t, 3);
  const acknowledged = new Set<string>();
  let writing = true;
  const writers = Array.from({ length: 8 }, async (_, writer) => {
    for (let count = 0; writing; count++) {
      const name = `${writer}/${count}`;
      const stores = cluster.running();
      const store = stores[count % stores.length]!;
      try {
        await store.put({ key: Buffer.from(name), value: Buffer.from(name) });
        acknowledged.add(name);
      } catch {
        // Whether it was done is not known: it may be there or not.
      }
    }
  });
  for (let round = 0; round < 4; round++) {
    const before = acknowledged.size;
    await until(() => acknowledged.size > before + 200);
    const leader = await cluster.leader();
    const failing = cluster.members.find(({ running }) => running?.store === leader)!;
    await cluster.stopMember(failing);
    await cluster.leader();
    await cluster.startMember(failing);
  }
  writing = false;
  await Promise.all(writers);
  const { kvs } = await retried(async () => (await cluster.leader()).range(everything));
  const found = new Set(kvs.map((kv) => kv.key.toString()));
  const lost = [...acknowledged].filter((name) => !found.has(name));
  t.same(lost, [], `${acknowledged.size} acknowledged`);
  t.equal(await sameEverywhere(cluster.running()), 1);
});

/** Changes the last byte of every value that a stopped member holds, with all checksums as they should be. */
async function falsify(dataDir: string): Promise<void> {
  const native = openStore(join(dataDir, 'db'));
  const snapshot = native.snapshot();
  const records: SnapshotRecord[] = [];
  for (let chunk = await snapshot.read(); chunk !== undefined; chunk = await snapshot.read()) {
    records.push(...recordsOf(chunk));
  }
  snapshot.close();
  for (const { family, value } of records) if (family === 'revisions') value[value.length - 1]! ^= 1;
  const install = native.installSnapshot();
  const batches = (async function* () {
    yield records;
  })();
  for await (const chunk of chunksOf(snapshot, batches)) await install.write(chunk);
  await install.finish(native.logState().hardState);
  native.close();
}

t.test('a member that holds other data than the rest is found, and then nothing is written', async (t) => {
  const cluster = await TestCluster.start(t, 3, { ...patient, corruptionCheck: 1 });
  const value = Buffer.from('right');
  const key = Buffer.from('k');
  await retried(async () => (await cluster.leader()).put({ key, value }));
  const follower = cluster.members.find(({ running }) => running?.store.isLeader() === false)!;
  const { memberId } = follower.running!;
  await until(async () => (await follower.running!.store.range({ key, serializable: true })).count === 1);
  await cluster.stopMember(follower);
  await falsify(follower.options.dataDir);
  await cluster.startMember(follower);
  const alarms = () => cluster.running().flatMap((store) => store.native.alarms());
  await until(() => alarms().length >= 3);
  for (const alarm of alarms()) t.same(alarm, { memberId, alarm: 'corrupt' });
  const sound = cluster.running().find((store) => store.memberId !== memberId)!;
  await t.rejects(sound.put({ key, value }), { code: 'corrupt', message: 'etcdserver: corrupt cluster' });
  t.same((await sound.range({ key })).kvs[0]?.value, value, 'reads go on');
});

t.test('members come and go', async (t) => {
  const cluster = await TestCluster.start(t, 1, patient);
  const first = await cluster.leader();
  const value = Buffer.alloc(1000, 'x');
  const put = (store: EmbeddedStore, from: number, count: number) =>
    Promise.all(
      Array.from({ length: count }, (_, index) => store.put({ key: Buffer.from(`k${from + index}`), value })),
    );
  // More than the log keeps: whoever joins needs a snapshot.
  for (let round = 0; round < 21; round++) await put(first, round * 1000, 1000);

  const learner = await cluster.join('learner', true);
  const learnerStore = learner.running!.store as EmbeddedStore;
  await until(() => learnerStore.native.state().revision === first.native.state().revision);
  t.ok(learnerStore.native.logState().compactedIndex > 0, 'it came by snapshot');
  await until(async () => (await learnerStore.status()).isLearner);
  await until(() => learnerStore.thread.state?.config.learners.length === 1);
  const calls = etcdMethods(learnerStore);
  const ask = async (path: string, request: Uint8Array) => {
    const method = calls.get(path);
    const caller: Caller = { headers: {}, commonName: undefined, gone: new AbortController().signal };
    return method !== undefined && 'unary' in method && method.unary(Buffer.from(request), caller);
  };
  const refused = { code: 'not_supported_for_learner' };
  await t.rejects(ask('/etcdserverpb.KV/Range', encodeRange(everything)), refused, 'clients are to ask a voter');
  await t.resolves(ask('/etcdserverpb.KV/Range', encodeRange({ ...everything, serializable: true })));
  await t.resolves(ask('/etcdserverpb.Maintenance/Status', Buffer.alloc(0)));
  await until(async () => (await first.members()).some((member) => member.name === 'learner'));
  await put(first, 30_000, 100);
  await retried(() => learnerStore.membership.promote(learnerStore.memberId));
  await until(async () => (await first.members()).every((member) => !member.isLearner));
  t.equal((await first.status()).errors.length, 0);

  const third = await cluster.join('third', false);
  const thirdStore = third.running!.store as EmbeddedStore;
  await retried(() => thirdStore.put({ key: Buffer.from('from the third'), value }));
  t.equal(await sameEverywhere(cluster.running()), 1);

  // The leader itself goes.
  await until(async () => (await first.members()).every((member) => member.name !== ''));
  const leader = await cluster.leader();
  await leader.membership.remove(leader.memberId);
  const rest = cluster.running().filter((store) => store !== leader);
  const next = await until(() => rest.find((store) => store.isLeader()));
  await retried(() => next.put({ key: Buffer.from('after'), value }));
  t.equal((await next.members()).length, 2);
  t.equal(await sameEverywhere(rest), 1);
  await next.moveLeader(Number(rest.find((store) => store !== next)!.memberId));
  await until(() => rest.find((store) => store !== next && store.isLeader()));
  t.pass('leadership was handed over');
});

t.test('of a member and its clone, only the first to start runs', async (t) => {
  const cluster = await TestCluster.start(t, 3);
  const original = cluster.members[0]!;
  await retried(() => original.running!.store.put({ key: Buffer.from('key'), value: Buffer.from('value') }));
  await cluster.stopMember(original);
  const clone = async (): Promise<TestMember> => {
    const [port] = await freePorts(1);
    const dataDir = join(cluster.directory, `clone-${port}`);
    cpSync(original.options.dataDir, dataDir, { recursive: true });
    const address = { peerListen: { host: '127.0.0.1', port }, peerUrls: [`http://127.0.0.1:${port}`] };
    const member = { ...original, options: { ...original.options, dataDir, ...address } };
    cluster.members.push(member);
    return member;
  };
  const late = await clone();
  const urlOf = ({ options }: TestMember): string => options.peerUrls![0]!;
  const cloneOf = (member: TestMember) => ({ message: `the server at ${urlOf(member)} has` });

  await cluster.startMember(original);
  await t.rejects(cluster.startMember(late), cloneOf(original));
  await cluster.stopMember(original);
  await t.rejects(cluster.startMember(late), cloneOf(original), 'also while the original reboots');

  // A copy from before the original's last run could lack entries that it acknowledged, and would stop for that.
  const early = await clone();
  await cluster.startMember(early);
  for (const store of cluster.running())
    await until(async () => (await store.members()).some(({ peerUrls }) => peerUrls[0] === urlOf(early)));
  await t.rejects(cluster.startMember(original), cloneOf(early), 'the peers name the one that took its place');
});

t.test('old disk images from before other members joined', async (t) => {
  let failure: Error | undefined;
  const cluster = await TestCluster.start(t, 1, { ...patient, onFatal: (error) => (failure = error) });
  const first = cluster.members[0]!;
  const put = ({ running }: TestMember) =>
    retried(() => running!.store.put({ key: Buffer.from('key'), value: Buffer.from('value') }));
  const images: TestMember[] = [];
  for (const name of ['second', 'third']) {
    await cluster.stopMember(first);
    const dataDir = join(cluster.directory, `before-${name}`);
    cpSync(first.options.dataDir, dataDir, { recursive: true });
    images.push({ ...first, options: { ...first.options, dataDir } });
    await cluster.startMember(first);
    await put(first);
    await put(await retried(() => cluster.join(name, false)));
  }
  const [, second, third] = cluster.members;
  const [alone, oneOfTwo] = images;
  cluster.members.push(...images);
  await cluster.stopMember(first);
  // A new leader does not know what the first member had confirmed.
  for (const { running } of [second, third])
    await retried(async () => (await cluster.leader()).moveLeader(Number(running.memberId)));
  await put(third);

  await cluster.startMember(oneOfTwo);
  t.equal(await sameEverywhere(cluster.running()), 1, 'one that does not know the leader catches up');
  for (const member of [oneOfTwo, second, third]) await cluster.stopMember(member);

  const advice = /from before the other servers joined.*balsad rejoin/;
  for (const member of [alone, second]) await cluster.startMember(member);
  t.match((await until(() => failure)).message, advice, 'one that was the only member stops');
  await cluster.stopMember(alone);
  await t.rejects(cluster.startMember(alone), advice, 'and does not start again');
});
