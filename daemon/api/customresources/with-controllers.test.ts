import t from 'tap';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import { crdOf, customKind } from '../../apimachinery/testing/custom-kind.ts';
import { customresourcedefinitions, namespaces } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { controllerRows } from '../../controllers/controller-table.ts';
import { startInProcessCluster } from '../../node/testing/in-process-cluster.ts';

const boxes: Resource = {
  ...customKind('Box'),
  resource: 'boxes',
  verbs: ['create', 'delete', 'deletecollection', 'get', 'list', 'patch', 'update'],
};

/** Resolves when an event of the watch is the one that is waited for. */
async function seen<T extends KubernetesObject>(
  client: ApiClient,
  resource: Resource<T>,
  wanted: (type: string, object: T) => boolean,
): Promise<void> {
  for await (const event of client.watch(resource, {})) {
    if (event.type !== 'ERROR' && wanted(event.type, event.object)) return;
  }
  throw new Error('the watch ended');
}

t.test('the garbage collector and the namespace controller see custom resources', async (t) => {
  const rows = controllerRows.filter(({ identity }) =>
    ['generic-garbage-collector', 'namespace-controller'].includes(identity),
  );
  const { api, stop } = await startInProcessCluster({ controllers: { rows } });
  t.teardown(stop);
  const admin = api.clientFor({ name: 'admin', groups: ['system:masters'] });
  await admin.create(customresourcedefinitions, crdOf(boxes));
  await seen(admin, customresourcedefinitions, (_, { status }) =>
    (status?.conditions ?? []).some(({ type, status: value }) => type === 'Established' && value === 'True'),
  );

  await admin.create(namespaces, { metadata: { name: 'doomed' }, spec: {} });
  const owner = await admin.create(boxes, { metadata: { name: 'owner', namespace: 'doomed' } });
  const ownerReferences = [{ apiVersion: 'example.com/v1', kind: 'Box', name: 'owner', uid: owner.metadata!.uid! }];
  await admin.create(boxes, { metadata: { name: 'owned', namespace: 'doomed', ownerReferences } });
  await admin.create(boxes, { metadata: { name: 'free', namespace: 'doomed' } });
  const collected = seen(admin, boxes, (type, { metadata }) => type === 'DELETED' && metadata?.name === 'owned');
  await admin.delete(boxes, { namespace: 'doomed', name: 'owner' }, { propagationPolicy: 'Background' });
  await collected;
  t.pass('what a custom resource owns goes with it');

  const emptied = seen(admin, namespaces, (type, { metadata }) => type === 'DELETED' && metadata?.name === 'doomed');
  await admin.delete(namespaces, { name: 'doomed' });
  await emptied;
  t.equal((await admin.list(boxes)).items.length, 0, 'a namespace takes its custom resources with it');
});
