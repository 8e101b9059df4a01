import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import { json } from 'node:stream/consumers';
import t from 'tap';
import { findCondition } from '../../apimachinery/conditions.ts';
import { makeOwnerReference } from '../../apimachinery/owner-reference.ts';
import type { Resource } from '../../apimachinery/resource.ts';
import { customKind } from '../../apimachinery/testing/custom-kind.ts';
import type { OwnerReference } from '../../apimachinery/types/meta-v1.ts';
import {
  apiservices,
  configmaps,
  events,
  namespaces,
  resourcequotas,
  services,
} from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { controllerRows } from '../../controllers/controller-table.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { startInProcessCluster } from '../../node/testing/in-process-cluster.ts';
import { listenDuring } from '../testing/backends.ts';
import { apiService } from '../testing/set-up.ts';

const widgets = customKind('Widget');
const storage = new FakeClient();
/** Names for which the server answers a bare 404, and how often it has. */
const misrouted = new Map<string, number>();

async function serve(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
  const { pathname, searchParams } = new URL(request.url!, 'https://localhost');
  const [isWidgets, namespace, name] = /(?:namespaces\/([^/]+)\/)?widgets(?:\/(.+))?$/.exec(pathname) ?? [];
  if (!isWidgets) return { resources: [{ ...widgets, name: 'widgets' }] };
  if (misrouted.has(name)) {
    misrouted.set(name, misrouted.get(name)! + 1);
    response.statusCode = 404;
    return 'page not found';
  }
  if (request.method === 'PATCH')
    return storage.patch(widgets, { namespace, name }, await json(request), { type: 'merge' });
  if (request.method === 'DELETE')
    return name
      ? storage.delete(widgets, { namespace, name }, await json(request))
      : storage.deleteCollection(widgets, { namespace });
  if (name) return storage.get(widgets, { namespace, name });
  if (!searchParams.has('watch')) return storage.list(widgets, { namespace });
  for await (const event of storage.watch(widgets, { resourceVersion: searchParams.get('resourceVersion')! }))
    response.write(`${JSON.stringify(event)}\n`);
  return undefined;
}

const clock = new ManualClock();
const rows = controllerRows.filter(({ name }) => /^(garbage-collector|namespace|resourcequota)-/.test(name));
const server = await startInProcessCluster({ controllers: { rows, clock } });
const extension = createServer(server.servingCertificate('127.0.0.1'), (request, response) => {
  serve(request, response).then(
    (body) => response.end(JSON.stringify(body ?? {})),
    (error) => response.writeHead(error.code).end(JSON.stringify(error.status)),
  );
});
const port = await listenDuring(t, extension);

const admin = server.api.clientFor({ name: 'admin', groups: ['system:masters'] });
t.teardown(server.stop);

const namespace = 'default';
const service = { namespace, name: 'extension' };
const clientOf = (resource: Resource) => (resource === widgets ? storage : admin);
const exists = async (resource: Resource, name: string) =>
  (await clientOf(resource).list(resource)).items.some(({ metadata }) => metadata!.name === name);
const gone = (resource: Resource, name: string) => soon(`${name} is gone`, async () => !(await exists(resource, name)));

function soon(what: string, check: () => unknown): Promise<unknown> {
  const tick = () => {
    clock.advance(5000);
    return check();
  };
  return eventually(what, tick, 60_000, 20);
}

async function create(resource: Resource, name: string, ...ownerReferences: OwnerReference[]) {
  return makeOwnerReference(
    resource,
    await clientOf(resource).create(resource, { metadata: { namespace, name, ownerReferences } }),
  );
}

async function setAvailable(isAvailable: boolean): Promise<void> {
  if (isAvailable)
    await admin.create(services, { metadata: service, spec: { type: 'ExternalName', externalName: 'localhost' } });
  else await admin.delete(services, service);
  await soon('the check', () => server.api.aggregatedResources().unavailable.length === (isAvailable ? 0 : 1));
}

await admin.create(apiservices, apiService('example.com', 'v1', { ...service, port }));
await admin.create(apiservices, apiService('external.metrics.k8s.io', 'v1', { namespace, name: 'never-there', port }));
await setAvailable(true);

await t.test('aggregated objects own and are owned', async (t) => {
  await create(configmaps, 'leaf', await create(widgets, 'middle', await create(configmaps, 'root')));
  await admin.delete(configmaps, { namespace, name: 'root' });
  await gone(configmaps, 'leaf');
  t.notOk(await exists(widgets, 'middle'));
});

await t.test('a 404 without a Status is no absence', async (t) => {
  misrouted.set('hidden', 0);
  await create(configmaps, 'of-hidden', makeOwnerReference(widgets, { metadata: { name: 'hidden', uid: 'hidden' } }));
  await soon('the collector has retried', () => misrouted.get('hidden')! > 2);
  t.ok(await exists(configmaps, 'of-hidden'));
  misrouted.clear();
  await gone(configmaps, 'of-hidden');
});

await t.test('an unavailable server is waited for', async (t) => {
  const count = 'count/widgets.example.com';
  const quota = { namespace, name: 'quota' };
  const used = async () => (await admin.get(resourcequotas, quota)).status?.used;
  await create(configmaps, 'kept', await create(widgets, 'spared', await create(configmaps, 'orphaning')));
  await admin.create(resourcequotas, { metadata: quota, spec: { hard: { [count]: '5' } } });
  await admin.create(namespaces, { metadata: { name: 'doomed' } });
  await storage.create(widgets, { metadata: { namespace: 'doomed', name: 'content' } });
  await soon('the count', async () => (await used())?.[count] === '1');

  await setAvailable(false);
  await admin.patch(resourcequotas, quota, { spec: { hard: { secrets: '1' } } }, { type: 'merge' });
  await admin.delete(namespaces, { name: 'doomed' });
  await admin.delete(configmaps, { namespace, name: 'orphaning' }, { propagationPolicy: 'Orphan' });
  await create(configmaps, 'unrelated');
  await admin.delete(configmaps, { namespace, name: 'unrelated' }, { propagationPolicy: 'Foreground' });
  await gone(configmaps, 'unrelated');
  await soon('the event', async () =>
    (await admin.list(events)).items.some(({ reason }) => reason === 'FailedOrphanDependents'),
  );
  await soon('the condition', async () => {
    const { status } = await admin.get(namespaces, { name: 'doomed' });
    return findCondition(status?.conditions, 'NamespaceDeletionDiscoveryFailure')?.status === 'True';
  });
  await soon('the other count', async () => (await used())?.['secrets']);
  t.same(await used(), { [count]: '1', secrets: '0' });

  await setAvailable(true);
  await gone(namespaces, 'doomed');
  await gone(configmaps, 'orphaning');
  t.notOk(await exists(widgets, 'content'));
  t.same((await storage.get(widgets, { namespace, name: 'spared' })).metadata!.ownerReferences, []);
  t.ok(await exists(configmaps, 'kept'));
});
