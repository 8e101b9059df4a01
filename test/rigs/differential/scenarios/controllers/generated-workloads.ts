// Random histories of workloads and their nodes. Where a controller may choose between pods or nodes, the choices must be alike:
// each workload is pinned to one node, and DaemonSets update all nodes at once.

import { isPodActive } from '../../../../../daemon/apimachinery/conditions.ts';
import type { Resource } from '../../../../../daemon/apimachinery/resource.ts';
import { workload } from '../../../../../daemon/apimachinery/testing/objects.ts';
import type { Pod } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import {
  daemonsets,
  deployments,
  nodes,
  pods,
  replicasets,
  statefulsets,
} from '../../../../../daemon/apimachinery/types/resources.ts';
import { Random } from '../../../simulation/random.ts';
import type { ScenarioCluster } from '../cluster.ts';
import { type Scenarios, seeds } from '../scenario.ts';
import { recreationEvents, rollingUpdate, staleDaemonSetStatus, workloadSteps } from '../workload-steps.ts';

const rounds = 10;
const nodeNames = ['n1', 'n2'];

interface Subject {
  readonly cluster: ScenarioCluster;
  readonly random: Random;
  readonly resource: Resource;
  readonly name: string;
  /** UIDs of the pods that stay terminating. */
  readonly held: Set<string>;
  exists: boolean;
}

const edit = ({ cluster, resource, name }: Subject, spec: object) => cluster.patch(resource, name, { spec });

/** Picks by what both sides have in common, and draws one number however many pods there are. */
async function withPod({ cluster, random, name }: Subject, act: (pod: Pod) => Promise<unknown>): Promise<void> {
  const traits = ({ spec, status }: Pod): string =>
    `${spec.hostname} ${spec.nodeName} ${spec.containers[0]?.image} ${status?.phase}`;
  const bound = (await cluster.pods(`app=${name}`)).filter((pod) => isPodActive(pod) && pod.spec.nodeName);
  const pod = random.pick(bound.sort((a, b) => traits(a).localeCompare(traits(b), 'en')));
  if (pod !== undefined) await act(pod);
}

const actions = {
  edit: ({ cluster, resource, random, name }) =>
    workloadSteps(cluster, resource).setImage(random.pick(['app:1', 'app:2', 'app:3', 'unready']), name),
  scale: (subject) => edit(subject, { replicas: subject.random.between(0, 4) }),
  pause: (subject) => edit(subject, { paused: subject.random.chance(0.5) }),
  partition: (subject) => edit(subject, { updateStrategy: rollingUpdate({ partition: subject.random.between(0, 3) }) }),
  fail: (subject) => withPod(subject, (pod) => subject.cluster.kubelets.report(pod, 1)),
  evict: (subject) => withPod(subject, (pod) => subject.cluster.delete(pods, pod.metadata.name!)),
  hold: (subject) =>
    withPod(subject, ({ metadata }) => {
      subject.held.add(metadata.uid!);
      return subject.cluster.delete(pods, metadata.name!);
    }),
  release: async ({ held }) => held.clear(),
  async delete(subject) {
    subject.exists = false;
    const propagationPolicy = subject.random.pick(['Background', 'Foreground', 'Orphan'] as const);
    await subject.cluster.delete(subject.resource, subject.name, { propagationPolicy });
  },
} satisfies Record<string, (subject: Subject) => Promise<unknown>>;

type Action = keyof typeof actions;
const edits: readonly Action[] = ['edit', 'edit', 'edit'];

/** Each workload's kind, spec, and the actions that it has besides those on its pods. */
const workloads = (random: Random): Record<string, readonly [Resource, object, readonly Action[]]> => ({
  rolling: [
    deployments,
    {
      replicas: 3,
      revisionHistoryLimit: random.between(0, 2),
      strategy: rollingUpdate({ maxSurge: random.between(0, 2), maxUnavailable: random.pick([1, '25%', '70%']) }),
    },
    [...edits, 'scale', 'scale', 'pause'],
  ],
  recreate: [deployments, { replicas: 2, strategy: { type: 'Recreate' } }, [...edits, 'scale', 'pause']],
  replicas: [replicasets, { replicas: 2 }, ['scale', 'scale']],
  ordered: [statefulsets, { replicas: 3 }, [...edits, 'scale', 'partition']],
  parallel: [statefulsets, { replicas: 3, podManagementPolicy: 'Parallel' }, [...edits, 'scale', 'partition']],
  daemon: [
    daemonsets,
    { updateStrategy: rollingUpdate(random.pick([{ maxUnavailable: 9 }, { maxUnavailable: 0, maxSurge: 9 }])) },
    edits,
  ],
});

async function loseNode(cluster: ScenarioCluster, name: string): Promise<void> {
  cluster.kubelets.lose(name);
  await cluster.until('the node to be unreachable', async () =>
    (await cluster.get(nodes, name)).spec?.taints?.some(
      ({ key, effect }) => key.endsWith('/unreachable') && effect === 'NoExecute',
    ),
  );
  await cluster.settle(`lose ${name}`);
}

async function run(cluster: ScenarioCluster, random: Random): Promise<void> {
  const subjects = new Map<Subject, readonly Action[]>();
  for (const [name, [resource, spec, own]] of Object.entries(workloads(random))) {
    const nodeSelector = resource === daemonsets ? {} : { 'kubernetes.io/hostname': random.pick(nodeNames) };
    await cluster.create(resource, workload(name, spec, { nodeSelector }));
    subjects.set({ cluster, random, resource, name, held: new Set(), exists: true }, [...own, 'fail', 'evict', 'hold']);
  }
  cluster.kubelets.holds = ({ metadata }) => [...subjects.keys()].some(({ held }) => held.has(metadata.uid!));
  await cluster.settle('created');
  const taintRound = random.between(2, rounds - 5);
  const lossRound = random.between(rounds - 2, rounds);
  const tainted = random.pick(nodeNames);
  for (let round = 1; round <= rounds; round++) {
    if (round === taintRound || round === taintRound + 2) {
      const taints =
        round === taintRound ? [{ key: 'dedicated', effect: random.pick(['NoSchedule', 'NoExecute']) }] : [];
      await cluster.patch(nodes, tainted, { spec: { taints } });
      await cluster.settle(`taint ${tainted} with ${taints[0]?.effect ?? 'nothing'}`);
    }
    if (round === lossRound) await loseNode(cluster, random.pick(nodeNames));
    const done: string[] = [];
    for (const [subject, choices] of subjects) {
      const drawn = random.chance(round > rounds - 2 ? 0.2 : 0) ? 'delete' : random.pick(choices);
      const action = (random.chance(0.4) && subject.held.size > 0) || !subject.exists ? 'release' : drawn;
      await actions[action](subject);
      done.push(`${action} ${subject.name}`);
    }
    await cluster.settle(`${round} (${done.join(', ')})`);
  }
}

export const scenarios: Scenarios = Object.fromEntries(
  seeds(3).map((seed) => [
    `seed ${seed}`,
    {
      // Of two controllers that delete a pod from a tainted node, either may be first.
      ignore: /^Events of (Node|Pod|DaemonSet daemon SuccessfulDelete)/,
      known: [recreationEvents, staleDaemonSetStatus('(taint|lose) [\\w ]+')],
      run: (cluster: ScenarioCluster) => run(cluster, new Random(seed)),
    },
  ]),
);
