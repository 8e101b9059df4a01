import type { TestNode } from '../../harness/test-node.ts';
import type { Random } from '../simulation/random.ts';
import type { Activity, Turn } from './activities/activity.ts';
import { apiObjects } from './activities/api-objects.ts';
import { shimFaults } from './activities/shim-faults.ts';
import { traffic } from './activities/traffic.ts';
import { workloads } from './activities/workloads.ts';
import type { Cluster } from './cluster.ts';

export const activities: Record<string, Activity> = { ...workloads, ...traffic, ...apiObjects, ...shimFaults };

/** Matches the names of all that rounds create. */
export const roundName = /aged\d+/;

type Place = Pick<Turn, 'name' | 'namespace' | 'node'>;

/** Runs an activity, and deletes what it has created. */
async function takeTurn(cluster: Cluster, activity: Activity, place: Place): Promise<void> {
  const { server } = cluster;
  const kubectl = (args: string[], items?: object[]): Promise<string> =>
    server.kubectl(['-n', place.namespace, ...args], {
      input: items && JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
      timeout: 300_000,
    });
  const created: object[] = [];
  const turn: Turn = {
    ...cluster,
    ...place,
    async create(...objects) {
      created.push(...objects);
      await kubectl(['apply', '--server-side', '-f', '-'], objects);
    },
    kubectl: (...args) => kubectl(args),
    waitFor: (condition, ...objects) => kubectl(['wait', '--timeout=240s', `--for=${condition}`, ...objects]),
    balsactl: server.balsactlOutput,
  };
  try {
    await activity(turn);
  } finally {
    if (created.length > 0) await kubectl(['delete', '--ignore-not-found', '--wait=false', '-f', '-'], created);
  }
}

/**
 * Runs the activities side by side, each on either node, and in the namespace `default` or in one of the round's own.
 * The first round uses both nodes, so that their baselines have what is set up at the first use. Returns the failures.
 */
export async function runRound(
  cluster: Cluster,
  round: number,
  names: readonly string[],
  random: Random,
): Promise<string[]> {
  const { server, agent } = cluster;
  const own = `aged${round}`;
  await server.kubectl(['create', 'namespace', own]);
  await server.kubectl(['-n', own, 'wait', '--for=create', 'serviceaccount/default']);
  const nodesFor = (name: string): TestNode[] =>
    round === 1 && !Object.hasOwn(apiObjects, name) ? [server, agent] : [random.pick([server, agent])];
  const turns = names.flatMap((name) =>
    nodesFor(name).map((node, i) => {
      const place = { name: `${own}-${name}${i}`, namespace: random.pick([own, 'default']), node };
      return takeTurn(cluster, activities[name], place).then(
        () => [],
        (error) => [`${name} failed: ${error.message.split('\n--- balsad')[0]}`],
      );
    }),
  );
  const failures = (await Promise.all(turns)).flat();
  await server.kubectl(['delete', 'namespace', own, '--wait=false']);
  return failures;
}
