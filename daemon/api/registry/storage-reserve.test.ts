import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { serveApi } from '../testing/serve-api.ts';

t.setTimeout(120_000);

const ownedBy = (kind: string, name: string) => [{ apiVersion: 'apps/v1', kind, name, uid: name, controller: true }];
const padding = (bytes: number) => ({ padding: 'x'.repeat(bytes) });
const core = (resource: string, namespace = 'default') => `/api/v1/namespaces/${namespace}/${resource}`;
let names = 0;

async function serve(t, store = new MemoryStore()) {
  const settings = { maxStoredBytes: '8Mi', disableAdmissionPlugins: ['ServiceAccount'] };
  const { http } = await serveApi(t, { store, logLevel: 'silent', settings });
  const create = async (path: string, object: object, metadata: object) => {
    const { code, text } = await http.post(path, { ...object, metadata: { name: `n-${names++}`, ...metadata } });
    if (code !== 201 && !text.includes('StorageLimitReached')) throw new Error(text);
    return code === 201;
  };
  const createPod = (kind: string, owner: string, bytes = 0) =>
    create(core('pods'), pod(''), {
      labels: { owner },
      ownerReferences: ownedBy(kind, owner),
      annotations: padding(bytes),
    });
  /** Of a kind that is never packed. */
  const fill = async () => {
    for (const bytes of [200_000, 10_000, 0])
      while (await create(core('serviceaccounts'), {}, { annotations: padding(bytes) }));
  };
  return { http, create, createPod, fill };
}

type Server = Awaited<ReturnType<typeof serve>>;

/** Each makes one write of so many bytes in the workload's own namespace, and returns whether it was taken. */
const neighbours: Record<string, (server: Server, bytes: number) => Promise<boolean>> = {
  'pods of another controller': ({ createPod }, bytes) => createPod('ReplicaSet', 'huge', bytes),
  'pods of ever new Jobs': ({ createPod }, bytes) => createPod('Job', `run-${names}`, bytes),
  'Jobs of a CronJob': ({ create }, bytes) =>
    create(
      '/apis/batch/v1/namespaces/default/jobs',
      { spec: { template: { spec: { ...pod('').spec, restartPolicy: 'Never' } } } },
      { ownerReferences: ownedBy('CronJob', 'often'), annotations: padding(bytes) },
    ),
  Leases: ({ create }, bytes) =>
    create('/apis/coordination.k8s.io/v1/namespaces/default/leases', {}, { annotations: padding(bytes) }),
  'Events of refusals': ({ create }, bytes) =>
    create(
      core('events'),
      { reason: 'FailedCreate', involvedObject: { namespace: 'default' } },
      { annotations: padding(Math.min(bytes, 2500)) },
    ),
  'Secrets of kube-system': ({ create }, bytes) =>
    create(core('secrets', 'kube-system'), {}, { annotations: padding(Math.min(bytes, 15_000)) }),
};

for (const [name, write] of Object.entries(neighbours)) {
  await t.test(`${name} leave room for a workload and the nodes`, async (t) => {
    const server = await serve(t);
    const { http, create, createPod, fill } = server;
    await fill();
    let writes = 0;
    // Events make room for each other, so they are never refused.
    for (const bytes of [100_000, 2500, 0]) while (writes < 400 && (await write(server, bytes))) writes++;
    t.ok(writes > 0);
    for (let count = 0; count < 20; count++) t.ok(await createPod('ReplicaSet', 'web'));
    const [first] = (await http.get(`${core('pods')}?labelSelector=owner=web`)).body.items;
    const path = `${core('pods')}/${first.metadata.name}`;
    t.equal((await http.post(`${path}/binding`, { metadata: first.metadata, target: { name: 'n' } })).code, 201);
    t.equal((await http.merge(`${path}/status`, { status: { message: 'x'.repeat(2000) } })).code, 200);
    const slices = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices';
    t.ok(await create(slices, { addressType: 'IPv4' }, { ownerReferences: ownedBy('Service', 'web') }));
    t.ok(await create('/api/v1/nodes', {}, {}));
    t.ok(await create('/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases', {}, {}));
    t.notOk(await create(core('pods'), pod(''), {}), 'a pod without a controller is new');
  });
}

await t.test('growth by small updates ends before the reserve does', async (t) => {
  const { http, create, createPod, fill } = await serve(t);
  for (let count = 0; count < 30; count++)
    await create(core('podtemplates'), { template: { spec: pod('').spec } }, { name: `t-${count}` });
  await fill();
  let updates = 0;
  const grow = async () => {
    const patch = { metadata: { annotations: { [`a${updates}`]: 'x'.repeat(3900) } } };
    return (await http.merge(`${core('podtemplates')}/t-${updates % 30}`, patch)).code;
  };
  while ((await grow()) === 200) updates++;
  t.equal(await grow(), 403);
  t.ok(updates > 600 && updates < 750, `a third of 8Mi holds ${updates}`);
  t.ok(await createPod('ReplicaSet', 'web', 100_000));
});

await t.test('a large workload gets back the room of its pods, whichever server removed them', async (t) => {
  const store = new MemoryStore();
  const [{ http, createPod, fill }, other] = [await serve(t, store), await serve(t, store)];
  for (let count = 0; count < 40; count++) await createPod('ReplicaSet', 'web', 100_000);
  await fill();
  t.equal((await other.http.delete(core('pods'))).code, 200);
  t.same((await http.get(core('pods'))).body.items, []);
  await fill();
  const countOf = async (owner: string) =>
    (await Promise.all(Array.from({ length: 80 }, () => createPod('ReplicaSet', owner, 100_000)))).filter(Boolean)
      .length;
  const [ofNeighbour, ofWeb] = [await countOf('huge'), await countOf('web')];
  t.ok(ofNeighbour <= 14, `writes in flight count: ${ofNeighbour} fit`);
  t.ok(ofWeb >= 40 && ofWeb <= 54, `${ofWeb} fit`);
});
