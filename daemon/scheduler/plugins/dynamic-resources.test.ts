import * as fc from 'fast-check';
import t from 'tap';
import { apiError } from '../../apimachinery/api-error.ts';
import {
  deviceclasses,
  devicetaintrules,
  nodes,
  pods,
  resourceclaims,
  resourceslices,
} from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { cel, driver, exactly, node, podWithClaims, slice } from '../testing/device-objects.ts';
import {
  createScenarioNodes,
  readRecording,
  runScenario,
  scenarios,
  withoutWording,
} from '../testing/device-scenarios.ts';
import { startTestScheduler } from '../testing/test-scheduler.ts';

const namespace = 'x';
const claim = (name, devices = { requests: [exactly('r')] }, status = {}) => ({
  metadata: { namespace, name },
  spec: { devices },
  status,
});
const claimingPod = (name, claims = [name], more = {}) => podWithClaims(namespace, name, claims, more);
const numbered = (count, prefix) => Array.from({ length: count }, (_, index) => `${prefix}${index}`);

/** All pods are there before the scheduler starts, so it decides on them before it sees its own writes. */
async function cluster(t, { slices = [], claims = [], waiting = [], react = () => {} }) {
  const client = new FakeClient();
  client.seed(nodes, node('n1'), node('n2'));
  client.seed(deviceclasses, { metadata: { name: 'gpu' }, spec: {} });
  client.seed(resourceslices, ...slices);
  client.seed(resourceclaims, ...claims);
  client.seed(pods, ...waiting);
  client.react(react);
  const clock = new ManualClock();
  const { stop } = await startTestScheduler(client, clock);
  t.teardown(stop);
  const get = (resource, name) => client.settle().then(() => client.get(resource, { namespace, name }));
  return {
    clock,
    stop,
    client,
    get,
    nodeOf: async (name) => (await get(pods, name)).spec.nodeName,
    why: async (name) => (await get(pods, name)).status.conditions[0].message,
    devicesOf: async (name) =>
      (await get(resourceclaims, name)).status.allocation?.devices.results.map(({ device }) => device) ?? [],
  };
}

t.test('allocates as kube-scheduler does', async (t) => {
  const recorded = readRecording();
  t.same(Object.keys(recorded), Object.keys(scenarios));
  const client = new FakeClient();
  await createScenarioNodes(client);
  t.teardown((await startTestScheduler(client, new ManualClock())).stop);
  for (const name of Object.keys(scenarios)) {
    const outcomes = await runScenario(client, name, () => client.settle());
    t.strictSame(withoutWording(outcomes), withoutWording(recorded[name]), name);
  }
});

t.test('a burst of pods gets no device twice, and leaves none that a waiting pod could have', async (t) => {
  const counts = (max) => fc.array(fc.integer({ min: 1, max }), { minLength: 2, maxLength: 6 });
  await fc.assert(
    fc.property(counts(4), counts(3), async ([first, second], wanted) => {
      const names = numbered(wanted.length, 'p');
      const onNodes = [numbered(first, 'a'), numbered(second, 'b')];
      const { devicesOf, nodeOf, stop } = await cluster(t, {
        slices: [slice('one', onNodes[0]), slice('two', onNodes[1], { nodeName: 'n2' })],
        claims: names.map((name, index) => claim(name, { requests: [exactly('r', { count: wanted[index] })] })),
        waiting: names.map((name) => claimingPod(name)),
      });
      const given = await Promise.all(names.map(devicesOf));
      const placed = await Promise.all(names.map(nodeOf));
      await stop();
      const taken = new Set(given.flat());
      const mostFree = Math.max(...onNodes.map((all) => all.filter((device) => !taken.has(device)).length));
      const isRight = (devices, index) =>
        placed[index] === undefined
          ? devices.length === 0 && wanted[index] > mostFree
          : devices.length === wanted[index] && devices.every((one) => one[0] === (placed[index] === 'n1' ? 'a' : 'b'));
      return taken.size === given.flat().length && given.every(isRight);
    }),
    { numRuns: 30 },
  );
  t.pass();
});

t.test('pods that share a claim go to its node, up to 256 of them', async (t) => {
  const { client, get, why } = await cluster(t, {
    slices: [slice('one', ['a']), slice('two', ['b'], { nodeName: 'n2' })],
    claims: [claim('shared')],
    waiting: numbered(257, 'p').map((name) => claimingPod(name, ['shared'])),
  });
  t.equal((await get(resourceclaims, 'shared')).status.reservedFor.length, 256);
  const [bound, left] = [true, false].map(
    (is) => async () => (await client.list(pods)).items.filter(({ spec }) => 'nodeName' in spec === is),
  );
  t.equal(new Set((await bound()).map(({ spec }) => spec.nodeName)).size, 1);
  t.match(await why((await left())[0].metadata.name), /resourceclaim in use/);
});

t.test('a pod is tried again for each thing that it waits for', async (t) => {
  const fromTemplate = { resourceClaims: [{ name: 'g', resourceClaimTemplateName: 'template' }] };
  const { client, get, why, nodeOf } = await cluster(t, { waiting: [claimingPod('a', [], fromTemplate)] });
  t.equal((await get(pods, 'a')).status?.conditions, undefined, 'not tried before its claim is made');
  const status = { resourceClaimStatuses: [{ name: 'g', resourceClaimName: 'a' }] };
  const { metadata } = await client.patch(
    pods,
    { namespace, name: 'a' },
    { status },
    { type: 'merge', subresource: 'status' },
  );
  t.match(await why('a'), /could not find ResourceClaim "x\/a"/);
  await client.create(resourceclaims, claim('a', { requests: [exactly('r', { deviceClassName: 'late' })] }));
  t.match(await why('a'), /pod is not owner/);
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Pod', name: 'a', uid: metadata.uid, controller: true }];
  await client.patch(resourceclaims, { namespace, name: 'a' }, { metadata: { ownerReferences } }, { type: 'merge' });
  t.match(await why('a'), /device class late does not exist/);
  await client.create(deviceclasses, { metadata: { name: 'late' }, spec: {} });
  t.match(await why('a'), /2 cannot allocate all claims/);
  await client.create(resourceslices, slice('one', ['a']));
  t.equal(await nodeOf('a'), 'n1');

  await client.create(resourceclaims, claim('b'));
  await client.create(pods, claimingPod('b'));
  t.equal(await nodeOf('b'), undefined);
  await client.update(resourceclaims, { ...(await get(resourceclaims, 'a')), status: {} }, { subresource: 'status' });
  t.equal(await nodeOf('b'), 'n1', 'the device was freed');
});

t.test('the device of a claim that cannot be written goes to the next pod', async (t) => {
  const { nodeOf, why } = await cluster(t, {
    slices: [slice('one', ['a'])],
    claims: [claim('a'), claim('b')],
    waiting: [claimingPod('a'), claimingPod('b')],
    react({ resource, key, subresource }) {
      if (resource === 'resourceclaims' && key === 'x/a' && subresource === 'status')
        throw apiError('Forbidden', 'not this one');
    },
  });
  t.equal(await nodeOf('b'), 'n1');
  t.equal(await why('a'), 'not this one');
});

t.test('an unused claim that is allocated on the wrong node is allocated again', async (t) => {
  const allocation = {
    devices: { results: [{ request: 'r', driver, pool: 'gone', device: 'old' }] },
    nodeSelector: {
      nodeSelectorTerms: [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: ['gone'] }] }],
    },
  };
  const { clock, why, nodeOf, devicesOf } = await cluster(t, {
    slices: [slice('one', ['a'])],
    claims: [claim('a', undefined, { allocation })],
    waiting: [claimingPod('a')],
  });
  t.match(await why('a'), /not available on the node. deallocation of ResourceClaim completed/);
  clock.advance(1000);
  t.equal(await nodeOf('a'), 'n1');
  t.same(await devicesOf('a'), ['a']);
});

t.test('a hard or faulty claim harms only its own pod', async (t) => {
  const devices = numbered(32, 'd').map((name, index) => ({
    name,
    attributes: { group: { int: index < 15 ? 0 : 1 } },
  }));
  const inGroup = { selectors: cel(`device.attributes["${driver}"].group == 0`) };
  const claims = [
    // Sixteen requests compete for fifteen devices, and a last one hides that from a count.
    claim('a-hard', { requests: [...numbered(16, 'r').map((name) => exactly(name, inGroup)), exactly('any')] }),
    claim('b-faulty', { requests: [exactly('r', { selectors: cel(`device.attributes["${driver}"].missing`) })] }),
    claim('c-large', { requests: [exactly('r', { count: 17 })], constraints: [{ matchAttribute: `${driver}/group` }] }),
  ];
  const { why, devicesOf } = await cluster(t, {
    slices: [slice('one', devices), slice('broken', ['twice', 'twice'], { nodeName: 'n2' })],
    claims,
    waiting: claims.map(({ metadata }) => claimingPod(metadata.name)),
  });
  t.match(await why('b-faulty'), /claim x\/b-faulty: selector #0: CEL runtime error: no such key: missing/);
  t.match(await why('a-hard'), /1 pool broken is invalid: duplicate device name twice, 1 timed out trying to allocate/);
  t.same(await devicesOf('c-large'), numbered(32, 'd').slice(15));
});

t.test("a class's configuration is for its own requests, and binding conditions keep a device back", async (t) => {
  const opaque = { driver, parameters: {} };
  const tolerations = [{ operator: 'Exists' }];
  const { client, get } = await cluster(t, {
    slices: [
      slice('one', [{ name: 'a', bindingConditions: ['Attached'] }, { name: 'b', bindsToNode: true }, 'c'], {
        allNodes: true,
      }),
    ],
    claims: [claim('a', { requests: [exactly('r'), exactly('s', { deviceClassName: 'tuned', tolerations })] })],
    waiting: [claimingPod('a')],
  });
  await client.create(deviceclasses, { metadata: { name: 'tuned' }, spec: { config: [{ opaque }] } });
  const { devices, nodeSelector } = (await get(resourceclaims, 'a')).status.allocation;
  t.same(devices.config, [{ source: 'FromClass', requests: ['s'], opaque }]);
  t.match(devices.results, [{ device: 'b' }, { device: 'c', tolerations }]);
  t.same(nodeSelector.nodeSelectorTerms[0].matchFields[0].values, [(await get(pods, 'a')).spec.nodeName]);
});

// kube-scheduler 1.34 has no answer to this: its counters are in the slice of their devices.
t.test('partitions of one card do not take more than it has', async (t) => {
  const part = (name, value) => ({ name, consumesCounters: [{ counterSet: 'card', counters: { memory: { value } } }] });
  const inPool = { nodeName: 'n1', pool: { name: 'pool', generation: 1, resourceSliceCount: 2 } };
  const names = numbered(3, 'p');
  const { devicesOf } = await cluster(t, {
    slices: [
      slice('counters', [], { ...inPool, sharedCounters: [{ name: 'card', counters: { memory: { value: '8Gi' } } }] }),
      slice('devices', [part('half-0', '4Gi'), part('whole', '8Gi'), part('half-1', '4Gi')], inPool),
    ],
    claims: names.map((name) => claim(name)),
    waiting: names.map((name) => claimingPod(name)),
  });
  t.same(await Promise.all(names.map(devicesOf)), [['half-0'], ['half-1'], []]);
});

// kube-scheduler 1.34 takes any two values for distinct; 1.36 compares them.
t.test('distinctAttribute passes over a device with the same value', async (t) => {
  const devices = [0, 0, 1].map((int, index) => ({ name: `d${index}`, attributes: { numa: { int } } }));
  const constraints = [{ distinctAttribute: `${driver}/numa` }];
  const { devicesOf } = await cluster(t, {
    slices: [slice('one', devices)],
    claims: [claim('a', { requests: [exactly('r'), exactly('s')], constraints })],
    waiting: [claimingPod('a')],
  });
  t.same(await devicesOf('a'), ['d0', 'd2']);
});

// As the API describes the field, which is alpha in kube-scheduler 1.34 and left such a pod pending there.
t.test('a capacity request selects a device that has as much', async (t) => {
  const devices = ['8Gi', '80Gi'].map((value, index) => ({ name: `d${index}`, capacity: { memory: { value } } }));
  const { devicesOf } = await cluster(t, {
    slices: [slice('one', devices)],
    claims: [claim('a', { requests: [exactly('r', { capacity: { requests: { memory: '50Gi' } } })] })],
    waiting: [claimingPod('a')],
  });
  t.same(await devicesOf('a'), ['d1']);
});

t.test('a DeviceTaintRule keeps claims off the devices that it selects, until it goes', async (t) => {
  const tolerant = { requests: [exactly('r', { tolerations: [{ key: 'worn', operator: 'Exists' }] })] };
  const claims = [claim('first'), claim('second'), claim('tolerant', tolerant)];
  const { client, devicesOf } = await cluster(t, { slices: [slice('one', ['a', 'b', 'c'])], claims });
  const taint = { key: 'worn', effect: 'NoSchedule' };
  for (const [name, deviceSelector] of Object.entries({
    a: { device: 'a' },
    b: { driver, device: 'b' },
    none: undefined,
  }))
    await client.create(devicetaintrules, { metadata: { name }, spec: { deviceSelector, taint } });
  for (const name of ['first', 'second', 'tolerant']) {
    await client.settle();
    await client.create(pods, claimingPod(name));
  }
  t.same(await Promise.all(['first', 'second', 'tolerant'].map(devicesOf)), [['c'], [], ['a']]);
  await client.delete(devicetaintrules, { name: 'b' });
  t.same(await devicesOf('second'), ['b']);
});

const sliceOf = (devices, more = {}) => {
  const { metadata, spec } = slice('one', []);
  return { metadata, spec: { ...spec, devices, ...more } };
};

t.test('admin access takes neither the device nor its counters from a later claim of the pod', async (t) => {
  const consumesCounters = [{ counterSet: 'chip', counters: { memory: { value: '1' } } }];
  const pool = { ...slice('one', []).spec.pool, resourceSliceCount: 2 };
  const sharedCounters = [{ name: 'chip', counters: { memory: { value: '1' } } }];
  const { devicesOf } = await cluster(t, {
    slices: [
      sliceOf([{ name: 'a', consumesCounters }], { pool }),
      { ...sliceOf(undefined, { pool, sharedCounters }), metadata: { name: 'counters' } },
    ],
    claims: [claim('admin', { requests: [exactly('r', { adminAccess: true })] }), claim('user')],
    waiting: [claimingPod('p', ['admin', 'user'])],
  });
  t.same([await devicesOf('admin'), await devicesOf('user')], [['a'], ['a']]);
});

t.test('constraints compare lists as sets, and a result has the skipped operations of its slice', async (t) => {
  const numa = { a: { ints: [0, 1] }, b: { ints: [1, 2] }, c: { ints: [0, 2] }, d: { int: 1 }, e: { int: 3 } };
  const devices = Object.entries(numa).map(([name, value]) => ({ name, attributes: { numa: value } }));
  for (const [constraint, count, expected] of [
    ['matchAttribute', 3, ['a', 'b', 'd']],
    ['distinctAttribute', 2, ['a', 'e']],
  ]) {
    const { devicesOf, get } = await cluster(t, {
      slices: [sliceOf(devices, { skipNodeOperations: ['*'] })],
      claims: [claim('p', { requests: [exactly('r', { count })], constraints: [{ [constraint]: `${driver}/numa` }] })],
      waiting: [claimingPod('p')],
    });
    t.same(await devicesOf('p'), expected, constraint);
    t.same((await get(resourceclaims, 'p')).status.allocation.devices.results[0].skipNodeOperations, ['*']);
  }
});

t.test('a selector finds a value in a list, or alone', async (t) => {
  const numa = { a: { ints: [0, 2] }, b: { ints: [1, 2] }, c: { int: 0 }, d: { int: 1 } };
  const devices = Object.entries(numa).map(([name, value]) => ({ name, attributes: { numa: value } }));
  const selectors = [{ cel: { expression: `device.attributes["${driver}"].numa.includes(1)` } }];
  const { devicesOf } = await cluster(t, {
    slices: [sliceOf(devices)],
    claims: [claim('p', { requests: [exactly('r', { count: 2, selectors })] })],
    waiting: [claimingPod('p')],
  });
  t.same(await devicesOf('p'), ['b', 'd']);
});
