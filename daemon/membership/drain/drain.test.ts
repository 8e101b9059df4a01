import t from 'tap';
import { apiError } from '../../apimachinery/api-error.ts';
import { node, pod, workload } from '../../apimachinery/testing/objects.ts';
import {
  deployments,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  poddisruptionbudgets,
  pods,
  replicasets,
  services,
} from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { drain } from './drain.ts';

const store = { store: { status: async () => ({}), members: async () => [] } };
const ready = { conditions: [{ type: 'Ready', status: 'True' }] };
const budgetKey = { namespace: 'default', name: 'primary' };

const setRole = (client: FakeClient, name: string, role: string) =>
  client.patch(pods, { namespace: 'default', name }, { metadata: { labels: { role } } }, { type: 'merge' });

type Step = (client: FakeClient) => Promise<unknown>;
const wait: Step = async () => {};
const demote: Step = (client) => setRole(client, 'primary', 'none');
const promote: Step = (client) => setRole(client, 'standby', 'primary');
const deleteBudget: Step = (client) => client.delete(poddisruptionbudgets, budgetKey);

/**
 * Drains the primary's node. From the cordon on, its operator takes one step each time that the drain has listed the
 * node's pods. Returns the evictions and the steps in their order.
 */
async function drainPrimary(steps: Step[], { fastFailover = true, seconds = 60 } = {}): Promise<string> {
  const client = new FakeClient();
  client.seed(nodes, node('a'));
  for (const [role, nodeName] of Object.entries({ primary: 'a', web: 'a', standby: 'b' }))
    client.seed(pods, pod(role, { nodeName }, { labels: { role } }, ready));
  const spec = { minAvailable: 1, selector: { matchLabels: { role: 'primary' } } };
  client.seed(poddisruptionbudgets, { metadata: budgetKey, spec, status: { disruptionsAllowed: 0 } });

  const history: string[] = [];
  const list = client.list.bind(client);
  client.list = async (resource, options) => {
    const listed = await list(resource, options);
    const isCordoned = (await client.get(nodes, { name: 'a' })).spec?.unschedulable;
    const step = isCordoned && options?.fieldSelector === 'spec.nodeName=a' ? steps.shift() : undefined;
    if (step !== undefined && step !== wait) history.push(step.name);
    await step?.(client);
    return listed;
  };
  client.createSubresource = async (_resource, key, _subresource, eviction) => {
    const isPrimary = (await client.get(pods, key)).metadata.labels?.['role'] === 'primary';
    if (isPrimary && (await list(poddisruptionbudgets)).items.length > 0)
      throw apiError('TooManyRequests', 'the budget forbids it');
    if (eviction.deleteOptions?.dryRun) return eviction;

    history.push(`evict ${key.name}`);
    await client.delete(pods, key, { gracePeriodSeconds: 0 });
    return eviction;
  };

  const { left } = await drain({ client, store, fastFailover }, { node: 'a', seconds, force: true });
  return [...history, ...left.map((name) => `leave ${name}`)].join(', ');
}

t.jobs = 5;

for (const fastFailover of [true, false])
  t.test(`a demoted primary is evicted once it has a successor (fast-failover=${fastFailover})`, async (t) => {
    const history = await drainPrimary([demote, wait, promote], { fastFailover });
    t.equal(history, 'demote, evict web, promote, evict primary');
  });

t.test('a switchover that begins late is awaited too', async (t) => {
  const history = await drainPrimary([...Array(6).fill(wait), demote, wait, promote]);
  t.equal(history, 'evict web, demote, promote, evict primary');
});

t.test('a pod whose budget is deleted is evicted at once', async (t) => {
  t.equal(await drainPrimary([wait, deleteBudget, promote]), 'evict web, deleteBudget, evict primary, promote');
});

t.test('a demoted primary that gets no successor is evicted in time', async (t) => {
  t.equal(await drainPrimary([demote], { seconds: 10 }), 'demote, evict web, evict primary');
});

/** Drains a database beside a web server, whose replacement takes over after `turns` turns of the drain. */
async function drainDatabase(data: object, turns: number, seconds: number): Promise<string> {
  const client = new FakeClient();
  const ownedBy = (kind: string) => [{ apiVersion: 'apps/v1', kind, name: 'web', uid: kind, controller: true }];
  const { metadata, spec } = workload('web', { replicas: 1 });
  client.seed(nodes, node('a'));
  client.seed(services, { metadata, spec: { selector: { app: 'web' } } });
  client.seed(deployments, { metadata: { ...metadata, uid: 'Deployment' }, spec });
  client.seed(replicasets, {
    metadata: { ...metadata, uid: 'ReplicaSet', ownerReferences: ownedBy('Deployment') },
    spec,
  });
  client.seed(
    pods,
    pod('web', { nodeName: 'a' }, { labels: { app: 'web' }, ownerReferences: ownedBy('ReplicaSet') }, ready),
  );
  for (const [name, source] of Object.entries({ local: { local: { path: '/db' } }, nfs: { nfs: { path: '/db' } } })) {
    client.seed(persistentvolumeclaims, { metadata: { namespace: 'default', name }, spec: { volumeName: name } });
    client.seed(persistentvolumes, { metadata: { name }, spec: source });
  }
  const volumes = [{ name: 'data', ...data }];
  client.seed(pods, pod('db', { nodeName: 'a', volumes, terminationGracePeriodSeconds: 100 }, {}, ready));

  const history: string[] = [];
  const list = client.list.bind(client);
  client.list = async (resource, options) => {
    const isCordoned = (await client.get(nodes, { name: 'a' })).spec?.unschedulable;
    if (isCordoned && options?.fieldSelector === 'spec.nodeName=a' && turns-- === 0) {
      history.push('replace web');
      await client.delete(pods, { namespace: 'default', name: 'web' }, { gracePeriodSeconds: 0 });
    }
    return list(resource, options);
  };
  client.createSubresource = async (_resource, key, _subresource, eviction) => {
    if (eviction.deleteOptions?.dryRun) return eviction;
    history.push(`evict ${key.name}`);
    await client.delete(pods, key, { gracePeriodSeconds: 0 });
    return eviction;
  };

  await drain({ client, store, fastFailover: true }, { node: 'a', seconds, force: true });
  return history.join(', ');
}

const claim = (claimName: string) => ({ persistentVolumeClaim: { claimName } });

t.test('a pod with data on the node serves until the other pods are replaced, if the timeout allows', async (t) => {
  t.equal(await drainDatabase(claim('local'), 2, 600), 'replace web, evict db');
  t.equal(await drainDatabase({ hostPath: { path: '/srv/db' } }, 2, 600), 'replace web, evict db');
  t.equal(await drainDatabase(claim('local'), 2, 100), 'evict db, replace web');
});

t.test('a pod that can take its data to another node does not wait for the other pods', async (t) => {
  t.equal(await drainDatabase(claim('nfs'), 2, 600), 'evict db, replace web');
  t.equal(await drainDatabase({ hostPath: { path: '/etc/localtime' } }, 2, 600), 'evict db, replace web');
});
