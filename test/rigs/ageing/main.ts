/** `npm run test:ageing`: rounds of all that users create and delete, on a real server and agent. docs/internals/testing.md has the options. */
import { cpSync } from 'node:fs';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { requireRoot } from '../../harness/test-node.ts';
import { Random } from '../simulation/random.ts';
import { Baseline } from './baseline.ts';
import { type Cluster, startCluster } from './cluster.ts';
import { describeGains, heapCensus, memoryBytes } from './heap.ts';
import { activities, runRound } from './round.ts';
import { pullClientsCable } from './vanished-client.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    minutes: { type: 'string', default: '5' },
    activities: { type: 'string', default: Object.keys(activities).join(',') },
    dist: { type: 'string' },
  },
});
if (!/^\d+$/.test(values.seed) || !(Number(values.minutes) >= 0)) throw new Error('--seed and --minutes take numbers');
const names = values.activities.split(',');
if (!names.every((name) => Object.hasOwn(activities, name)))
  throw new Error(`--activities takes some of ${Object.keys(activities).join(',')}`);
requireRoot();

const log = (line: string): void => void process.stdout.write(`${new Date().toISOString().slice(11, 19)} ${line}\n`);
let findings = 0;
function report(lines: readonly string[]): void {
  findings += lines.length;
  for (const line of lines) log(`FOUND ${line}`);
}

/** The two minutes until a vanished client is noticed also empty the caches that expire. */
const rest = (cluster: Cluster): Promise<void> =>
  pullClientsCable(cluster).then(
    () => log("a vanished client's execs have ended"),
    (error) => report([error.message]),
  );

const threadsOf = { server: ['raft', 'main'], agent: ['main'] } as const;

/** Returns a function that logs what the heaps have gained. A cache that is still filling looks like a leak, so a reader must judge. */
async function followHeaps({ hosts }: Cluster): Promise<(rounds: number) => Promise<void>> {
  const heaps = hosts.flatMap((host) => threadsOf[host.role].map((thread) => ({ ...host, thread })));
  const last = [];
  for (const { node, thread } of heaps) last.push(await heapCensus(node, thread));
  return async (rounds) => {
    for (const [i, { role, node, thread }] of heaps.entries()) {
      const census = await heapCensus(node, thread);
      for (const gain of describeGains(last[i], census, rounds).slice(0, 40))
        log(`in ${rounds} rounds, objects in the ${role}'s ${thread} thread of ${gain}`);
      last[i] = census;
    }
  };
}

async function describeMemory({ hosts }: Cluster): Promise<string> {
  const sizes: string[] = [];
  for (const { role, node } of hosts)
    for (const [name, bytes] of await memoryBytes(node, threadsOf[role]))
      sizes.push(`${role}'s ${name} ${(bytes / 2 ** 20).toFixed(1)}`);
  return `MiB: ${sizes.join(', ')}`;
}

async function age(cluster: Cluster): Promise<void> {
  const random = new Random(Number(values.seed));
  const baseline = new Baseline(cluster);
  await baseline.take();
  const end = Date.now() + Number(values.minutes) * 60_000;
  let round = 0;
  /** Runs two rounds at least, and returns how many. */
  const runRounds = async (count: number): Promise<number> => {
    const from = round;
    while (round < from + 2 || (round < from + count && Date.now() < end)) {
      report(await runRound(cluster, ++round, names, random));
      report(await baseline.compare());
      log(`round ${round}: ${baseline.summary()}`);
      log(`round ${round}: ${await describeMemory(cluster)}`);
    }
    await rest(cluster);
    return round - from;
  };
  await runRounds(2);
  const logGains = await followHeaps(cluster);
  do await logGains(await runRounds(round));
  while (Date.now() < end);
}

const handlers: (() => Promise<void>)[] = [];
let cleaning: Promise<void> | undefined;
const cleanUp = (): Promise<void> =>
  (cleaning ??= (async () => {
    for (const handler of handlers.reverse()) await handler();
  })());
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void cleanUp().then(() => process.exit(130)));
try {
  const cluster = await startCluster(
    { teardown: (handler) => handlers.push(handler) },
    { dist: values.dist && resolve(values.dist), smallCaches: true },
  );
  handlers.push(async () => {
    for (const { role, node } of cluster.hosts) cpSync(node.log, `build/ageing/${role}.log`);
  });
  await age(cluster);
} finally {
  await cleanUp();
}
log(`${findings} findings`);
process.exit(findings === 0 ? 0 : 1);
