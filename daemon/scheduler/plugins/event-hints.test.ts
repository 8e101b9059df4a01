import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import type { ClusterEvent } from '../cluster-event.ts';
import type { SchedulerPlugin } from '../plugin.ts';
import { interPodAffinity } from './inter-pod-affinity.ts';
import { podTopologySpread } from './pod-topology-spread.ts';

const labelledPod = (labels: Record<string, string>, spec: Partial<Pod['spec']> = {}, namespace = 'x'): Pod =>
  pod('p', spec, { namespace, labels });
const node = (labels: Record<string, string>): Node => ({ metadata: { name: 'n', labels }, spec: {} });
const triesAgain = (plugin: SchedulerPlugin, waiting: Pod, event: ClusterEvent): boolean =>
  plugin.interests.some(({ on, hint }) => on.includes(event.kind) && (hint === undefined || hint(waiting, event)));

t.test('a pod that is to be spread waits for pods that count, and nodes in a domain', async (t) => {
  const labelSelector = { matchLabels: { app: 'web' } };
  const constraint = { topologyKey: 'zone', maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule', labelSelector };
  const again = triesAgain.bind(
    undefined,
    podTopologySpread,
    labelledPod({}, { topologySpreadConstraints: [constraint] }),
  );
  t.ok(again({ kind: 'AssignedPodDelete', pod: labelledPod({ app: 'web' }) }));
  t.ok(again({ kind: 'AssignedPodUpdate', pod: labelledPod({}), old: labelledPod({ app: 'web' }) }));
  t.notOk(again({ kind: 'AssignedPodDelete', pod: labelledPod({ app: 'other' }) }));
  t.notOk(again({ kind: 'AssignedPodAdd', pod: labelledPod({ app: 'web' }, {}, 'y') }));
  t.ok(again({ kind: 'NodeAdd', node: node({ zone: 'a' }) }));
  t.ok(again({ kind: 'NodeUpdate', node: node({ zone: 'a' }), old: node({}) }));
  t.notOk(again({ kind: 'NodeUpdate', node: node({ disk: 'ssd' }), old: node({}) }));
});

t.test('a pod with affinities waits for the pods that they mean, and for those that keep it away', async (t) => {
  const term = { topologyKey: 'zone', labelSelector: { matchLabels: { app: 'web' } } };
  const required = { requiredDuringSchedulingIgnoredDuringExecution: [term] };
  const again = triesAgain.bind(undefined, interPodAffinity, labelledPod({}, { affinity: { podAffinity: required } }));
  t.ok(again({ kind: 'AssignedPodAdd', pod: labelledPod({ app: 'web' }) }));
  t.notOk(again({ kind: 'AssignedPodAdd', pod: labelledPod({ app: 'other' }) }));
  t.notOk(again({ kind: 'AssignedPodAdd', pod: labelledPod({ app: 'web' }, {}, 'y') }));
  const loner = labelledPod({ app: 'other' }, { affinity: { podAntiAffinity: required } });
  t.notOk(again({ kind: 'AssignedPodAdd', pod: loner }));
  t.ok(again({ kind: 'AssignedPodDelete', pod: loner }));
});
