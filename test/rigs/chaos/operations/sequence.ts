import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { builtPrograms, createTestNodesOf, type Programs } from '../../../harness/test-node.ts';
import { Random } from '../../simulation/random.ts';
import { Cluster } from './cluster.ts';
import { operations } from './operations.ts';
import { settle } from './settle.ts';

export interface Sequence {
  readonly seed: number;
  /** How many the seed chooses, or the steps themselves: `<operation>:<host, from 1>[:<milliseconds until the kill>]`. */
  readonly steps: number | readonly string[];
  readonly programs?: Programs;
  /** What the nodes run until they are upgraded. */
  readonly release?: Programs;
  /** Takes the nodes' logs after a failure. */
  readonly logsTo?: string;
  readonly log: (line: string) => void;
}

/** Faults of an earlier release cannot be mended, so until its last node is upgraded only these are chosen. */
const whileMixed = ['upgrade', 'upgrade', 'upgrade', 'upgrade', 'snapshot', 'image', 'rotate-secrets'];
const afterwards = [...Object.keys(operations), 'join', 'join', 'restore', 'old-image', 'rotate-ca'];

function* chooseSteps(cluster: Cluster, count: number, random: Random): Generator<string> {
  yield* ['join:2', 'join:3', 'join:4', `snapshot:${random.between(1, 3)}`, `image:${random.between(1, 3)}`];
  for (let done = 0; done < count;) {
    const isMixed = operations.upgrade.on(cluster).length > 0;
    const name = random.pick(isMixed ? whileMixed : afterwards);
    const hosts = operations[name].on(cluster);
    if (hosts.length === 0) continue;
    const kill = operations[name].run.length === 3 && random.chance(0.35) ? `:${random.between(200, 3000)}` : '';
    yield `${name}:${cluster.hosts.indexOf(random.pick(hosts)) + 1}${kill}`;
    if (!isMixed) done++;
  }
  for (const host of cluster.hostsThatAre('away')) yield `back:${cluster.hosts.indexOf(host) + 1}`;
}

/** Starts one server, and checks the cluster after each step. Throws at the first violation. */
export async function runSequence(t: Parameters<typeof createTestNodesOf>[0], sequence: Sequence): Promise<void> {
  const { seed, steps, programs = builtPrograms, release = programs, logsTo, log } = sequence;
  const nodes = createTestNodesOf(t, release, 5);
  const cluster = new Cluster(nodes, new Random(seed), programs, log);
  cluster.clone.node.programs = programs;
  try {
    cluster.hosts[0].start();
    await settle(cluster);
    for (const step of typeof steps === 'number' ? chooseSteps(cluster, steps, new Random(seed)) : steps) {
      log(step);
      const [name, number, killAfterMs] = step.split(':');
      const host = cluster.hosts[Number(number) - 1];
      if (!operations[name]?.on(cluster).includes(host)) throw new Error(`the step ${step} is not possible here`);
      await operations[name].run(cluster, host, killAfterMs === undefined ? undefined : Number(killAfterMs));
      await settle(cluster);
    }
  } catch (error) {
    for (const node of nodes.filter((each) => existsSync(each.log)))
      if (logsTo === undefined) log(`${node.name}:\n${node.tail(20)}`);
      else cpSync(node.log, join(logsTo, `${node.name}.log`));
    throw error;
  }
}
