// The scheduler with writes that fail or get no answer, and informers that lag.

import t from 'tap';
import { apiError } from '../apimachinery/api-error.ts';
import { node, pod } from '../apimachinery/testing/objects.ts';
import { deviceclasses, nodes, pods, resourceclaims, resourceslices } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { exactly, podWithClaims, slice } from './testing/device-objects.ts';
import { startTestScheduler } from './testing/test-scheduler.ts';

const key = (name) => ({ namespace: 'default', name });
const whole = (name, fields = {}) => pod(name, { requests: { cpu: '4' }, ...fields });
const timeout = () => {
  throw apiError('Timeout', 'no answer');
};

/** The informer of `frozen` sees nothing after its first list. `meanwhile` runs between that list and the first attempt. */
async function start(t, waiting, { frozen, prepare, meanwhile }) {
  const clock = new ManualClock();
  const client = new FakeClient({ clock });
  client.seed(nodes, node('n1'));
  client.seed(pods, ...waiting);
  const watch = client.watch.bind(client);
  client.watch = (resource, options) =>
    watch(resource, resource === frozen ? { ...options, namespace: 'none' } : options);
  prepare?.(client);
  t.teardown((await startTestScheduler(client, clock, { random: () => 0 })).stop);
  await meanwhile?.(client);
  await client.settle();
  return { client, clock, get: (name) => client.settle().then(() => client.get(pods, key(name))) };
}

t.test('a binding without an answer keeps its room, also while reads fail', async (t) => {
  let mend = () => {};
  const { client, clock, get } = await start(t, [whole('a'), whole('b')], {
    frozen: pods,
    prepare(client) {
      const create = client.createSubresource.bind(client);
      client.createSubresource = (...args) => create(...args).then(timeout);
      mend = client.react(({ verb }) => verb === 'get' && timeout());
    },
  });
  mend();
  clock.advance(20_000);
  t.match(await get('a'), {
    spec: { nodeName: 'n1' },
    status: { conditions: [{ type: 'PodScheduled', status: 'True' }] },
  });
  t.equal(client.actions.filter(({ subresource }) => subresource === 'binding').length, 1);
});

t.test('a pod that another has bound is not marked unschedulable, and takes room where it is', async (t) => {
  const { get } = await start(t, [whole('a'), whole('b'), pod('huge', { requests: { cpu: '9' } })], {
    frozen: pods,
    async meanwhile(client) {
      for (const name of ['a', 'huge'])
        await client.createSubresource(pods, key(name), 'binding', { metadata: key(name), target: { name: 'n2' } });
    },
  });
  for (const name of ['a', 'huge']) t.match((await get(name)).status.conditions, [{ status: 'True' }]);
  t.equal((await get('b')).spec.nodeName, 'n1');
});

t.test('an allocation without an answer keeps its device', async (t) => {
  const names = ['a', 'b'];
  const { client } = await start(
    t,
    names.map((name) => podWithClaims('default', name, [name])),
    {
      frozen: resourceclaims,
      prepare(client) {
        client.seed(deviceclasses, { metadata: { name: 'gpu' }, spec: {} });
        client.seed(resourceslices, slice('s', ['only']));
        for (const name of names)
          client.seed(resourceclaims, { metadata: key(name), spec: { devices: { requests: [exactly('r')] } } });
        const update = client.update.bind(client);
        client.update = (resource, object, options) =>
          update(resource, object, options).then((written) => (options?.subresource ? timeout() : written));
      },
    },
  );
  t.equal((await client.list(resourceclaims)).items.filter(({ status }) => status?.allocation).length, 1);
});

for (const write of ['patch default/low', 'delete default/low', 'patch default/high'])
  t.test(`a preemption is completed after a failure to ${write}`, async (t) => {
    let failures = 1;
    const { clock, get } = await start(t, [whole('low', { nodeName: 'n1' }), whole('high', { priority: 9 })], {
      prepare: (client) => client.react(({ verb, key }) => `${verb} ${key}` === write && failures-- > 0 && timeout()),
    });
    clock.advance(1000);
    t.match(await get('low'), {
      metadata: { deletionTimestamp: String },
      status: { conditions: [{ type: 'DisruptionTarget' }] },
    });
    t.equal((await get('high')).status?.nominatedNodeName, 'n1');
  });

t.test('a preemptor takes no more victims before it sees the first ones leave', async (t) => {
  const placed = [whole('first', { nodeName: 'n1', priority: 1 }), whole('second', { nodeName: 'n2' })];
  const { client, get } = await start(t, [...placed, whole('high', { priority: 9 })], { frozen: pods });
  await client.create(nodes, node('n2'));
  t.ok((await get('first')).metadata.deletionTimestamp);
  t.notOk((await get('second')).metadata.deletionTimestamp);
  await client.delete(nodes, { name: 'n1' });
  t.ok((await get('second')).metadata.deletionTimestamp, 'unless their node is deleted');
});
