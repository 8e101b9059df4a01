import t from 'tap';
import { buildRows } from './topology.ts';

const object = (kind, name, { owner, labels, namespace = 'a', ...rest } = {}) => ({
  kind,
  metadata: {
    name,
    namespace,
    labels,
    uid: `${kind} ${name}`,
    ownerReferences: owner && [
      { kind: owner.kind, name: owner.metadata.name, uid: owner.metadata.uid, controller: true },
    ],
  },
  spec: { containers: [] },
  ...rest,
});
const rowsOf = (objects, previous = new Map(), unhealthy = []) =>
  buildRows(objects, new Map(unhealthy.map((id) => [id, 'failing'])), previous);

const web = object('Deployment', 'web', { spec: { template: { metadata: { labels: { app: 'web' } } } } });
const set = object('ReplicaSet', 'web-1', { owner: web });
const pod = object('Pod', 'web-1-x', { owner: set, labels: { app: 'web', role: 'primary' } });
const service = (selector) => object('Service', 's', { spec: { selector } });

t.test('a pod belongs to its workload', async (t) => {
  const rows = rowsOf([web, set, pod]);
  t.same([...rows.keys()], ['Deployment/a/web', 'Pod/a/web-1-x']);
  t.equal(rows.get('Pod/a/web-1-x').owner, 'Deployment/a/web');
  t.equal(rowsOf([set, pod]).get('Pod/a/web-1-x').owner, 'ReplicaSet/a/web-1');
  const successor = { ...set, metadata: { ...set.metadata, uid: 'another' } };
  t.equal(rowsOf([web, successor, pod]).get('Pod/a/web-1-x').owner, undefined);
});

t.test('a Service leads to what it selects in its namespace', async (t) => {
  const targets = (selector, objects) => rowsOf([service(selector), ...objects]).get('Service/a/s').targets;
  const bare = (namespace) => object('Pod', 'bare', { namespace, labels: { app: 'web' } });
  t.same(targets({ app: 'web' }, [web, set, pod, bare('a'), bare('b')]), ['Deployment/a/web', 'Pod/a/bare']);
  t.same(targets({ app: 'web' }, [web]), ['Deployment/a/web'], 'without pods');
  t.same(targets({ role: 'primary' }, [web, set, pod]), ['Deployment/a/web'], 'by a label of one pod');
  t.same(targets({ app: 'web', role: 'standby' }, [web, set, pod]), []);
  t.same(targets(undefined, [web, set, pod]), []);
});

t.test('routes lead to Services, whatever a route without a schema holds', async (t) => {
  const backendRefs = [{ name: 's' }, { name: 's', namespace: 'b' }, { name: 'x', kind: 'Bucket' }, null];
  const row = (spec) => rowsOf([object('HTTPRoute', 'r', { spec })]).get('HTTPRoute/a/r');
  t.match(row({ hostnames: ['example.com'], rules: [{ backendRefs }] }), { detail: 'example.com' });
  t.same(row({ rules: [{ backendRefs }] }).targets, ['Service/a/s', 'Service/b/s']);
  t.same(row({ hostnames: 3, rules: 'none' }).targets, []);
});

t.test('only rows that show something new are new', async (t) => {
  const selecting = service({ app: 'web' });
  const before = rowsOf([web, set, pod, selecting]);
  const changed = (after) => [...after.values()].filter((row) => row !== before.get(row.id)).map(({ id }) => id);
  t.same(changed(rowsOf(structuredClone([web, set, pod, selecting]), before)), []);
  t.same(changed(rowsOf([web, set, { ...pod, status: { phase: 'Failed' } }, selecting], before)), ['Pod/a/web-1-x']);
  t.same(changed(rowsOf([web, set, pod, selecting], before, ['Service/a/s'])), ['Service/a/s']);
});

t.test('a Service shows its node ports', async (t) => {
  const spec = {
    type: 'NodePort',
    ports: [
      { port: 80, nodePort: 30080 },
      { port: 53, nodePort: 30053, protocol: 'UDP' },
    ],
  };
  t.equal(rowsOf([object('Service', 's', { spec })]).get('Service/a/s').detail, 'NodePort 80:30080, 53:30053/UDP');
});
