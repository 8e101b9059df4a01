import t from 'tap';
import { noSuchResource } from '../../api/status-errors.ts';
import { apiError } from '../../apimachinery/api-error.ts';
import { makeControllerReference, makeOwnerReference } from '../../apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { customKind } from '../../apimachinery/testing/custom-kind.ts';
import { workload } from '../../apimachinery/testing/objects.ts';
import type { ConfigMap } from '../../apimachinery/types/core-v1.ts';
import { configmaps, deployments, nodes, pods, replicasets } from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';

const settings = { resources: () => [configmaps, deployments, replicasets, pods, nodes] };

function cluster(...others: string[]): TestCluster {
  return new TestCluster({ controllers: ['garbage-collector-controller', ...others], ...settings });
}

function map(name: string, ...owners: KubernetesObject[]): ConfigMap {
  const ownerReferences = owners.map((owner) => ({
    ...makeOwnerReference(configmaps, owner),
    blockOwnerDeletion: true,
  }));
  return { metadata: { name, namespace: 'default', ownerReferences }, data: {} };
}

t.test('deletes what has lost its owner, and what that owned in turn', async (t) => {
  await using c = cluster('deployment-controller', 'replicaset-controller');
  c.client.seed(deployments, workload('web', { replicas: 2 }));
  await c.start();
  await c.converge();
  t.equal((await c.all(pods)).length, 2);
  await c.client.delete(deployments, { namespace: 'default', name: 'web' }, { propagationPolicy: 'Background' });
  await c.converge();
  t.same(await c.names(replicasets), []);
  t.same(await c.names(pods), []);
});

t.test('an object whose owner went before the collector started is found by asking for the owner', async (t) => {
  await using c = cluster();
  c.client.seed(configmaps, map('child', { metadata: { name: 'gone', uid: 'no-such-uid' } }));
  await c.start();
  await c.advance(1);
  t.same(await c.names(configmaps), []);
});

t.test('a new owner of the old name is not the owner', async (t) => {
  await using c = cluster();
  c.client.seed(configmaps, map('owner'), map('child', { metadata: { name: 'owner', uid: 'an-earlier-one' } }));
  await c.start();
  await c.advance(1);
  t.same(await c.names(configmaps), ['default/owner']);
});

t.test('one owner left keeps the object and loses the reference to the other', async (t) => {
  await using c = cluster();
  const [first, second] = c.client.seed(configmaps, map('first'), map('second'));
  c.client.seed(configmaps, map('child', first!, second!));
  await c.start();
  await c.client.delete(configmaps, { namespace: 'default', name: 'first' });
  await c.advance(1);
  const child = await c.get(configmaps, 'default/child');
  t.same(
    child.metadata.ownerReferences?.map((reference) => reference.name),
    ['second'],
  );
});

t.test('orphaning lets the dependents live', async (t) => {
  await using c = cluster();
  const [owner] = c.client.seed(configmaps, map('owner'));
  c.client.seed(configmaps, map('child', owner!));
  await c.start();
  await c.client.delete(configmaps, { namespace: 'default', name: 'owner' }, { propagationPolicy: 'Orphan' });
  await c.advance(2);
  t.same(await c.names(configmaps), ['default/child']);
  t.same((await c.get(configmaps, 'default/child')).metadata.ownerReferences, []);
});

t.test('foreground deletion: the owner goes last', async (t) => {
  await using c = cluster();
  const [owner] = c.client.seed(configmaps, map('owner'));
  const child = map('child', owner!);
  c.client.seed(configmaps, { ...child, metadata: { ...child.metadata, finalizers: ['example.com/hold'] } });
  await c.start();
  await c.client.delete(configmaps, { namespace: 'default', name: 'owner' }, { propagationPolicy: 'Foreground' });
  await c.advance(2);
  t.same(await c.names(configmaps), ['default/child', 'default/owner'], 'the child is held by a finalizer');
  const held = await c.get(configmaps, 'default/child');
  t.ok(held.metadata.deletionTimestamp);
  await c.client.update(configmaps, { ...held, metadata: { ...held.metadata, finalizers: [] } });
  await c.advance(2);
  t.same(await c.names(configmaps), []);
});

t.test('a circle of blocking owners is deleted in the foreground all the same', async (t) => {
  await using c = cluster();
  const uid = (name: string) => ({ metadata: { name, namespace: 'default', uid: `uid-of-${name}` } });
  const inCircle = (name: string, owner: string): ConfigMap => {
    const object = map(name, uid(owner));
    return { ...object, metadata: { ...object.metadata, uid: `uid-of-${name}` } };
  };
  c.client.seed(configmaps, inCircle('a', 'b'), inCircle('b', 'a'));
  await c.start();
  await c.client.delete(configmaps, { namespace: 'default', name: 'a' }, { propagationPolicy: 'Foreground' });
  await c.advance(5);
  t.same(await c.names(configmaps), []);
});

t.test('a cluster-scoped object with a namespaced owner is left alone', async (t) => {
  await using c = cluster();
  c.client.seed(nodes, {
    metadata: {
      name: 'n',
      ownerReferences: [makeControllerReference(configmaps, { metadata: { name: 'x', uid: 'x' } })],
    },
    spec: {},
  });
  await c.start();
  await c.advance(5);
  t.same(await c.names(nodes), ['n']);
});

t.test('a copy in another namespace goes, and says nothing about the owner of the original', async (t) => {
  await using c = cluster();
  const [owner, other] = c.client.seed(configmaps, map('owner'), map('other'));
  const original = map('child', owner!, other!);
  c.client.seed(configmaps, original, { metadata: { ...original.metadata, namespace: 'copy' } });
  const stray = map('stray', owner!, { metadata: { name: 'gone', uid: 'gone' } });
  c.client.seed(configmaps, { metadata: { ...stray.metadata, namespace: 'copy' } });
  await c.start();
  await c.advance(1);
  await c.client.delete(configmaps, { namespace: 'default', name: 'other' });
  await c.advance(1);
  t.same(await c.names(configmaps), ['default/child', 'default/owner']);
});

const widgets = customKind('Widget');
const serving = (resources) => new TestCluster({ controllers: ['garbage-collector-controller'], resources });

t.test('an object that is orphaned while its owner is read stays', async (t) => {
  await using c = cluster();
  const [child] = c.client.seed(configmaps, map('child', { metadata: { name: 'gone', uid: 'gone' } }));
  c.client.react(({ verb }) => {
    if (verb === 'delete') c.client.seed(configmaps, { metadata: { ...child!.metadata, ownerReferences: [] } });
  });
  await c.start();
  await c.advance(2);
  t.same(await c.names(configmaps), ['default/child']);
});

for (const [what, error] of [
  ['a version that is not served', noSuchResource()],
  ['a proxy', apiError('NotFound', 'no route')],
] as const)
  t.test(`the 404 of ${what} says nothing about an owner`, async (t) => {
    await using c = serving(() => [configmaps, widgets]);
    const ownerReferences = [makeOwnerReference(widgets, c.client.seed(widgets, map('owner'))[0]!)];
    c.client.seed(configmaps, { metadata: { namespace: 'default', name: 'child', ownerReferences } });
    c.client.react(({ resource }) => {
      if (resource === 'widgets') throw error;
    });
    await c.start();
    await c.advance(2);
    t.same(await c.names(configmaps), ['default/child']);
  });

for (const [propagationPolicy, left] of [
  ['Orphan', ['default/child']],
  ['Foreground', []],
] as const) {
  t.test(`${propagationPolicy} reaches a dependent that no feed has shown`, async (t) => {
    const served = [configmaps];
    await using c = serving(() => served);
    const [owner] = c.client.seed(configmaps, map('owner'));
    await c.start();
    served.push(widgets);
    c.client.seed(widgets, map('child', owner!));
    await c.client.delete(configmaps, { namespace: 'default', name: 'owner' }, { propagationPolicy });
    for (const seconds of [2, 31]) {
      await c.advance(seconds);
      t.same([await c.names(configmaps), await c.names(widgets)], [[], left]);
    }
  });
}

t.test('a resource that is withdrawn deletes nothing, and is followed in its next version', async (t) => {
  let served = [configmaps, widgets];
  await using c = serving(() => served);
  const ownerReferences = [makeOwnerReference(widgets, c.client.seed(widgets, map('owner'))[0]!)];
  c.client.seed(configmaps, { metadata: { namespace: 'default', name: 'child', ownerReferences } });
  await c.start();
  served = [configmaps];
  await c.advance(31);
  await c.client.delete(widgets, { namespace: 'default', name: 'owner' });
  t.same(await c.names(configmaps), ['default/child']);
  served = [configmaps, { ...widgets, version: 'v2' }];
  await c.advance(31);
  t.same(await c.names(configmaps), []);
});

for (const verb of ['list', 'patch'])
  t.test(`while ${verb} fails, orphaning keeps the owner and its dependents`, async (t) => {
    await using c = cluster();
    const [owner] = c.client.seed(configmaps, map('owner'));
    c.client.seed(configmaps, map('child', owner!));
    await c.start();
    const heal = c.client.react((action) => {
      if (action.verb === verb && action.resource === 'configmaps' && action.key !== 'default/owner')
        throw apiError('InternalError', 'disk full');
    });
    await c.client.delete(configmaps, { namespace: 'default', name: 'owner' }, { propagationPolicy: 'Orphan' });
    await c.advance(2);
    t.same((await c.get(configmaps, 'default/owner')).metadata.finalizers, ['orphan']);
    heal();
    await c.advance(20);
    t.same(await c.names(configmaps), ['default/child']);
  });

for (const reason of ['InternalError', 'Forbidden'] as const)
  t.test(`an owner whose read fails with ${reason} is not taken for gone`, async (t) => {
    await using c = cluster();
    c.client.seed(configmaps, map('child', { metadata: { name: 'gone', uid: 'gone' } }));
    const heal = c.client.react(({ key }) => {
      if (key === 'default/gone') throw apiError(reason, 'no answer');
    });
    await c.start();
    await c.advance(5);
    t.same(await c.names(configmaps), ['default/child']);
    heal();
    await c.advance(31);
    t.same(await c.names(configmaps), []);
  });

t.test('orphaning waits for an unavailable API, whose objects may be dependents', async (t) => {
  const unavailable = ['example.com/v1'];
  const controllers = ['garbage-collector-controller'];
  await using c = new TestCluster({ controllers, ...settings, unavailableApis: () => unavailable });
  c.client.seed(configmaps, map('owner'));
  await c.start();
  await c.client.delete(configmaps, { namespace: 'default', name: 'owner' }, { propagationPolicy: 'Orphan' });
  await c.advance(2);
  t.same(await c.names(configmaps), ['default/owner']);
  t.match((await c.eventTexts()).join(), /FailedOrphanDependents.*example.com\/v1 is unavailable/);
  unavailable.pop();
  await c.advance(31);
  t.same(await c.names(configmaps), []);
});

t.test('orphaning skips a built-in resource that is not served', async (t) => {
  await using c = cluster();
  c.client.seed(configmaps, map('owner'));
  await c.start();
  c.client.react(({ resource }) => {
    if (resource === 'deployments') throw noSuchResource();
  });
  await c.client.delete(configmaps, { namespace: 'default', name: 'owner' }, { propagationPolicy: 'Orphan' });
  await c.advance(2);
  t.same(await c.names(configmaps), []);
});

t.test('an owner whose name is no path segment is not looked up', async (t) => {
  await using c = cluster();
  c.client.seed(configmaps, ...['..', 'a/b'].map((name, i) => map(`child-${i}`, { metadata: { name, uid: 'u' } })));
  await c.start();
  await c.advance(1);
  t.same(await c.names(configmaps), ['default/child-0', 'default/child-1']);
});
