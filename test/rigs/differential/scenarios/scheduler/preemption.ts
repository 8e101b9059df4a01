import { keyOf } from '../../../../../daemon/apimachinery/object-key.ts';
import type { PodFields } from '../../../../../daemon/apimachinery/testing/objects.ts';
import * as resources from '../../../../../daemon/apimachinery/types/resources.ts';
import { pods } from '../../../../../daemon/apimachinery/types/resources.ts';
import { hostname } from '../../../../../daemon/scheduler/testing/random-objects.ts';
import type { ScenarioCluster } from '../cluster.ts';
import type { Scenarios } from '../scenario.ts';
import { addPriorities, appPod, decisions, near, schedule, term } from '../scheduling-steps.ts';

const sized = (name: string, priority: number, cpu: number, fields: PodFields = {}) =>
  appPod(name, { priorityClassName: `p${priority}`, requests: { cpu: String(cpu) }, ...fields });
const [n1, n2] = [{ nodeName: 'n1' }, { nodeName: 'n2' }];

const preempting = {
  ...decisions,
  // A preemptor's message depends on whether it was tried again while its victims left.
  ignore: new RegExp(`${decisions.ignore.source}|^Pod (high|mid).*PodScheduled`),
  async setup(cluster: ScenarioCluster): Promise<void> {
    cluster.kubelets.holds = () => true;
    await addPriorities(cluster);
  },
};

/** Compares, then deletes all pods: the pending ones first, so that none takes another's room. */
async function endCase(cluster: ScenarioCluster, label: string): Promise<void> {
  await cluster.settle(label, 1500);
  const all = (await cluster.pods()).sort(
    (a, b) =>
      Number(Boolean(a.spec.nodeName)) - Number(Boolean(b.spec.nodeName)) || a.spec.priority! - b.spec.priority!,
  );
  for (const one of all) await cluster.delete(pods, keyOf(one), { gracePeriodSeconds: 0 });
}

export const scenarios: Scenarios = {
  'the choice of victims': {
    ...preempting,
    async run(cluster) {
      await cluster.create(resources.priorityclasses, {
        metadata: { name: 'meek' },
        value: 9,
        preemptionPolicy: 'Never',
      });
      const budget = { selector: { matchLabels: { app: 'guarded' } }, minAvailable: 1 };
      await cluster.client.create(resources.poddisruptionbudgets, {
        metadata: { namespace: 'default', name: 'budget' },
        spec: budget,
      });
      const cases = {
        'the lowest priority': [sized('a', 3, 4, n1), sized('b', 2, 2, n2), sized('c', 1, 2, n2)],
        'the fewest': [sized('a', 2, 4, n1), sized('b', 2, 2, n2), sized('c', 0, 2, n2)],
        'the lowest sum': [sized('a', 3, 2, n1), sized('b', 2, 2, n1), sized('c', 3, 2, n2), sized('d', 1, 2, n2)],
        'no more than needed': [sized('a', 1, 1, n1), sized('b', 2, 3, n1), sized('c', 9, 4, n2)],
        'a budget is kept': [sized('guarded', 1, 4, n1), sized('b', 2, 4, n2)],
        'a budget has room': [sized('guarded-1', 1, 4, n1), sized('guarded-2', 1, 0, n2), sized('b', 2, 4, n2)],
        'a budget is broken last': [sized('guarded', 1, 4, n1), sized('b', 9, 4, n2)],
      };
      for (const [label, placed] of Object.entries(cases)) {
        await schedule(cluster, ...placed);
        await cluster.quiet(1000);
        await schedule(cluster, sized('high', 9, 3));
        await endCase(cluster, label);
      }
      for (const label of ['the youngest', 'one that has not started']) {
        if (label !== 'the youngest') cluster.kubelets.lose('n1');
        await schedule(cluster, sized('older', 1, 4, n1));
        await cluster.sleep(1500);
        await schedule(cluster, sized('younger', 1, 4, n2));
        await cluster.quiet(500);
        await schedule(cluster, sized('meek', 9, 4, { priorityClassName: 'meek' }), sized('high', 9, 4));
        await cluster.delete(pods, 'meek');
        await endCase(cluster, label);
      }
    },
  },
  nominations: {
    ...preempting,
    nodes: { n1: {} },
    known: [
      {
        line: /Pod leaving (.conditions.DisruptionTarget|Preempted) is undefined/,
        why: 'A pod that was deleted for another reason is not reported as preempted.',
      },
    ],
    async run(cluster) {
      await schedule(cluster, sized('victim', 1, 2), sized('high', 9, 4), sized('small', 1, 1));
      await cluster.settle('the room is kept');
      await cluster.stopControlPlane();
      await cluster.startControlPlane();
      await cluster.settle('also by the next leader');
      await cluster.delete(pods, 'high');
      await endCase(cluster, 'the preemptor is deleted');

      await schedule(cluster, sized('victim', 1, 4), sized('mid', 5, 4));
      await cluster.quiet(1000);
      await schedule(cluster, sized('high', 9, 4));
      await cluster.settle('a higher pod takes the nomination');
      await cluster.delete(pods, 'victim', { gracePeriodSeconds: 0 });
      await endCase(cluster, 'and the room');

      await schedule(cluster, sized('leaving', 1, 4));
      await cluster.delete(pods, 'leaving');
      await schedule(cluster, sized('high', 9, 4));
      await endCase(cluster, 'the victim is terminating already');

      await schedule(cluster, sized('friend', 1, 4), sized('needy', 9, 4, near(term('friend', hostname))));
      await endCase(cluster, 'affinity to the only victim');

      await schedule(
        cluster,
        sized('victim', 1, 2),
        sized('high', 9, 4),
        sized('small', 1, 1, { nodeSelector: { [hostname]: 'n1' } }),
      );
      await cluster.quiet(1000);
      await cluster.kubelets.add('n2');
      await endCase(cluster, 'the preemptor finds another node');
    },
  },
};
