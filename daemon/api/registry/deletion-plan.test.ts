import t from 'tap';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { rowOf } from '../validation/testing/rules.ts';
import type { DeleteRequest } from './deletion-plan.ts';
import { planDeletion } from './deletion-plan.ts';

function plan(resource: string, object: object, options: DeleteRequest = {}): unknown {
  const row = rowOf(resource);
  const { metadata, ...rest } = object as KubernetesObject;
  return planDeletion(row, { metadata: { name: 'x', ...metadata }, ...rest } as KubernetesObject, options);
}

const spec = { nodeName: 'n', containers: [] };
const soon = (seconds: number) => new Date(Date.now() + seconds * 1000).toISOString();
const ending = { deletionTimestamp: soon(30), deletionGracePeriodSeconds: 30 };

t.test('a pod has its time, which can only get shorter', async (t) => {
  t.match(plan('pods', { spec }), { metadata: { deletionGracePeriodSeconds: 30 } });
  t.equal(plan('pods', { spec, metadata: ending }), 'pending');
  t.equal(plan('pods', { spec, metadata: ending }, { gracePeriodSeconds: 60 }), 'pending');
  t.equal(plan('pods', { spec, metadata: ending }, { propagationPolicy: 'Foreground' }), 'pending');
  t.match(plan('pods', { spec, metadata: ending }, { gracePeriodSeconds: 20 }), {
    metadata: { deletionGracePeriodSeconds: 20 },
  });
  const over = { metadata: { deletionGracePeriodSeconds: 0, finalizers: undefined } };
  t.match(plan('pods', { spec, metadata: ending }, { gracePeriodSeconds: 0 }), over, 'watchers see it marked first');
  t.match(plan('pods', { spec }, { gracePeriodSeconds: 0 }), over);
  t.match(plan('pods', { spec: { containers: [] } }), over, 'it runs nowhere');
  t.equal(plan('pods', { spec, metadata: { ...ending, deletionGracePeriodSeconds: 0 } }), 'remove');
  t.match(plan('pods', { spec, metadata: { ...ending, finalizers: ['a.b/c'] } }, { gracePeriodSeconds: 0 }), {
    metadata: { deletionGracePeriodSeconds: 0, finalizers: ['a.b/c'] },
  });
  const nearlyOver = { ...ending, deletionTimestamp: soon(2) };
  t.match(plan('pods', { spec, metadata: nearlyOver }, { gracePeriodSeconds: 20 }), {
    metadata: { deletionGracePeriodSeconds: 1 },
  });
});

t.test('what holds an object', async (t) => {
  t.equal(plan('configmaps', {}), 'remove');
  t.match(plan('configmaps', { metadata: { generation: 1 } }, { propagationPolicy: 'Foreground' }), {
    metadata: { finalizers: ['foregroundDeletion'], generation: 2, deletionGracePeriodSeconds: 0 },
  });
  t.equal(plan('events', {}, { propagationPolicy: 'Foreground' }), 'remove', 'nothing depends on an event');
  const held = { spec: { finalizers: ['kubernetes'] } };
  t.match(plan('namespaces', held), { status: { phase: 'Terminating' } });
  t.equal(plan('namespaces', { ...held, metadata: { deletionTimestamp: soon(0) } }), 'pending');
  t.equal(plan('namespaces', { spec: {}, metadata: { deletionTimestamp: soon(0) } }), 'remove');
});

t.test('what jobs and replication controllers own is kept unless the caller says otherwise', async (t) => {
  for (const resource of ['jobs', 'replicationcontrollers']) {
    t.match(plan(resource, {}), { metadata: { finalizers: ['orphan'] } });
    t.equal(plan(resource, {}, { propagationPolicy: 'Background' }), 'remove');
    t.equal(plan(resource, {}, { orphanDependents: false }), 'remove');
    const waiting = { metadata: { finalizers: ['foregroundDeletion'] } };
    t.match(plan(resource, waiting), waiting, 'the object itself comes before the default');
  }
  t.equal(plan('replicasets', {}), 'remove');
});
