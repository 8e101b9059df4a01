// In each round, every activity creates, uses and deletes something on a real server and agent. Stored keys, processes,
// mounts, kernel rules, files and metric series must then return to their baseline: FOUND names what grew. The caches
// are small, so that they fill within a few rounds. No owner in a heap may keep gaining objects. A run takes eight
// rounds at least. All this is routine work, so a notification is a finding too.
import { cpSync } from 'node:fs';
import { withCleanUp } from '../../bench/common/clean-up.ts';
import { choose, finish, log, optionsOf } from '../program.ts';
import { Random } from '../simulation/random.ts';
import { Baseline } from './baseline.ts';
import { type Cluster, startProbedNodes } from './cluster.ts';
import { describeGains, heapCensus, memoryBytes } from './heap.ts';
import { type CensusAfterRound, findLeaks, intervalsToJudge } from './leaks.ts';
import { activities, runRound } from './round.ts';
import { pullClientsCable } from './vanished-client.ts';

const options = optionsOf('ageing');
const names = choose(options.activities, Object.keys(activities));

let findings = 0;
function report(lines: readonly string[]): void {
  findings += lines.length;
  for (const line of lines) log(`FOUND ${line}`);
}

let notifications = 0;
function reportNotifications({ receiver }: Cluster): void {
  const [texts, messages] = [receiver.texts(), receiver.messages()];
  for (; notifications < texts.length; notifications++) {
    const line = `a notification: ${texts[notifications]}`;
    // On a busy machine, the rounds do overload a correct build.
    const isOnlyOverload = !messages[notifications].includes(' ') && /^.*Server \S+ is overloaded/.test(line);
    if (isOnlyOverload) log(line);
    else report([line]);
  }
}

/** The two minutes until a vanished client is noticed also empty the caches that expire. */
const rest = (cluster: Cluster): Promise<void> =>
  pullClientsCable(cluster).then(
    () => log("a vanished client's execs have ended"),
    (error) => report([error.message]),
  );

const threadsOf = { server: ['raft', 'main'], agent: ['main'] } as const;

/** Returns a function that takes a census of each heap, and logs its gains. That function returns the leaks so far. */
function followHeaps({ hosts }: Cluster): (round: number) => Promise<string[]> {
  const heaps = hosts.flatMap((host) =>
    threadsOf[host.role].map((thread) => ({ ...host, thread, history: [] as CensusAfterRound[] })),
  );
  return async (round) => {
    const leaks: string[] = [];
    for (const { role, node, thread, history } of heaps) {
      const objects = `objects in the ${role}'s ${thread} thread`;
      const [last, census] = [history.at(-1), await heapCensus(node, thread)];
      history.push({ round, census });
      if (last === undefined) continue;

      const rounds = round - last.round;
      for (const gain of describeGains(last.census, census, rounds).slice(0, 40))
        log(`in ${rounds} rounds, ${objects} of ${gain}`);
      leaks.push(...findLeaks(history).map((leak) => `ever more ${objects} of ${leak}`));
    }
    return leaks;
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
  const random = new Random(options.seed);
  const baseline = new Baseline(cluster);
  await baseline.take();
  const end = Date.now() + options.minutes * 60_000;
  let round = 0;
  /** Runs two rounds at least. */
  const runRounds = async (count: number): Promise<void> => {
    const from = round;
    while (round < from + 2 || (round < from + count && Date.now() < end)) {
      report(await runRound(cluster, ++round, names, random));
      report(await baseline.compare());
      reportNotifications(cluster);
      log(`round ${round}: ${baseline.summary()}`);
      log(`round ${round}: ${await describeMemory(cluster)}`);
    }
    await rest(cluster);
  };
  const takeCensus = followHeaps(cluster);
  let leaks: string[] = [];
  for (let interval = 0; interval <= intervalsToJudge || Date.now() < end; interval++) {
    await runRounds(round);
    leaks = await takeCensus(round);
  }
  report(leaks);
}

await withCleanUp(async (scope) => {
  const cluster = await startProbedNodes(scope, { dist: options.dist, smallCaches: true, notifies: true });
  scope.teardown(() => {
    for (const { role, node } of cluster.hosts) cpSync(node.log, `${options.out}/${role}.log`);
  });
  await age(cluster);
  reportNotifications(cluster);
});
log(`${findings} findings`);
finish(findings === 0);
