import { EventEmitter, once } from 'node:events';
import * as fc from 'fast-check';
import t from 'tap';
import { isApiError } from '../../apimachinery/api-error.ts';
import { networkViewType } from '../../apimachinery/network-view/frames.ts';
import { reducerOf } from '../../apimachinery/network-view/reduce.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import {
  endpointslices,
  namespaces,
  networkpolicies,
  nodes,
  pods,
  serviceaccounts,
  services,
} from '../../apimachinery/types/resources.ts';
import { createHttpsClient } from '../../client/https-client.ts';
import { withNetworkView } from '../../client/network-view-reader.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { withOverrides } from '../../client/with-overrides.ts';
import { createLogger } from '../../lib/logger.ts';
import { eventually, until } from '../../lib/testing/eventually.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { newCa } from '../testing/certificates.ts';
import { startTestingServer } from '../testing/server.ts';

const logger = createLogger('test', 'silent');
const [store, authority] = [new MemoryStore(), newCa('test')];
const servers = [await startTestingServer({ store, authority }), await startTestingServer({ store, authority })];
t.teardown(() => Promise.all(servers.map((server) => server.stop())));
const admin = servers[0].api.clientFor({ name: 'admin', groups: ['system:masters'] });
const resources = [pods, services, endpointslices, nodes, namespaces, networkpolicies];
const namespace = 'default';

function connect(t, { api, ca, admin }, pair = admin) {
  const client = createHttpsClient({ servers: [api.url], tls: { ca, ...pair } });
  t.teardown(() => client.close());
  return client;
}

/** A node whose watches can be cut, and resume on another server. */
function agent(t) {
  const clients = servers.map((server) => connect(t, server));
  const open = new Set();
  const node = {
    server: 0,
    lists: [],
    gate: undefined,
    cut() {
      for (const stream of open) stream.close();
      open.clear();
    },
  };
  const openCollection = async (resource, verb, options, accept) => {
    await node.gate;
    if (verb === 'list') node.lists.push(resource);
    const response = await clients[node.server].openCollection(resource, verb, options, accept);
    if (verb === 'watch') open.add(response.stream);
    return response;
  };
  const backoff = { initialMs: 1, maxMs: 1 };
  const informers = createSharedInformers(withNetworkView(withOverrides(clients[0], { openCollection })), logger, {
    backoff,
  });
  t.teardown(() => informers.stop());
  // What the handlers were told, since those write the kernel's rules.
  const told = resources.map((resource) => {
    const objects = new Map();
    const set = (object) => objects.set(keyOf(object), object);
    informers
      .informer(resource)
      .addHandler({ onAdd: set, onUpdate: set, onDelete: (one) => objects.delete(keyOf(one)) });
    return objects;
  });
  return Object.assign(node, { informers, state: () => told.map((objects) => comparable([...objects.values()])) });
}

const comparable = (objects) =>
  JSON.stringify(
    objects
      .map(({ apiVersion: _version, kind: _kind, metadata, endpoints, ...rest }) => ({
        metadata: { ...metadata, resourceVersion: undefined },
        ...rest,
        endpoints: endpoints?.map((one) => JSON.stringify(one)).sort(),
      }))
      .sort((a, b) => keyOf(a).localeCompare(keyOf(b))),
  );

const plainState = () =>
  Promise.all(
    resources.map(async (resource) => {
      const { items } = await admin.list(resource);
      return comparable(items.flatMap((item) => reducerOf(resource)(item) ?? []));
    }),
  );

const ip = fc.integer({ min: 1, max: 4 }).map((last) => `10.42.0.${last}`);
const labels = fc.record({ app: fc.constantFrom('a', 'b', null) });
const endpoint = fc.record({
  addresses: ip.map((one) => [one]),
  conditions: fc.record({ ready: fc.boolean() }),
  hostname: fc.constantFrom('x', undefined),
});
const container = { name: 'c', image: 'i', ports: [{ name: 'web', containerPort: 80 }] };
const bodies = new Map([
  [pods, { spec: { nodeName: 'n', containers: [container], automountServiceAccountToken: false } }],
  [services, { spec: { ports: [{ port: 80 }] } }],
  [endpointslices, { addressType: 'IPv4', endpoints: [] }],
  [nodes, {}],
  [networkpolicies, { spec: { podSelector: {} } }],
]);
const name = fc.constantFrom('a', 'b');
const written = fc.constantFrom(...bodies.keys());
const patchOf = (resource, patch, subresource) =>
  fc.record({ resource, name, patch, subresource: fc.constant(subresource) });
const step = fc.oneof(
  { weight: 3, arbitrary: fc.record({ create: written, name }) },
  { weight: 1, arbitrary: fc.record({ remove: written, name }) },
  patchOf(written, fc.record({ metadata: fc.record({ labels }) })),
  {
    weight: 4,
    arbitrary: patchOf(fc.constant(endpointslices), fc.record({ endpoints: fc.array(endpoint, { maxLength: 4 }) })),
  },
  patchOf(
    fc.constant(pods),
    ip.map((one) => ({ status: { podIP: one, podIPs: [{ ip: one }] } })),
    'status',
  ),
  patchOf(fc.constant(pods), fc.constant({ status: { phase: 'Failed' } }), 'status'),
  fc.record({ node: fc.nat(2), server: fc.nat(1) }),
);

async function write({ create, remove, resource = create ?? remove, name, patch, subresource }) {
  const key = resource.namespaced ? { namespace, name } : { name };
  try {
    if (create) await admin.create(resource, { metadata: key, ...bodies.get(resource) });
    else if (remove) await admin.delete(resource, key, { gracePeriodSeconds: 0 });
    else await admin.patch(resource, key, patch, { type: 'merge', subresource });
  } catch (error) {
    if (!isApiError(error, 'NotFound') && !isApiError(error, 'AlreadyExists')) throw error;
  }
}

t.before(() => admin.create(serviceaccounts, { metadata: { namespace, name: 'default' } }));

t.test("each node's state equals that of plain lists, across cuts and moves between servers", async (t) => {
  const agents = [agent(t), agent(t), agent(t)];
  await Promise.all(agents.map(({ informers }) => informers.start()));
  for (const steps of await fc.sample(fc.array(step, { minLength: 15, maxLength: 30 }), { numRuns: 20 })) {
    for (const one of steps) {
      if (one.node === undefined) await write(one);
      else Object.assign(agents[one.node], one).cut();
    }
    let wanted = await plainState();
    const late = agent(t);
    await late.informers.start();
    for (const node of [...agents, late]) {
      const isSame = () => node.state().join() === wanted.join();
      const isSameNow = async () => {
        // The two servers keep writing their own ports to the EndpointSlice `kubernetes`.
        if (!isSame()) wanted = await plainState();
        return isSame();
      };
      await eventually('the same state', isSameNow, 15_000, 5).catch((error) => {
        t.same(node.state(), wanted);
        throw error;
      });
    }
    await late.informers.stop();
  }
  t.same(
    agents.map(({ lists }) => lists.length),
    [6, 6, 6],
    'every watch resumed without a list',
  );
});

t.test('a node that was cut off resumes on a server that has served no view yet', async (t) => {
  const third = await startTestingServer({ store, authority });
  t.teardown(() => third.stop());
  servers.push(third);
  const node = agent(t);
  servers.pop();
  await node.informers.start();
  await write({ create: nodes, name: 'before' });
  await until(() => node.state()[3].includes('before'));
  const gate = new EventEmitter();
  Object.assign(node, { server: 2, gate: once(gate, 'open') }).cut();
  await write({ remove: nodes, name: 'before' });
  await write({ create: nodes, name: 'after' });
  await third.api.clientFor(admin.identity).get(nodes, { name: 'after' });
  const { lister } = node.informers.informer(nodes);
  gate.emit('open');
  await until(() => lister.get('after') !== undefined);
  t.equal(lister.get('before'), undefined);
  t.equal(node.lists.filter((resource) => resource === nodes).length, 1);
});

async function bytesOfChange(t, resource, change) {
  const client = connect(t, servers[0]);
  const { resourceVersion } = (await admin.list(resource)).metadata;
  const { stream } = await client.openCollection(resource, 'watch', { resourceVersion }, networkViewType);
  await change();
  for await (const chunk of stream.bytes()) return chunk.length;
}

t.test('a node is sent only what it uses', async (t) => {
  const env = Array.from({ length: 200 }, (_, index) => ({ name: `V${index}`, value: crypto.randomUUID() }));
  const key = { namespace, name: 'large' };
  const spec = { ...bodies.get(pods).spec, containers: [{ ...container, env }] };
  t.ok((await bytesOfChange(t, pods, () => admin.create(pods, { metadata: key, spec }))) < 250, 'of a pod');

  const endpoints = Array.from({ length: 100 }, (_, index) => ({
    addresses: [`10.42.1.${index}`],
    targetRef: { kind: 'Pod', name: `p${index}`, uid: crypto.randomUUID() },
  }));
  await admin.create(endpointslices, { metadata: key, addressType: 'IPv4', endpoints });
  const node = agent(t);
  await node.informers.start();
  await until(() => node.state()[2].includes('large'));
  const dropOne = () => admin.patch(endpointslices, key, { endpoints: endpoints.slice(1) }, { type: 'merge' });
  t.ok((await bytesOfChange(t, endpointslices, dropOne)) < 250, 'of an EndpointSlice, the endpoint that changed');

  const { lister } = node.informers.informer(pods);
  const before = lister.get('default/large');
  const status = { conditions: [{ type: 'Ready', status: 'True' }] };
  await admin.patch(pods, key, { status }, { type: 'merge', subresource: 'status' });
  await admin.create(pods, { metadata: { namespace, name: 'large2' }, spec });
  await until(() => lister.get('default/large2') !== undefined);
  t.equal(lister.get('default/large'), before, 'nothing for a change of conditions');
  t.equal(lister.get('default/large2').spec, before.spec, 'equal parts are in memory once');
});

t.test('the view needs the right to list and watch the resource', async (t) => {
  const client = connect(t, servers[0], servers[0].clientCertificate('system:kube-proxy', []));
  const open = (resource, verb, resourceVersion) =>
    client.openCollection(resource, verb, { resourceVersion }, networkViewType);
  t.equal((await open(services, 'list', '0')).headers['content-type'], networkViewType);
  await t.rejects(open(pods, 'list', '0'), { code: 403 });
  await t.rejects(open(pods, 'watch', '1'), { code: 403 });
  await t.rejects(open(services, 'watch', '999999999999'), { code: 410 }, 'a revision from before a restore');
});

t.test('a list that is cut off between two frames is an error', async (t) => {
  const client = connect(t, servers[0]);
  const openCollection = async (...request) => {
    const { headers, stream } = await client.openCollection(...request);
    const chunks = await Array.fromAsync(stream.bytes());
    return { headers, stream: { close() {}, bytes: () => [Buffer.concat(chunks).subarray(0, -12)] } };
  };
  const reader = withNetworkView(withOverrides(client, { openCollection })).listerWatcher(nodes, {});
  await t.rejects(reader.list({ resourceVersion: '0' }), /cut off/);
});
