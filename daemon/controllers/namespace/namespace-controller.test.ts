import t from 'tap';
import { apiError } from '../../apimachinery/api-error.ts';
import { findCondition } from '../../apimachinery/conditions.ts';
import { configmaps, namespaces, pods, secrets, serviceaccounts } from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';

/** A cluster whose namespace `doomed` is being deleted. */
function terminating(served = [configmaps, pods, secrets, namespaces]): TestCluster {
  const cluster = new TestCluster({ controllers: ['namespace-controller'], resources: () => served });
  cluster.client.seed(namespaces, {
    // The hold keeps the object in sight after the controller has let it go.
    metadata: { name: 'doomed', deletionTimestamp: '2026-01-01T00:00:00Z', finalizers: ['test/hold'] },
    spec: { finalizers: ['kubernetes'] },
    status: { phase: 'Active' },
  });
  return cluster;
}

t.test('empties the namespace and lets it go', async (t) => {
  await using cluster = terminating();
  cluster.client.seed(
    configmaps,
    { metadata: { name: 'a', namespace: 'doomed' } },
    { metadata: { name: 'b', namespace: 'other' } },
  );
  cluster.client.seed(secrets, { metadata: { name: 's', namespace: 'doomed' } });
  await cluster.start();
  await cluster.advance(2);
  const namespace = await cluster.get(namespaces, 'doomed');
  t.equal(namespace.status?.phase, 'Terminating');
  t.same(namespace.spec?.finalizers, []);
  t.match(findCondition(namespace.status?.conditions, 'NamespaceContentRemaining'), {
    status: 'False',
    reason: 'ContentRemoved',
    message: 'All content successfully removed',
  });
  t.same(await cluster.names(configmaps), ['other/b']);
  t.same(await cluster.names(secrets), []);
});

t.test('pods go first and everything waits for their grace period', async (t) => {
  await using cluster = terminating();
  cluster.client.seed(configmaps, { metadata: { name: 'a', namespace: 'doomed' } });
  cluster.client.seed(pods, { metadata: { name: 'p', namespace: 'doomed' }, spec: { containers: [], nodeName: 'n' } });
  await cluster.start();
  await cluster.advance(2);
  const waiting = await cluster.get(namespaces, 'doomed');
  t.match(findCondition(waiting.status?.conditions, 'NamespaceContentRemaining'), {
    status: 'True',
    reason: 'SomeResourcesRemain',
    message: 'Some resources are remaining: pods. has 1 resource instances',
  });
  t.same(waiting.spec?.finalizers, ['kubernetes']);
  t.same(await cluster.names(configmaps), ['doomed/a']);
  await cluster.client.delete(pods, { namespace: 'doomed', name: 'p' }, { gracePeriodSeconds: 0 });
  await cluster.settle();
  t.same((await cluster.get(namespaces, 'doomed')).spec?.finalizers, [], 'and no longer than the last pod');
});

t.test('says which finalizers and which failures hold the namespace', async (t) => {
  await using cluster = terminating();
  cluster.client.seed(configmaps, { metadata: { name: 'a', namespace: 'doomed', finalizers: ['example.com/hold'] } });
  const heal = cluster.refuse('deletecollection', 'secrets', apiError('InternalError', 'disk full'));
  cluster.client.seed(secrets, { metadata: { name: 's', namespace: 'doomed' } });
  await cluster.start();
  await cluster.advance(2);
  const { status } = await cluster.get(namespaces, 'doomed');
  t.match(findCondition(status?.conditions, 'NamespaceFinalizersRemaining'), {
    status: 'True',
    reason: 'SomeFinalizersRemain',
    message: 'Some content in the namespace has finalizers remaining: example.com/hold in 1 resource instances',
  });
  t.match(findCondition(status?.conditions, 'NamespaceDeletionContentFailure'), {
    status: 'True',
    reason: 'ContentDeletionFailed',
    message: /Failed to delete all resource types, 1 remaining: .*disk full/,
  });
  heal();
  const held = await cluster.get(configmaps, 'doomed/a');
  await cluster.client.update(configmaps, { ...held, metadata: { ...held.metadata, finalizers: [] } });
  await cluster.advance(20);
  t.same((await cluster.get(namespaces, 'doomed')).spec?.finalizers, []);
});

t.test('every active namespace has its service account and the root CA, again if deleted', async (t) => {
  await using cluster = new TestCluster({
    controllers: ['serviceaccount-controller', 'root-ca-certificate-publisher-controller'],
    rootCa: 'PEM',
  });
  cluster.client.seed(namespaces, { metadata: { name: 'default' }, spec: {}, status: { phase: 'Active' } });
  await cluster.start();
  t.same(await cluster.names(serviceaccounts), ['default/default']);
  t.same((await cluster.get(configmaps, 'default/kube-root-ca.crt')).data, { 'ca.crt': 'PEM' });
  await cluster.client.delete(serviceaccounts, { namespace: 'default', name: 'default' });
  await cluster.client.delete(configmaps, { namespace: 'default', name: 'kube-root-ca.crt' });
  await cluster.settle();
  t.same(await cluster.names(serviceaccounts), ['default/default']);
  const map = await cluster.get(configmaps, 'default/kube-root-ca.crt');
  await cluster.client.update(configmaps, { ...map, data: { 'ca.crt': 'forged' } });
  await cluster.settle();
  t.same((await cluster.get(configmaps, 'default/kube-root-ca.crt')).data, { 'ca.crt': 'PEM' });
});

t.test('a namespace that is created again during the deletion keeps its content', async (t) => {
  await using cluster = terminating();
  const once = cluster.client.react(({ verb, resource }) => {
    if (verb !== 'list' || resource !== 'configmaps') return;
    once();
    cluster.client.seed(namespaces, { metadata: { name: 'doomed', uid: 'new' }, spec: {} });
    cluster.client.seed(secrets, { metadata: { name: 's', namespace: 'doomed' } });
  });
  await cluster.start();
  await cluster.advance(2);
  t.same(await cluster.names(secrets), ['doomed/s']);
});

t.test("another cluster's root CA, restored just before ours is published, is replaced", async (t) => {
  await using cluster = new TestCluster({ controllers: ['root-ca-certificate-publisher-controller'] });
  cluster.client.seed(namespaces, { metadata: { name: 'default' }, spec: {} });
  cluster.client.react(({ verb, body }) => {
    if (verb === 'create') cluster.client.seed(configmaps, { ...body, data: { 'ca.crt': 'other' } });
  });
  await cluster.start();
  t.same((await cluster.get(configmaps, 'default/kube-root-ca.crt')).data, { 'ca.crt': 'CA' });
});

t.test('without deletecollection, objects go one by one, and a failure holds the namespace', async (t) => {
  const verbs = secrets.verbs.filter((verb) => verb !== 'deletecollection');
  await using cluster = terminating([{ ...secrets, verbs }]);
  for (const namespace of ['doomed', 'other']) cluster.client.seed(secrets, { metadata: { name: 's', namespace } });
  const heal = cluster.client.react(({ verb }) => {
    if (verb === 'delete') throw apiError('InternalError', 'disk full');
  });
  await cluster.start();
  await cluster.advance(2);
  t.same((await cluster.get(namespaces, 'doomed')).spec?.finalizers, ['kubernetes']);
  heal();
  await cluster.advance(20);
  t.same(await cluster.names(secrets), ['other/s']);
  t.same((await cluster.get(namespaces, 'doomed')).spec?.finalizers, []);
});

t.test('pods that cannot be deleted keep all else in the namespace', async (t) => {
  await using cluster = terminating();
  cluster.client.seed(pods, { metadata: { name: 'db', namespace: 'doomed' }, spec: { containers: [] } });
  cluster.client.seed(secrets, { metadata: { name: 's', namespace: 'doomed' } });
  cluster.refuse('deletecollection', 'pods', apiError('Forbidden', 'a webhook refuses'));
  await cluster.start();
  await cluster.advance(2);
  t.same(await cluster.names(secrets), ['doomed/s']);
  const { status } = await cluster.get(namespaces, 'doomed');
  t.match(findCondition(status?.conditions, 'NamespaceDeletionContentFailure'), { message: /a webhook refuses/ });
});
