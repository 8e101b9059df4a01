import t from 'tap';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import { resourceRows } from './resources/table.ts';
import { type GroupApi, loadClientNode } from './testing/client-node.ts';
import { oneOfEach } from './testing/objects.ts';
import { startTestingServer } from './testing/server.ts';

t.setTimeout(900_000);
const client = await loadClientNode();
const server = await startTestingServer();
t.teardown(() => server.stop());
const config = new client.KubeConfig();
config.loadFromFile(server.kubeconfig);

const capitalized = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);

/** The client's class for a group and version: `RbacAuthorizationV1Api`. */
function apiOf(group: string, version: string): GroupApi {
  const words = group === '' ? ['core'] : group.replace(/\.k8s\.io$/, '').split('.');
  return config.makeApiClient(client[`${words.map(capitalized).join('')}${capitalized(version)}Api`]);
}

/** As JSON has it: the client makes Dates of times. */
const plain = (value: unknown) => JSON.parse(JSON.stringify(value)) as KubernetesObject;

/** The client is of Kubernetes 1.36, and lacks these. */
const newerKinds = ['ClusterTrustBundle', 'DeviceTaintRule', 'PodCertificateRequest', 'StorageVersionMigration'];

t.test('every kind lives through the official client', async (t) => {
  const core = apiOf('', 'v1');
  await core['createNamespacedServiceAccount']!({ namespace: 'default', body: { metadata: { name: 'default' } } });
  for (const { handle } of resourceRows) {
    const { group, version, resource, kind, namespaced } = handle;
    if (newerKinds.includes(kind)) continue;
    const sent = oneOfEach[`${group}/${resource}`] as KubernetesObject | undefined;
    const named = { apiVersion: group === '' ? version : `${group}/${version}`, kind, ...sent };
    const body = { ...named, metadata: { name: 'x', ...sent?.metadata } };
    const api = apiOf(group, version);
    const call = (verb: string, request: object, options?: object) =>
      api[`${verb}${namespaced ? 'Namespaced' : ''}${kind}`]!(
        { ...(namespaced ? { namespace: 'default' } : {}), ...request },
        options,
      );
    const what = `${group}/${version} ${kind}`;
    const { name } = body.metadata;
    const expected = { ...body, metadata: namespaced ? { ...body.metadata, namespace: 'default' } : body.metadata };
    if (kind === 'Node') expected.spec = { taints: [...body.spec.taints, { key: 'node.kubernetes.io/not-ready' }] };
    t.match(plain(await call('create', { body })), expected, `${what}: what was sent is answered`);
    const read = await call('read', { name });
    t.match(plain(read), expected, `${what}: and read`);
    const labels = { seen: 'yes' };
    const replace = async (current: KubernetesObject): Promise<KubernetesObject> => {
      const changed = { ...current, metadata: { ...current.metadata, labels } };
      return call('replace', { name, body: changed }).catch(async (error: { code?: number }) => {
        // The server looks after some kinds itself, such as the conditions of an APIService: they may be newer by now.
        if (error.code !== 409) throw error;
        return replace(await call('read', { name }));
      });
    };
    const replaced = await replace(read);
    t.match(plain(replaced), { ...expected, metadata: { ...expected.metadata, labels } }, `${what}: replaced`);
    const mergePatch = client.setHeaderOptions('Content-Type', 'application/merge-patch+json');
    const patch = { metadata: { annotations: { note: 'kept' } } };
    t.match(plain(await call('patch', { name, body: patch }, mergePatch)), { metadata: { labels, ...patch.metadata } });
    const { items } = (await call('list', { labelSelector: 'seen=yes' })) as { items?: KubernetesObject[] };
    t.equal(items?.length, 1, `${what}: listed by its label`);
    await call('delete', { name });
  }
});

t.test('its informer and its watch', async (t) => {
  const core = apiOf('', 'v1');
  const list = () =>
    core['listNamespacedConfigMap']!({ namespace: 'default' }) as Promise<{ items: KubernetesObject[] }>;
  const path = '/api/v1/namespaces/default/configmaps';
  const informer = client.makeInformer(config, path, list);
  const watch = new client.Watch(config);
  const heard: string[] = [];
  const watched: string[] = [];
  const deleted = new Promise<void>((resolve) => {
    for (const event of ['add', 'update', 'delete']) {
      informer.on(event, ({ metadata }) => {
        if (metadata?.name !== 'heard') return;
        heard.push(event);
        if (event === 'delete') resolve();
      });
    }
  });
  const { promise: lastSeen, resolve: ended } = Promise.withResolvers<void>();
  const { metadata } = (await list()) as KubernetesObject;
  const controller = await watch.watch(
    path,
    { resourceVersion: metadata?.resourceVersion ?? '' },
    (type, object) => {
      if (object.metadata?.name === 'heard') watched.push(type);
      if (type === 'DELETED') ended();
    },
    () => undefined,
  );
  await informer.start();
  const body = { metadata: { name: 'heard' }, data: { a: 'b' } };
  await core['createNamespacedConfigMap']!({ namespace: 'default', body });
  const strategic = client.setHeaderOptions('Content-Type', 'application/strategic-merge-patch+json');
  await core['patchNamespacedConfigMap']!(
    { namespace: 'default', name: 'heard', body: { data: { c: 'd' } } },
    strategic,
  );
  await core['deleteNamespacedConfigMap']!({ namespace: 'default', name: 'heard' });
  await Promise.all([deleted, lastSeen]);
  t.same(heard, ['add', 'update', 'delete']);
  t.same(watched, ['ADDED', 'MODIFIED', 'DELETED']);
  await informer.stop();
  controller.abort();
});
