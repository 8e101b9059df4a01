import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import t from 'tap';
import { isPodReady } from '../../apimachinery/conditions.ts';
import { endpointslices, pods, services } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { startHollowNode } from '../testing/hollow-node.ts';

const key = (name: string) => ({ namespace: 'default', name });
const sibling = { addresses: ['10.244.1.2'], targetRef: { uid: 'sibling' } };

const slice = (name: string, endpoints: object[], { service = 'web', mayHold = true } = {}) => ({
  metadata: {
    ...key(name),
    labels: { 'kubernetes.io/service-name': service },
    annotations: mayHold ? { 'balsa.io/fast-failover': 'true' } : {},
  },
  addressType: 'IPv4',
  endpoints,
});

t.test('an endpoint gets its preStop hook and signal after it has left the EndpointSlices', async (t) => {
  const proxyClient = new FakeClient();
  const node = await startHollowNode(t, {}, { proxyClient });
  for (const app of ['web', 'db'])
    await node.client.create(services, { metadata: key(app), spec: { selector: { app } } });
  const peers = { selector: { app: 'peer' }, publishNotReadyAddresses: true };
  await node.client.create(services, { metadata: key('peers'), spec: peers });
  const apps = { listed: 'web', left: 'web', hurried: 'web', stuck: 'web', outside: 'other', peer: 'peer', once: 'db' };
  for (const [name, app] of Object.entries(apps)) {
    const lifecycle = name === 'listed' ? { preStop: { exec: { command: ['quit'] } } } : {};
    await node.create(name, {}, { lifecycle }, { labels: { app } });
    const { uid } = (await node.until(name, isPodReady)).metadata;
    const own = { addresses: ['10.244.0.2'], targetRef: { uid }, conditions: { terminating: name === 'left' } };
    await proxyClient.create(endpointslices, slice(name, [own, sibling], { service: app, mayHold: app !== 'db' }));
  }

  const graces = new Map<string, number>();
  node.runtime.stopContainer = async (id: string, seconds = 0) => {
    graces.set((await node.runtime.containerStatus(id)).metadata?.name ?? '', seconds);
    node.runtime.exit(id, 143);
  };
  const hooks = t.capture(node.runtime, 'execSync', node.runtime.execSync);
  const remove = (name: string, gracePeriodSeconds = 30) => node.client.delete(pods, key(name), { gracePeriodSeconds });

  for (const name of ['listed', 'left', 'hurried', 'outside', 'peer', 'once']) await remove(name);
  await remove('hurried', 1);
  await remove('stuck', 4);
  await eventually('the wait ends at its limit', () => graces.has('stuck') && graces.has('left'));
  t.same([...graces.keys()].sort(), ['hurried', 'left', 'once', 'outside', 'peer', 'stuck']);
  t.equal(hooks.calls.length, 0);

  await proxyClient.delete(endpointslices, key('listed'));
  await eventually('the signal', () => graces.has('listed'));
  t.equal(hooks.calls.length, 1);
  t.equal(graces.get('stuck'), 4, 'the wait takes nothing from the grace period');
});

/** Deletes a pod that gets connections for a while. Returns how many were still to come when it ended. */
async function connectionsMissed(t, otherEndpoints: object[]): Promise<number> {
  const proxyClient = new FakeClient();
  await proxyClient.create(endpointslices, slice('web', otherEndpoints));
  const node = await startHollowNode(t, {}, { proxyClient });
  await node.client.create(services, { metadata: key('web'), spec: { selector: { app: 'web' } } });
  await node.create('web', {}, {}, { labels: { app: 'web' } });
  await node.until('web', isPodReady);

  // This process stands in for the container, and gets a connection before each of the first looks.
  const server = createServer((socket) => socket.end());
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close());
  let lateConnections = 4;
  const containerPid = async () => {
    if (lateConnections-- > 0) await once(connect(port, '127.0.0.1').resume(), 'close');
    return process.pid;
  };
  Object.assign(node.runtime, { containerPid });

  await node.remove('web', 30);
  await eventually('the pod ends', () => node.containerOf('web') === undefined);
  return Math.max(0, lateConnections);
}

t.test('the signal waits while a lagging node still sends connections', async (t) => {
  t.equal(await connectionsMissed(t, [sibling]), 0);
});

t.test('a pod is not held when no other endpoint takes over', async (t) => {
  t.equal(await connectionsMissed(t, [{ ...sibling, conditions: { ready: false, serving: false } }]), 4);
});
