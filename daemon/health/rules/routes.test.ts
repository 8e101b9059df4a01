import t from 'tap';
import { judgeObjects } from '../judge.ts';
import { listOf } from '../testing/objects.ts';
import { routeRules } from './routes.ts';

const metadata = { namespace: 'a', name: 'web', creationTimestamp: '2027-01-01T00:00:00Z' };
const later = Date.parse('2027-01-01T01:00:00Z');
const service = { kind: 'Service', metadata, spec: { ports: [{ name: 'http', port: 80 }] } };
const slice = {
  kind: 'EndpointSlice',
  metadata: { namespace: 'a', labels: { 'kubernetes.io/service-name': 'web' } },
  ports: [{ name: 'http' }],
  endpoints: [{ addresses: ['10.0.0.1'] }],
};
const ingress = (port) => ({ kind: 'Ingress', metadata, spec: { defaultBackend: { service: { name: 'web', port } } } });
const route = (backend, filters = []) => ({
  kind: 'HTTPRoute',
  metadata,
  spec: { rules: [{ filters, backendRefs: [backend] }] },
});
const annotated = (name, value) => ({
  ...ingress({ number: 80 }),
  metadata: { ...metadata, annotations: { [`nginx.ingress.kubernetes.io/${name}`]: value } },
});

const causesOf = async (objects, now) =>
  (await judgeObjects(listOf(objects), now, undefined, routeRules)).problems.map(({ cause }) => cause);

for (const [name, object, services, slices, problem, now = later] of [
  ['a served Ingress', ingress({ number: 80 }), [service], [slice]],
  ['a port by its name', ingress({ name: 'http' }), [service], [slice]],
  ['no Service', ingress({ number: 80 }), [], [], 'does not exist'],
  ['another port', ingress({ number: 81 }), [service], [slice], 'has no port 81'],
  ['no pods', ingress({ number: 80 }), [service], [{ ...slice, endpoints: null }], 'has no endpoints for port 80'],
  [
    'an unknown targetPort',
    ingress({ number: 80 }),
    [service],
    [{ ...slice, ports: null }],
    'has no endpoints for port 80',
  ],
  ['an ExternalName', ingress({ number: 80 }), [{ ...service, spec: { type: 'ExternalName' } }], []],
  ['a new Ingress', ingress({ number: 80 }), [], [], undefined, Date.parse(metadata.creationTimestamp)],
  [
    'a route to another namespace',
    route({ name: 'web', namespace: 'b', port: 80 }),
    [service],
    [slice],
    'does not exist',
  ],
  ['an Ingress that only redirects', annotated('permanent-redirect', 'https://example.com'), [], []],
  ['one whose snippet answers', annotated('server-snippet', 'return 301 https://example.com;'), [], []],
  ['one with another snippet', annotated('server-snippet', 'deny all;'), [], [], 'does not exist'],
  ['a route that only redirects', route({ name: 'web', port: 80 }, [{ type: 'RequestRedirect' }]), [], []],
  ['a backend without weight', route({ name: 'web', port: 80, weight: 0 }), [], []],
])
  t.test(name, async (t) => {
    const messages = await causesOf([object, ...services, ...slices], now);
    t.strictSame(messages, problem ? [`requests fail: its Service web ${problem}`] : []);
  });

t.test('a Service without endpoints is a fault only if nothing is there to give it pods', async (t) => {
  const template = { metadata: { labels: { app: 'web' } } };
  const workload = (kind, spec = {}, more = {}) => ({
    kind,
    metadata: { ...metadata, ...more },
    spec: { template, ...spec },
  });
  const parked = (kind, more = {}) => workload(kind, { replicas: 0 }, more);
  const ownedBy = (kind) => ({ ownerReferences: [{ kind, controller: true }] });
  const cronJob = workload('CronJob', { template: undefined, jobTemplate: { spec: { template } } });
  const isFault = async (workloads, selector = { app: 'web' }, more = {}, slices = []) => {
    const backend = { ...service, metadata: { ...metadata, ...more }, spec: { ...service.spec, selector } };
    const routes = [ingress({ number: 80 }), route({ name: 'web', port: 80 })];
    return (await causesOf([...routes, backend, ...slices, ...workloads], later)).length > 0;
  };

  for (const kind of ['Deployment', 'StatefulSet', 'ReplicaSet', 'ReplicationController'])
    t.notOk(await isFault([parked(kind)]), `a ${kind} at zero`);
  t.notOk(await isFault([workload('DaemonSet')]), 'a DaemonSet that selects no node');
  t.notOk(await isFault([workload('Job', { suspend: true })]), 'a suspended Job');
  t.notOk(await isFault([cronJob]), 'a CronJob between its runs');
  t.notOk(await isFault([workload('Deployment', { replicas: 1 })]), 'a Deployment between two pods');
  t.notOk(await isFault([parked('ReplicaSet', ownedBy('Rollout'))]), "another controller's ReplicaSet");
  t.notOk(
    await isFault([parked('StatefulSet')], { 'statefulset.kubernetes.io/pod-name': 'web-0' }),
    'one pod by its name',
  );
  t.notOk(
    await isFault([parked('StatefulSet')], { app: 'web', role: 'primary' }),
    'a label that only running pods get',
  );
  t.notOk(await isFault([], undefined, ownedBy('Cluster')), "an operator's Service");

  t.ok(await isFault([parked('Deployment')], { app: 'wbe' }), 'a typo');
  t.ok(await isFault([workload('Deployment')], { app: 'web', role: 'primary' }), 'a label that the running pods lack');
  t.ok(await isFault([parked('Deployment', { namespace: 'b' })]), 'a workload of another namespace');
  t.ok(await isFault([parked('ReplicaSet', ownedBy('Deployment'))]), 'an old revision');
  t.ok(await isFault([workload('Deployment')], undefined, {}, [{ ...slice, ports: null }]), 'pods without the port');
});
