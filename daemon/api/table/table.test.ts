import t from 'tap';
import { decodeObject } from '../../apimachinery/codec/decode.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { ContainerStatus, Pod, PodStatus } from '../../apimachinery/types/core-v1.ts';
import { resourceRows } from '../resources/table.ts';
import { rowOf } from '../validation/testing/rules.ts';
import { bookmarkTable, toTable } from './table.ts';

const now = new Date('2026-01-02T00:00:00Z');
const created = '2026-01-01T00:00:00Z';

function shown(resource: string, object: object): Record<string, unknown> {
  const whole = {
    ...object,
    metadata: { name: 'x', creationTimestamp: created, ...(object as KubernetesObject).metadata },
  };
  const table = toTable(rowOf(resource), [whole], { now });
  return Object.fromEntries(table.columnDefinitions!.map(({ name }, index) => [name, table.rows![0]!.cells[index]]));
}

const container = (state: ContainerStatus['state'], more: Partial<ContainerStatus> = {}): ContainerStatus => ({
  name: 'c',
  image: 'i',
  imageID: '',
  ready: false,
  restartCount: 0,
  state,
  ...more,
});
const podRow = (status: PodStatus, spec: Partial<Pod['spec']> = {}, metadata: Pod['metadata'] = {}) =>
  shown('pods', { metadata, spec: { containers: [{ name: 'c' }], ...spec }, status });

t.test('pods', async (t) => {
  t.match(podRow({ phase: 'Pending' }), {
    Name: 'x',
    Ready: '0/1',
    Status: 'Pending',
    Restarts: '0',
    Age: '24h',
    IP: '<none>',
  });
  const running = container({ running: { startedAt: created } }, { ready: true });
  t.match(podRow({ phase: 'Running', containerStatuses: [running], podIP: '10.0.0.1' }, { nodeName: 'n' }), {
    Ready: '1/1',
    Status: 'Running',
    IP: '10.0.0.1',
    Node: 'n',
    'Nominated Node': '<none>',
    'Readiness Gates': '<none>',
  });
  const crashed = container(
    { waiting: { reason: 'CrashLoopBackOff' } },
    { restartCount: 3, lastState: { terminated: { exitCode: 1, finishedAt: '2026-01-01T23:55:00Z' } } },
  );
  t.match(podRow({ phase: 'Running', containerStatuses: [crashed] }), {
    Status: 'CrashLoopBackOff',
    Restarts: '3 (5m ago)',
  });
  const completed = container({ terminated: { exitCode: 0, reason: 'Completed' } });
  t.match(podRow({ phase: 'Succeeded', containerStatuses: [completed] }), { Status: 'Completed', Ready: '0/1' });
  const killed = container({ terminated: { exitCode: 137 } });
  t.match(podRow({ phase: 'Failed', containerStatuses: [killed] }), { Status: 'ExitCode:137' });

  const initializing = (...initContainerStatuses: ContainerStatus[]) =>
    podRow({ phase: 'Pending', initContainerStatuses }, { initContainers: [{ name: 'a' }, { name: 'b' }] });
  t.match(initializing(container({ running: {} }, { name: 'a' })), { Status: 'Init:0/2' });
  const done = container({ terminated: { exitCode: 0 } }, { name: 'a' });
  const failed = container({ terminated: { exitCode: 1, reason: 'Error' } }, { name: 'b' });
  t.match(initializing(done, failed), { Status: 'Init:Error' });

  const sidecar = container({ running: {} }, { name: 'a', started: true, ready: true });
  const withSidecar = podRow(
    { phase: 'Running', initContainerStatuses: [sidecar], containerStatuses: [running] },
    { initContainers: [{ name: 'a', restartPolicy: 'Always' }] },
  );
  t.match(withSidecar, { Ready: '2/2', Status: 'Running' });
  t.match(podRow({ phase: 'Running', containerStatuses: [running] }, {}, { deletionTimestamp: created }), {
    Status: 'Terminating',
  });
  t.match(podRow({ phase: 'Failed', reason: 'Evicted' }), { Status: 'Evicted' });
});

t.test('services, nodes, jobs, deployments, events', async (t) => {
  const ports = [
    { port: 80, nodePort: 30080, protocol: 'TCP' },
    { port: 53, protocol: 'UDP' },
  ];
  t.match(
    shown('services', { spec: { type: 'NodePort', clusterIP: '10.96.0.5', ports, selector: { b: '2', a: '1' } } }),
    {
      Type: 'NodePort',
      'Cluster-IP': '10.96.0.5',
      'External-IP': '<none>',
      'Port(s)': '80:30080/TCP,53/UDP',
      Selector: 'a=1,b=2',
    },
  );
  t.match(shown('services', { spec: { type: 'LoadBalancer' } }), { 'External-IP': '<pending>', 'Port(s)': '<none>' });
  t.match(
    shown('nodes', {
      metadata: { labels: { 'node-role.kubernetes.io/control-plane': '' } },
      spec: { unschedulable: true },
      status: { conditions: [{ type: 'Ready', status: 'True' }], nodeInfo: { kubeletVersion: 'v1.36.0' } },
    }),
    { Status: 'Ready,SchedulingDisabled', Roles: 'control-plane', Version: 'v1.36.0', 'Internal-IP': '<none>' },
  );
  t.match(
    shown('jobs', {
      spec: { completions: 3, template: { spec: { containers: [] } } },
      status: { succeeded: 1, startTime: created },
    }),
    { Status: 'Running', Completions: '1/3', Duration: '24h' },
  );
  t.match(
    shown('deployments', {
      spec: {
        replicas: 3,
        selector: { matchLabels: { a: 'b' } },
        template: { spec: { containers: [{ name: 'c', image: 'i' }] } },
      },
      status: { readyReplicas: 2, updatedReplicas: 3, availableReplicas: 2 },
    }),
    { Ready: '2/3', 'Up-to-date': 3, Available: 2, Containers: 'c', Images: 'i', Selector: 'a=b' },
  );
  t.match(
    shown('events', {
      involvedObject: { kind: 'Pod', name: 'p' },
      source: { component: 'kubelet', host: 'n' },
      type: 'Normal',
      reason: 'Pulled',
      message: 'ok\n',
      lastTimestamp: '2026-01-01T23:59:50Z',
      firstTimestamp: created,
      count: 2,
    }),
    { 'Last Seen': '10s', Object: 'pod/p', Source: 'kubelet, n', Message: 'ok', 'First Seen': '24h', Count: 2 },
  );
  const untimedSeries = { involvedObject: {}, lastTimestamp: created, series: { count: 2 } };
  t.equal(shown('events', untimedSeries)['Last Seen'], '<unknown>');
});

t.test('what ended badly speaks for the pod', async (t) => {
  const good = container({ terminated: { exitCode: 0, reason: 'Completed' } });
  const bad = container({ terminated: { exitCode: 2, reason: 'Error' } });
  const running = container({ running: {} }, { ready: true });
  t.match(podRow({ phase: 'Running', containerStatuses: [good, bad] }), { Status: 'Error' });
  t.match(podRow({ phase: 'Running', containerStatuses: [good, running] }), { Status: 'NotReady' });
});

t.test('what depends on the other objects of a list', async (t) => {
  const marked = (name: string, creationTimestamp: string) => ({
    metadata: {
      name,
      creationTimestamp,
      annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' },
    },
    provisioner: 'p',
  });
  const classes = [marked('old', created), marked('new', '2026-01-01T12:00:00Z'), { metadata: { name: 'other' } }];
  const names = (isList: boolean) =>
    toTable(rowOf('storageclasses'), classes, { now, isList }).rows!.map(({ cells }) => cells[0]);
  t.same(names(true), ['old', 'new (default)', 'other']);
  t.same(names(false), ['old', 'new', 'other'], 'an object asked for by name stands alone');
  const flow = (name: string, matchingPrecedence: number) => ({
    metadata: { name },
    spec: { matchingPrecedence, priorityLevelConfiguration: { name: 'x' } },
  });
  const flows = [flow('c', 500), flow('b', 1), flow('a', 500)];
  const table = toTable(rowOf('flowschemas'), flows, { now });
  t.same(
    table.rows!.map(({ cells }) => cells[0]),
    ['b', 'a', 'c'],
  );
});

t.test('every kind shows a bare object without failing', async (t) => {
  for (const row of resourceRows) {
    const { object } = decodeObject<KubernetesObject>(row.handle.definition, { metadata: { name: 'x' } });
    row.defaults?.(object);
    t.equal(toTable(row, [object], { now }).rows?.length, 1, row.handle.kind);
  }
});

t.test('what goes with a row', async (t) => {
  const object = { metadata: { name: 'x' }, data: { a: 'b' } };
  const row = rowOf('configmaps');
  t.same(toTable(row, [object], { now }).rows![0]!.object, {
    kind: 'PartialObjectMetadata',
    apiVersion: 'meta.k8s.io/v1',
    metadata: { name: 'x' },
  });
  t.equal(toTable(row, [object], { now, includeObject: 'Object' }).rows![0]!.object, object);
  t.equal(toTable(row, [object], { now, includeObject: 'None' }).rows![0]!.object, null);
  t.equal(toTable(row, [], { now, withColumns: false }).columnDefinitions, null);
  const [name, data] = toTable(row, [object], { now }).columnDefinitions!;
  t.match(name, { name: 'Name', type: 'string', format: 'name', description: /^Name must be unique/, priority: 0 });
  t.equal(data!.description, '');
});

t.test('a bookmark is read as an object in which nothing is set', async (t) => {
  const metadata = { resourceVersion: '7' };
  const bookmark = (resource: string, group?: string, includeObject: 'None' | 'Metadata' | 'Object' = 'Metadata') =>
    bookmarkTable(rowOf(resource, group), { kind: 'K', metadata }, { includeObject, withColumns: true });
  const cells = (resource: string, group?: string) => bookmark(resource, group).rows![0]!.cells;
  t.same(cells('pods'), ['', '0/0', '', '0', '<unknown>', '<none>', '<none>', '<none>', '<none>']);
  t.same(cells('deployments'), ['', '0/0', 0, 0, '<unknown>', '', '', '']);
  t.same(cells('roles'), ['', '0001-01-01T00:00:00Z']);
  t.same(cells('ipaddresses'), ['', '<none>']);
  for (const row of resourceRows) {
    const shown = cells(row.handle.resource, row.handle.group);
    t.notOk(shown.includes(null), row.handle.kind);
  }
  t.equal(bookmark('pods').metadata?.resourceVersion, '7');
  t.match(bookmark('pods').rows![0]!.object, { kind: 'PartialObjectMetadata', metadata });
  t.same(bookmark('pods', '', 'Object').rows![0]!.object, { kind: 'K', metadata });
  t.equal(bookmark('pods', '', 'None').rows![0]!.object, null);
});

t.test('cells that say less than one would think', async (t) => {
  const rules = (...hosts: string[]) => ({ spec: { rules: hosts.map((host) => ({ host })) } });
  const hosts = (...names: string[]) => shown('ingresses', rules(...names))['Hosts'];
  t.equal(hosts('a', 'b', 'c'), 'a,b,c');
  t.equal(hosts('a', '', 'b', 'c', 'd'), 'a,b,c + 2 more...', 'rules are counted, not hosts');
  t.equal(hosts('', ''), '*');
  t.match(shown('endpoints', {}), { Endpoints: '<none>' });
  t.match(shown('endpoints', { subsets: [{ notReadyAddresses: [{ ip: '1.2.3.4' }], ports: [{ port: 1 }] }] }), {
    Endpoints: '',
  });
  const annotations = { 'ingressclass.kubernetes.io/is-default-class': 'true' };
  t.match(shown('ingressclasses', { metadata: { annotations }, spec: {} }), {
    Name: 'x (default)',
  });
});

t.test('the types of columns are what they are called, not what stands in them', async (t) => {
  const types = (resource: string) =>
    Object.fromEntries(toTable(rowOf(resource), [], { now }).columnDefinitions!.map(({ name, type }) => [name, type]));
  t.match(types('deployments'), { 'Up-to-date': 'string', Available: 'string' });
  t.match(types('replicasets'), { Desired: 'integer', Current: 'integer' });
  t.match(types('cronjobs'), { Suspend: 'boolean', Active: 'integer' });
  t.match(types('secrets'), { Data: 'string' });
});
