import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import {
  configmaps,
  pods,
  replicasets,
  resourceclaims,
  resourcequotas,
  secrets,
  services,
} from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';

const key = { namespace: 'default', name: 'q' };

const container = (cpu: string, memory: string, extra: Partial<Container> = {}): Container => ({
  name: `c${cpu}`,
  resources: { requests: { cpu, memory }, limits: { cpu: '2' } },
  ...extra,
});

const smallPod = (name: string, spec: Partial<Pod['spec']> = {}): Pod =>
  pod(name, { containers: [container('100m', '64Mi')], ...spec });

async function started(hard: Record<string, string>, seed: (cluster: TestCluster) => void, spec: object = {}) {
  const cluster = new TestCluster({ controllers: ['resourcequota-controller'] });
  cluster.client.seed(resourcequotas, { metadata: key, spec: { hard, ...spec } });
  seed(cluster);
  await cluster.start();
  await cluster.advance(1);
  return cluster;
}

const usedIn = async (cluster: TestCluster) => (await cluster.get(resourcequotas, 'default/q')).status?.used;

t.test('sums requests and limits, counts objects, and gives back what is gone', async (t) => {
  const hard = {
    'requests.cpu': '1',
    memory: '1Gi',
    'limits.cpu': '10',
    pods: '10',
    'count/configmaps': '5',
    'services.nodeports': '2',
  };
  await using cluster = await started(hard, ({ client }) => {
    client.seed(pods, smallPod('a'), smallPod('b', { initContainers: [container('300m', '32Mi')] }));
    client.seed(pods, { ...smallPod('done'), status: { phase: 'Succeeded' } });
    client.seed(pods, { ...smallPod('elsewhere'), metadata: { name: 'elsewhere', namespace: 'other' } });
    client.seed(configmaps, { metadata: { name: 'm', namespace: 'default' } });
    client.seed(services, {
      metadata: { name: 's', namespace: 'default' },
      spec: { type: 'NodePort', ports: [{ port: 1 }, { port: 2 }] },
    });
  });
  t.same((await cluster.get(resourcequotas, 'default/q')).status?.hard, hard);
  t.same(await usedIn(cluster), {
    'requests.cpu': '400m',
    memory: '128Mi',
    'limits.cpu': '4',
    pods: '2',
    'count/configmaps': '1',
    'services.nodeports': '2',
  });
  await cluster.client.delete(pods, { namespace: 'default', name: 'b' }, { gracePeriodSeconds: 0 });
  await cluster.advance(1);
  t.match(await usedIn(cluster), { 'requests.cpu': '100m', pods: '1' });
});

t.test('gives back what is gone of kinds that only count', async (t) => {
  const hard = { secrets: '5', 'count/replicasets.apps': '5' };
  await using cluster = await started(hard, ({ client }) => {
    client.seed(secrets, { metadata: { name: 's', namespace: 'default' } });
    client.seed(replicasets, {
      metadata: { name: 'r', namespace: 'default' },
      spec: { selector: { matchLabels: { a: 'b' } } },
    });
  });
  t.same(await usedIn(cluster), { secrets: '1', 'count/replicasets.apps': '1' });
  await cluster.client.delete(secrets, { namespace: 'default', name: 's' });
  await cluster.advance(1);
  t.same(await usedIn(cluster), { secrets: '0', 'count/replicasets.apps': '1' });
  await cluster.client.delete(replicasets, { namespace: 'default', name: 'r' });
  await cluster.advance(1);
  t.same(await usedIn(cluster), { secrets: '0', 'count/replicasets.apps': '0' });
});

t.test('a sidecar runs beside the init containers that follow it and beside the others', async (t) => {
  await using cluster = await started({ 'requests.cpu': '9' }, ({ client }) => {
    const initContainers = [container('200m', '1Mi', { restartPolicy: 'Always' }), container('1', '1Mi')];
    client.seed(pods, smallPod('a', { initContainers, overhead: { cpu: '50m' } }));
  });
  t.same(await usedIn(cluster), { 'requests.cpu': '1250m' });
});

t.test('scopes narrow it down', async (t) => {
  const seed = ({ client }: TestCluster): void => {
    client.seed(
      pods,
      smallPod('plain'),
      smallPod('best-effort', { containers: [{ name: 'c' }] }),
      smallPod('short', { activeDeadlineSeconds: 5 }),
    );
    client.seed(pods, smallPod('important', { priorityClassName: 'high' }));
  };
  for (const [spec, count] of [
    [{ scopes: ['BestEffort'] }, '1'],
    [{ scopes: ['NotBestEffort', 'NotTerminating'] }, '2'],
    [{ scopeSelector: { matchExpressions: [{ scopeName: 'PriorityClass', operator: 'In', values: ['high'] }] } }, '1'],
  ] as const) {
    await using cluster = await started({ pods: '9' }, seed, spec);
    t.same(await usedIn(cluster), { pods: count }, JSON.stringify(spec));
  }
});

t.test('counts devices by class, of alternatives the greatest', async (t) => {
  const name = 'gpu.deviceclass.resource.k8s.io/devices';
  await using cluster = await started({ [name]: '50' }, ({ client }) => {
    const requests = [
      { name: 'two', exactly: { deviceClassName: 'gpu', allocationMode: 'ExactCount', count: 2 } },
      {
        name: 'either',
        firstAvailable: [
          { name: 'a', deviceClassName: 'gpu', allocationMode: 'ExactCount', count: 1 },
          { name: 'b', deviceClassName: 'gpu', allocationMode: 'ExactCount', count: 4 },
        ],
      },
    ];
    client.seed(resourceclaims, { metadata: { name: 'c', namespace: 'default' }, spec: { devices: { requests } } });
  });
  t.same(await usedIn(cluster), { [name]: '6' });
});

t.test('a pod that asks as a whole is counted as a whole', async (t) => {
  await using cluster = await started({ 'requests.cpu': '9', 'limits.cpu': '9' }, ({ client }) => {
    client.seed(pods, smallPod('a', { resources: { requests: { cpu: '700m' } } }));
  });
  t.same(await usedIn(cluster), { 'requests.cpu': '700m', 'limits.cpu': '2' });
});

t.test('a pod that the cache lacks is not given back', async (t) => {
  await using cluster = await started({ pods: '9' }, ({ client }) => {
    const watch = client.watch.bind(client);
    client.watch = (resource, options) =>
      watch(resource, resource === pods ? { ...options, namespace: 'none' } : options);
  });
  cluster.client.seed(pods, smallPod('unseen'));
  await cluster.patch(resourcequotas, key, { spec: { hard: { pods: '1' } } });
  await cluster.settle();
  t.same(await usedIn(cluster), { pods: '1' });
});

t.test('a count is checked for what was stored late, and the check takes no charge away', async (t) => {
  await using cluster = await started({ pods: '9' }, () => {});
  await cluster.patch(resourcequotas, key, { spec: { hard: { secrets: '9' } } });
  await cluster.settle();
  cluster.client.seed(pods, smallPod('late'));
  await cluster.patchStatus(resourcequotas, key, { used: { secrets: '1' } });
  await cluster.advance(3);
  t.same(await usedIn(cluster), { pods: '1', secrets: '1' });
});
