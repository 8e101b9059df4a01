// The embedded store against Debian's etcd, in the same run, under the same load: `npm run bench -- store [--only put,fanout]
// [--nodes 1,3] [--clients 64] [--profile directory]`.
import { parseArgs } from 'node:util';
import { GrpcSession } from '../../daemon/transport/grpc/client.ts';
import { LeaseGrantRequest, WatchRequest } from '../../proto/generated/etcd/messages.ts';
import {
  type Cluster,
  cleanUp,
  kill,
  leaderOf,
  processorTime,
  residentMebibytes,
  startBalsa,
  startEtcd,
  statusOf,
} from './store/cluster.ts';
import { GrpcLoad } from './store/load.ts';
import { createOf, putOf, putPath, putsOf, rangeOf, rangePath, txnPath } from './store/requests.ts';

const connections = 8;
const duration = Number(process.env['BENCH_MS'] ?? 4000);
/** A server that has just started compiles what it runs first: that is not what is measured. So it is used for a while, and then each way. */
const firstWarmUp = 4 * duration;
const warmUp = duration;

const { values: options } = parseArgs({
  options: {
    only: { type: 'string' },
    nodes: { type: 'string', default: '1,3' },
    clients: { type: 'string', default: '64' },
    profile: { type: 'string' },
  },
});

const clients = Number(options.clients);

interface Figure {
  readonly value: number;
  /** Microseconds of processor time of all members for each operation. */
  readonly processor?: number;
}

interface Line {
  /** What `--only` knows it by. */
  readonly id: string;
  readonly name: string;
  /** Whether a small figure is a good one; the ratio is above 1 where Balsa is ahead, either way. */
  readonly less?: boolean;
  readonly sizes: readonly number[];
  /** On a cluster of its own, which it may break. */
  readonly alone?: boolean;
  measure(cluster: Cluster): Promise<Figure>;
}

/** Calls per second of all clients to the leader. */
function calls(id: string, name: string, path: string, request: (index: number) => Uint8Array): Line {
  const measure = async (cluster: Cluster): Promise<Figure> => {
    const { address } = await leaderOf(cluster.members);
    const load = new GrpcLoad(address, connections);
    await load.count(clients, warmUp, path, request);
    const before = processorTime(cluster);
    const started = performance.now();
    const count = await load.count(clients, duration, path, request);
    const seconds = (performance.now() - started) / 1000;
    const processor = (processorTime(cluster) - before) / count;
    load.close();
    return { value: count / seconds, processor };
  };
  return { id, name, sizes: [1, 3], measure };
}

/** How many events a `WatchResponse` has: its fields of number 11. */
function eventsIn(response: Buffer): number {
  let count = 0;
  for (let at = 0; at < response.length; ) {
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
  while (created < watchers) await new Promise((resolve) => setTimeout(resolve, 10));
  const writeFor = (milliseconds: number) =>
    new Promise<void>((resolve) => {
      end = performance.now() + milliseconds;
      allArrived = resolve;
      write();
    });
  await writeFor(warmUp);
  const [before, eventsBefore, started] = [processorTime(cluster), events, performance.now()];
  await writeFor(duration);
  const count = events - eventsBefore;
  const value = (count / (performance.now() - started)) * 1000;
  const processor = (processorTime(cluster) - before) / count;
  closing = true;
  writer.close();
  load.close();
  return { value, processor };
}

/** Resident MiB that a million keys of 100 bytes add to a member. */
async function memoryOfKeys(cluster: Cluster): Promise<Figure> {
  const member = await leaderOf(cluster.members);
  const load = new GrpcLoad(member.address, connections);
  const before = residentMebibytes(member);
  const perTxn = 100;
  let next = 0;
  const value = Buffer.alloc(100, 'v');
  const fill = async () => {
    const connection = load.connection();
    while (next < 1_000_000) {
      const first = next;
      next += perTxn;
      const keys = Array.from({ length: perTxn }, (_, key) => `/registry/pods/default/pod-${first + key}`);
      await load.call(connection, txnPath, putsOf(keys, value));
    }
  };
  await Promise.all(Array.from({ length: 16 }, fill));
  load.close();
  return { value: residentMebibytes(member) - before };
}

/** Milliseconds from `kill -9` of the leader until another member leads: the median of five. */
async function election(cluster: Cluster, start: () => Promise<Cluster>): Promise<Figure> {
  const times: number[] = [];
  let current = cluster;
  for (let round = 0; round < 5; round++) {
    if (round > 0) current = await start();
    const leader = await leaderOf(current.members);
    // Everybody has heard of the leader, and nothing is left to be done.
    await new Promise((resolve) => setTimeout(resolve, 1000));
    const started = performance.now();
    leader.process.kill('SIGKILL');
    await leaderOf(current.members.filter((member) => member !== leader));
    times.push(performance.now() - started);
    await Promise.all(current.members.map((member) => kill(member, 'SIGKILL')));
  }
  return { value: times.sort((a, b) => a - b)[2]! };
}

/** Seconds from the start of a new, empty member until it has 1 GiB of state. */
async function catchUp(cluster: Cluster): Promise<Figure> {
  const leader = await leaderOf(cluster.members);
  const size = 64 * 1024;
  let next = 0;
  const fill = async () => {
    // Messages this large need a client that heeds the server's window.
    const session = new GrpcSession({ url: `http://${leader.address}`, tls: undefined, headers: {} });
    while (next < 2 ** 30 / size) {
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
  while (((await statusOf(added))?.raftAppliedIndex ?? 0n) < wanted) {
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  return { value: (performance.now() - started) / 1000 };
}

const grant = LeaseGrantRequest.encode({ TTL: 600n, ID: 0n }).finish();
const thousand = rangeOf('/bench/', { rangeEnd: Buffer.from('/bench0'), limit: 1000n });
const run = process.hrtime.bigint();
const lines: readonly Line[] = [
  calls('put', 'put /s', putPath, (index) => putOf(`/bench/${index % 20_000}`)),
  calls('get', 'linearizable get /s', rangePath, (index) => rangeOf(`/bench/${index % 1000}`)),
  calls('serializable', 'serializable get /s', rangePath, (index) =>
    rangeOf(`/bench/${index % 1000}`, { serializable: true }),
  ),
  calls('txn', 'create in a txn /s', txnPath, (index) => createOf(`/created/${run}/${performance.now()}/${index}`)),
  calls('lease', 'lease grant /s', '/etcdserverpb.Lease/LeaseGrant', () => grant),
  calls('range', 'range of 1,000 /s', rangePath, () => thousand),
  {
    id: 'fanout',
    name: 'events /s to 100 watchers',
    sizes: [1, 3],
    measure: (cluster) => fanOut(cluster, 100),
  },
  {
    id: 'fanout10000',
    name: 'events /s to 10,000 watchers',
    sizes: [1, 3],
    measure: (cluster) => fanOut(cluster, 10_000),
  },
  { id: 'memory', name: 'MiB for a million keys', less: true, sizes: [1], alone: true, measure: memoryOfKeys },
  { id: 'catchup', name: 'seconds to catch up 1 GiB', less: true, sizes: [1], alone: true, measure: catchUp },
];

const electionId = 'elect';
const wanted = options.only?.split(',');
const known = [...lines.map(({ id }) => id), electionId];
const unknown = wanted?.filter((id) => !known.includes(id)) ?? [];
if (unknown.length > 0) {
  console.error(`there is no ${unknown.join(', ')}: --only takes ${known.join(', ')}`);
  process.exit(2);
}
const isWanted = (id: string) => wanted?.includes(id) ?? true;

type Start = (size: number) => Promise<Cluster>;
const systems: readonly Start[] = [(size) => startBalsa(size, options.profile), startEtcd];

async function stop(cluster: Cluster): Promise<void> {
  // A profile is written by a process that ends by itself.
  await Promise.all(
    cluster.members.map((member) => kill(member, options.profile === undefined ? 'SIGKILL' : 'SIGTERM')),
  );
}

async function measure(start: Start, size: number): Promise<Map<string, Figure>> {
  const figures = new Map<string, Figure>();
  const due = lines.filter((line) => line.sizes.includes(size) && isWanted(line.id));
  const together = due.filter((line) => !line.alone);
  if (together.length > 0) {
    const cluster = await start(size);
    // The range and the gets find what the puts have written.
    if (!isWanted('put')) {
      const load = new GrpcLoad((await leaderOf(cluster.members)).address, 1);
      // A transaction has to fit one frame of HTTP/2.
      for (let first = 0; first < 20_000; first += 50) {
        const keys = Array.from({ length: 50 }, (_, key) => `/bench/${first + key}`);
        await load.call(load.connection(), txnPath, putsOf(keys, Buffer.alloc(256, 'v')));
      }
      load.close();
    }
    const load = new GrpcLoad((await leaderOf(cluster.members)).address, connections);
    await load.count(clients, firstWarmUp, putPath, (index) => putOf(`/bench/${index % 20_000}`));
    load.close();
    for (const line of together) figures.set(line.name, await line.measure(cluster));
    await stop(cluster);
  }
  for (const line of due.filter((each) => each.alone)) {
    const cluster = await start(size);
    figures.set(line.name, await line.measure(cluster));
    await stop(cluster);
  }
  if (size === 3 && isWanted(electionId)) {
    figures.set('ms to elect after kill -9', await election(await start(3), () => start(3)));
  }
  return figures;
}

const isLess = (name: string) => !name.endsWith('/s') && !name.includes('/s to');
const number = (value: number) => value.toFixed(value < 100 ? 1 : 0).padStart(10);

try {
  for (const size of options.nodes.split(',').map(Number)) {
    const [balsa, etcd] = [await measure(systems[0]!, size), await measure(systems[1]!, size)];
    if (balsa.size === 0) continue;
    console.log(`\n${size} member${size === 1 ? '' : 's'}, ${clients} clients over ${connections} connections`);
    console.log(
      `${''.padEnd(30)}${['balsa', 'etcd 3.4', 'ratio', 'balsa us', 'etcd us', 'ratio'].map((each) => each.padStart(10)).join('')}`,
    );
    for (const [name, ours] of balsa) {
      const theirs = etcd.get(name)!;
      const ratio = isLess(name) ? theirs.value / ours.value : ours.value / theirs.value;
      const cells = [number(ours.value), number(theirs.value), ratio.toFixed(2).padStart(10)];
      if (ours.processor !== undefined && theirs.processor !== undefined) {
        const saved = (theirs.processor / ours.processor).toFixed(2).padStart(10);
        cells.push(number(ours.processor), number(theirs.processor), saved);
      }
      console.log(name.padEnd(30) + cells.join(''));
    }
  }
} finally {
  cleanUp();
}
process.exit(0);
