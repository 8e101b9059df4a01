import t from 'tap';
import { apiError } from '../apimachinery/api-error.ts';
import { findCondition } from '../apimachinery/conditions.ts';
import { node, pod } from '../apimachinery/testing/objects.ts';
import { nodes, pods } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { startTestScheduler } from './testing/test-scheduler.ts';

const key = (name: string) => ({ namespace: 'default', name });
const deferred = { type: 'PodResizePending', status: 'True', reason: 'Deferred' };

/** A pod that has `cpu`. With `wanted`, its kubelet has deferred a resize to that. */
function running(name: string, priority: number, cpu: string, wanted?: string, spec = {}) {
  const made = pod(name, { nodeName: 'n', priority, requests: { cpu: wanted ?? cpu }, ...spec });
  const containerStatuses = [
    { name: made.spec.containers[0].name, resources: { requests: { cpu } }, allocatedResources: { cpu } },
  ];
  return { ...made, status: { phase: 'Running', containerStatuses, conditions: wanted ? [deferred] : [] } };
}

/** Starts a scheduler for one node with 10 CPUs. */
async function started(t, placed, { nodeSpec = {}, prepare = (_client) => {} } = {}) {
  const clock = new ManualClock();
  const client = new FakeClient({ clock });
  client.seed(nodes, node('n', { capacity: { cpu: '10' }, ...nodeSpec }));
  client.seed(pods, ...placed);
  prepare(client);
  t.teardown((await startTestScheduler(client, clock)).stop);
  return {
    client,
    clock,
    async preempted() {
      await client.settle();
      const { items } = await client.list(pods);
      return items.flatMap(({ metadata }) => (metadata.deletionTimestamp ? metadata.name : []));
    },
    async condition(name: string, type: string) {
      await client.settle();
      return findCondition((await client.get(pods, key(name))).status.conditions, type);
    },
  };
}

t.test('a deferred resize preempts as few pods as it needs, and says when it has room', async (t) => {
  const placed = [running('low', 0, '5'), running('middle', 1, '2', '6'), running('high', 2, '2', '6')];
  const { client, preempted, condition } = await started(t, placed);
  t.same(await preempted(), ['low'], 'middle counts with the size that it has');
  t.match(await condition('low', 'DisruptionTarget'), { reason: 'PreemptionByScheduler' });
  t.equal(await condition('high', 'SchedulerEvaluationCompleted'), undefined);

  await client.delete(pods, key('low'), { gracePeriodSeconds: 0 });
  t.same(await preempted(), []);
  t.match(await condition('high', 'SchedulerEvaluationCompleted'), { status: 'True', reason: 'DeferredPodResize' });

  await client.create(pods, pod('new', { requests: { cpu: '1' } }));
  t.match(await condition('new', 'PodScheduled'), { status: 'False' }, 'the room is kept for the resize');

  const granted = { ...running('high', 2, '6').status, conditions: [{ $patch: 'delete', type: deferred.type }] };
  await client.patch(pods, key('high'), { status: granted }, { type: 'strategic', subresource: 'status' });
  for (const name of ['high', 'middle']) t.equal(await condition(name, 'SchedulerEvaluationCompleted'), undefined);
  t.same(await preempted(), []);
});

t.test('a node can turn the preemption off', async (t) => {
  const nodeSpec = { podPreemptionPolicy: { disableResizePreemption: ['example.com/autoscaler'] } };
  const { client, preempted } = await started(t, [running('low', 0, '5'), running('high', 1, '2', '6')], { nodeSpec });
  t.same(await preempted(), []);
  await client.patch(nodes, { name: 'n' }, { spec: { podPreemptionPolicy: null } }, { type: 'merge' });
  t.same(await preempted(), ['low']);
});

t.test('nothing is preempted in vain, or without the right', async (t) => {
  const preempted = async (...placed) => (await started(t, [running('low', 0, '5'), ...placed])).preempted();
  t.same(await preempted(running('equal', 0, '2', '6')), []);
  t.same(await preempted(running('meek', 1, '2', '6', { preemptionPolicy: 'Never' })), []);
  t.same(await preempted(running('foreign', 1, '2', '6', { schedulerName: 'other' })), []);
  t.same(await preempted(running('high', 1, '2', '8'), running('highest', 2, '3')), [], 'it would still not fit');

  const changed = running('high', 1, '2', '6');
  changed.metadata.generation = 3;
  changed.status.conditions = [{ ...deferred, observedGeneration: 2 }];
  t.same(await preempted(changed), [], 'the kubelet has deferred an earlier size');
});

t.test('a preemption that fails is repeated', async (t) => {
  let allow = () => {};
  const prepare = (client) => {
    allow = client.react(({ verb }) => {
      if (verb === 'delete') throw apiError('Forbidden', 'refused');
    });
  };
  const { clock, preempted } = await started(t, [running('low', 0, '5'), running('high', 1, '2', '6')], { prepare });
  t.same(await preempted(), []);
  allow();
  clock.advance(10_000);
  t.same(await preempted(), ['low']);
});
