// The embedded store against Debian's etcd, in the same run, under the same load: `npm run bench -- store [--only put,fanout]
// [--nodes 1,3] [--clients 64] [--profile directory]`.
//
// The gRPC clients write values of 256 bytes, and both stores sync to disk. A rate is the median of three rounds, and
// the election time the median of five. The client limits Balsa's gets, ranges and events.

import { setTimeout as delay } from 'node:timers/promises';
import { GrpcSession } from '../../daemon/transport/grpc/client.ts';
import { LeaseGrantRequest, WatchRequest } from '../../proto/generated/etcd/messages.ts';
import { stopProcess } from '../harness/commands.ts';
import { figure, printHeader, printNote, printRow, ratio } from './common/markdown.ts';
import { Options } from './common/options.ts';
import { residentMebibytes, versionOf } from './common/processes.ts';
import { sized } from './common/size.ts';
import { type Cluster, cleanUp, leaderOf, processorTime, startBalsa, startEtcd, statusOf } from './store/cluster.ts';
import { GrpcLoad } from './store/load.ts';
import { createOf, putOf, putPath, putsOf, rangeOf, rangePath, txnPath } from './store/requests.ts';

const connections = 8;
const duration = Number(process.env['BENCH_MS'] ?? sized(1500, 100));
/** Untimed puts after a start, while Node compiles the hot code. */
const startWarmUp = sized(8000, 100);
/** Timed rounds of each call, after one untimed round. */
const rounds = sized(3, 1);
const keyCount = sized(20_000, 1000);
const memoryKeys = sized(1_000_000, 10_000);
const catchUpMebibytes = sized(1024, 8);
const manyWatchers = sized(10_000, 200);
const elections = sized(5, 1);

const options = new Options(['only', 'nodes', 'clients', 'profile']);
const clients = options.count('clients', 64);
const profile = options.text('profile');

interface Figure {
  readonly value: number;
  /** Microseconds of processor time of all members for each operation. */
  readonly processor?: number;
}

interface Line {
  /** What `--only` knows it by. */
  readonly id: string;
  readonly name: string;
  readonly sizes: readonly number[];
  /** On a cluster of its own, which it may break. */
  readonly alone?: boolean;
  /** Measured in rounds: see `measureInRounds`. */
  readonly inRounds?: boolean;
  measure(cluster: Cluster): Promise<Figure>;
}

/** Calls per second of all clients to the leader. */
function calls(id: string, name: string, path: string, request: (index: number) => Uint8Array): Line {
  const measure = async (cluster: Cluster): Promise<Figure> => {
    const { address } = await leaderOf(cluster.members);
    const load = new GrpcLoad(address, connections);
    const before = processorTime(cluster);
    const started = performance.now();
    const count = await load.count(clients, duration, path, request);
    const seconds = (performance.now() - started) / 1000;
    const processor = (processorTime(cluster) - before) / count;
    load.close();
    return { value: count / seconds, processor };
  };
  return { id, name, sizes: [1, 3], inRounds: true, measure };
}

/** How many events a `WatchResponse` has: its fields of number 11. */
function eventsIn(response: Buffer): number {
  let count = 0;
  for (let at = 0; at < response.length;) {
    const tag = response[at++]!;
    if (tag === 0x5a) count++;
    let value = 0;
    let shift = 0;
    for (let byte = 0x80; byte >= 0x80; shift += 7) {
      byte = response[at++]!;
      value += (byte & 0x7f) * 2 ** shift;
    }
    // Everything of a length is skipped; the rest are numbers.
    if ((tag & 7) === 2) at += value;
  }
  return count;
}

/**
 * Events per second that reach so many watchers of one prefix, each a stream of its own, while there are always as many changes
 * under way as there are clients: a change is, until every watcher has it.
 */
async function fanOut(cluster: Cluster, watchers: number): Promise<Figure> {
  const { address } = await leaderOf(cluster.members);
  const load = new GrpcLoad(address, connections);
  const writer = new GrpcLoad(address, 1);
  let created = 0;
  let events = 0;
  let written = 0;
  let end = 0;
  let closing = false;
  let allArrived = () => {};
  const put = (key: string) =>
    writer.call(writer.connection(), putPath, putOf(key)).catch((error: unknown) => {
      // The watchers may have had the last changes before their writer has had its answers.
      if (!closing) throw error;
    });
  const write = () => {
    while (written * watchers - events <= (clients - 1) * watchers && performance.now() < end) {
      void put(`/fan/${written++ % 100}`);
    }
    if (events === written * watchers) allArrived();
  };
  const create = WatchRequest.encode(
    WatchRequest.fromPartial({
      requestUnion: {
        $case: 'createRequest',
        value: { key: Buffer.from('/fan/'), rangeEnd: Buffer.from('/fan0') },
      },
    }),
  ).finish();
  for (let each = 0; each < watchers; each++) {
    let first = true;
    load.connection().open('/etcdserverpb.Watch/Watch', create, false, {
      onMessage: (message) => {
        if (first) created++;
        else {
          events += eventsIn(message);
          write();
        }
        first = false;
      },
      onEnd: () => {
        if (!closing) throw new Error('a watch has ended');
      },
    });
  }
  while (created < watchers) await delay(10);
  const writeFor = (milliseconds: number) =>
    new Promise<void>((resolve) => {
      end = performance.now() + milliseconds;
      allArrived = resolve;
      write();
    });
  await writeFor(duration);
  const [before, eventsBefore, started] = [processorTime(cluster), events, performance.now()];
  await writeFor(2 * duration);
  const count = events - eventsBefore;
  const value = (count / (performance.now() - started)) * 1000;
  const processor = (processorTime(cluster) - before) / count;
  closing = true;
  writer.close();
  load.close();
  return { value, processor };
}

/** Resident MiB that `memoryKeys` keys of 100 bytes add to a member. */
async function memoryOfKeys(cluster: Cluster): Promise<Figure> {
  const member = await leaderOf(cluster.members);
  const load = new GrpcLoad(member.address, connections);
  const before = residentMebibytes(member.process.pid!);
  const perTxn = 100;
  let next = 0;
  const value = Buffer.alloc(100, 'v');
  const fill = async () => {
    const connection = load.connection();
    while (next < memoryKeys) {
      const first = next;
      next += perTxn;
      const keys = Array.from({ length: perTxn }, (_, key) => `/registry/pods/default/pod-${first + key}`);
      await load.call(connection, txnPath, putsOf(keys, value));
    }
  };
  await Promise.all(Array.from({ length: 16 }, fill));
  load.close();
  return { value: residentMebibytes(member.process.pid!) - before };
}

/** Milliseconds from `kill -9` of the leader until another member leads: the median of `elections`. */
async function election(cluster: Cluster, start: () => Promise<Cluster>): Promise<Figure> {
  const times: number[] = [];
  let current = cluster;
  for (let round = 0; round < elections; round++) {
    if (round > 0) current = await start();
    const leader = await leaderOf(current.members);
    // Everybody has heard of the leader, and nothing is left to be done.
    await delay(1000);
    const started = performance.now();
    leader.process.kill('SIGKILL');
    await leaderOf(current.members.filter((member) => member !== leader));
    times.push(performance.now() - started);
    await Promise.all(current.members.map((member) => stopProcess(member.process, 'SIGKILL')));
  }
  return { value: times.sort((a, b) => a - b)[elections >> 1]! };
}

/** Seconds from the start of a new, empty member until it has `catchUpMebibytes` of state. */
async function catchUp(cluster: Cluster): Promise<Figure> {
  const leader = await leaderOf(cluster.members);
  const size = 64 * 1024;
  let next = 0;
  const fill = async () => {
    // Messages this large need a client that heeds the server's window.
    const session = new GrpcSession({ url: `http://${leader.address}`, tls: undefined, headers: {} });
    while (next < (catchUpMebibytes * 2 ** 20) / size) {
      const first = next;
      next += 8;
      const keys = Array.from({ length: 8 }, (_, key) => `/bulk/${first + key}`);
      await session.call(txnPath, putsOf(keys, Buffer.alloc(size, String(first))), 60_000);
    }
    session.close();
  };
  await Promise.all(Array.from({ length: 4 }, fill));
  const wanted = (await statusOf(leader))!.raftAppliedIndex;
  const started = performance.now();
  const added = await cluster.grow();
  cluster.members.push(added);
  while (((await statusOf(added))?.raftAppliedIndex ?? 0n) < wanted) await delay(50);
  return { value: (performance.now() - started) / 1000 };
}

const grant = LeaseGrantRequest.encode({ TTL: 600n, ID: 0n }).finish();
const thousand = rangeOf('/bench/', { rangeEnd: Buffer.from('/bench0'), limit: 1000n });
const run = process.hrtime.bigint();
const lines: readonly Line[] = [
  calls('put', 'puts per second', putPath, (index) => putOf(`/bench/${index % keyCount}`)),
  calls('get', 'linearizable gets per second', rangePath, (index) => rangeOf(`/bench/${index % 1000}`)),
  calls('serializable', 'serializable gets per second', rangePath, (index) =>
    rangeOf(`/bench/${index % 1000}`, { serializable: true }),
  ),
  calls('txn', 'creating transactions per second', txnPath, (index) =>
    createOf(`/created/${run}/${performance.now()}/${index}`),
  ),
  calls('lease', 'lease grants per second', '/etcdserverpb.Lease/LeaseGrant', () => grant),
  calls('range', 'ranges of 1,000 keys per second', rangePath, () => thousand),
  {
    id: 'fanout',
    name: 'events per second to 100 watchers',
    sizes: [1, 3],
    measure: (cluster) => fanOut(cluster, 100),
  },
  {
    id: 'fanout10000',
    name: `events per second to ${figure(manyWatchers)} watchers`,
    sizes: [1, 3],
    measure: (cluster) => fanOut(cluster, manyWatchers),
  },
  {
    id: 'memory',
    name: `resident MiB for ${figure(memoryKeys)} keys of 100 bytes`,
    sizes: [1],
    alone: true,
    measure: memoryOfKeys,
  },
  {
    id: 'catchup',
    name: `seconds until a new member has ${catchUpMebibytes} MiB`,
    sizes: [1],
    alone: true,
    measure: catchUp,
  },
];

const electionId = 'elect';
const wanted = options.choices('only', [...lines.map(({ id }) => id), electionId]);

type Start = (size: number) => Promise<Cluster>;

async function stop(cluster: Cluster): Promise<void> {
  // A profile is written by a process that ends by itself.
  await Promise.all(
    cluster.members.map((member) => stopProcess(member.process, profile === undefined ? 'SIGKILL' : 'SIGTERM')),
  );
}

/**
 * Returns the median round of each line. The rounds go through all lines in turn, so a few seconds in which other work takes the
 * machine spoil one round of several lines, and no line's median.
 */
async function measureInRounds(cluster: Cluster, due: readonly Line[]): Promise<Map<string, Figure>> {
  const samples = new Map(due.map((line): [Line, Figure[]] => [line, []]));
  for (const line of due) await line.measure(cluster);
  for (let round = 0; round < rounds; round++)
    for (const [line, taken] of samples) taken.push(await line.measure(cluster));
  const medians = new Map<string, Figure>();
  for (const [{ name }, taken] of samples) {
    taken.sort((a, b) => a.value - b.value);
    if (taken.at(-1)!.value > 2 * taken[0]!.value)
      console.error(`bench: unsteady rounds, ${name}: ${taken.map(({ value }) => figure(value)).join('; ')}`);
    medians.set(name, taken[rounds >> 1]!);
  }
  return medians;
}

async function measure(start: Start, size: number): Promise<Map<string, Figure>> {
  const figures = new Map<string, Figure>();
  const due = lines.filter((line) => line.sizes.includes(size) && wanted.has(line.id));
  const together = due.filter((line) => !line.alone);
  if (together.length > 0) {
    const cluster = await start(size);
    const load = new GrpcLoad((await leaderOf(cluster.members)).address, connections);
    // Both stores start with the same keys. A transaction has to fit one HTTP/2 frame.
    for (let first = 0; first < keyCount; first += 50) {
      const keys = Array.from({ length: 50 }, (_, key) => `/bench/${first + key}`);
      await load.call(load.connection(), txnPath, putsOf(keys, Buffer.alloc(256, 'v')));
    }
    await load.count(clients, startWarmUp, putPath, (index) => putOf(`/bench/${index % keyCount}`));
    load.close();
    const inRounds = together.filter((line) => line.inRounds);
    for (const [name, median] of await measureInRounds(cluster, inRounds)) figures.set(name, median);
    for (const line of together) if (!line.inRounds) figures.set(line.name, await line.measure(cluster));
    await stop(cluster);
  }
  for (const line of due.filter((each) => each.alone)) {
    const cluster = await start(size);
    figures.set(line.name, await line.measure(cluster));
    await stop(cluster);
  }
  if (size === 3 && wanted.has(electionId)) {
    figures.set('ms to elect a leader after `kill -9`', await election(await start(3), () => start(3)));
  }
  return figures;
}

printNote(`etcd ${versionOf('etcd')}; ${clients} clients over ${connections} connections.`);

try {
  for (const size of options.counts('nodes', [1, 3])) {
    const [balsa, etcd] = [await measure((count) => startBalsa(count, profile), size), await measure(startEtcd, size)];
    if (balsa.size === 0) continue;
    const members = size === 1 ? '1 member' : `${size} members`;
    printHeader([members, 'Balsa', 'etcd', 'ratio', 'Balsa, CPU µs', 'etcd, CPU µs']);
    for (const [name, ours] of balsa) {
      const theirs = etcd.get(name)!;
      // Above 1 where Balsa is ahead: rates should be high, times and memory low.
      const lead = name.includes('per second') ? ratio(ours.value, theirs.value) : ratio(theirs.value, ours.value);
      const cpu = [ours, theirs].map(({ processor }) => (processor === undefined ? '' : figure(processor)));
      printRow([name, figure(ours.value), figure(theirs.value), lead, ...cpu]);
    }
  }
} finally {
  cleanUp();
}
process.exit(0);
