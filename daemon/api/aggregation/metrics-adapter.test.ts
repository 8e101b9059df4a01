import { createServer } from 'node:https';
import t from 'tap';
import { findCondition } from '../../apimachinery/conditions.ts';
import * as resources from '../../apimachinery/types/resources.ts';
import { controllerRows } from '../../controllers/controller-table.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { startInProcessCluster } from '../../node/testing/in-process-cluster.ts';
import { listenDuring } from '../testing/backends.ts';
import { apiService } from '../testing/set-up.ts';

/** HPAs ask an adapter through the aggregator, as their own service account. */
const custom = '/apis/custom.metrics.k8s.io/v1beta1';
const external = '/apis/external.metrics.k8s.io/v1beta1';
const values: Record<string, Record<string, string>> = {
  [`${custom}/namespaces/default/pods/*/requests?labelSelector=app=pods&metricLabelSelector=verb=GET`]: {
    'pods-0': '20',
    'pods-1': '10',
  },
  [`${custom}/namespaces/default/ingresses.networking.k8s.io/main/latency`]: { main: '200m' },
  [`${custom}/namespaces/default/metrics/backlog`]: { default: '25' },
  [`${external}/namespaces/default/queue|ready?labelSelector=name=mail`]: { a: '25', b: '6' },
  [`${external}/namespaces/default/steady`]: { a: '21' },
  [`${external}/namespaces/default/empty`]: {},
};

const rows = controllerRows.filter(({ name }) => name === 'horizontal-pod-autoscaler-controller');
const server = await startInProcessCluster({ controllers: { rows } });
const adapter = createServer(server.servingCertificate('127.0.0.1'), (request, response) => {
  const url = decodeURIComponent(request.url!);
  const found = values[url];
  const items = Object.entries(found ?? {}).map(([name, value]) => ({ describedObject: { name }, value }));
  if (url === custom || url === external) response.end('{"kind":"APIResourceList","resources":[]}');
  else response.writeHead(found === undefined ? 404 : 200).end(JSON.stringify({ items }));
});
const port = await listenDuring(t, adapter);

const admin = server.api.clientFor({ name: 'admin', groups: ['system:masters'] });
t.teardown(server.stop);

const namespace = 'default';
await admin.create(resources.serviceaccounts, { metadata: { namespace, name: 'default' } });

/** Gives a Deployment of two ready pods an HPA. Returns the HPA's first status, and the replicas then. */
async function autoscaled(name: string, metric: object) {
  const labels = { app: name };
  const spec = { containers: [{ name: 'c', image: 'i' }] };
  const template = { metadata: { labels }, spec };
  const deployment = await admin.create(resources.deployments, {
    metadata: { namespace, name },
    spec: { replicas: 2, selector: { matchLabels: labels }, template },
  });
  await admin.update(resources.deployments, { ...deployment, status: { replicas: 2 } }, { subresource: 'status' });
  for (const podName of [`${name}-0`, `${name}-1`]) {
    const pod = await admin.create(resources.pods, { metadata: { namespace, name: podName, labels }, spec });
    const status = { ...pod.status, phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
    await admin.update(resources.pods, { ...pod, status }, { subresource: 'status' });
  }
  const { lister } = server.informers.informer(resources.pods);
  await eventually('the pods are seen', async () => lister.get(`default/${name}-1`)?.status?.phase === 'Running');
  await admin.create(resources.horizontalpodautoscalers, {
    metadata: { namespace, name },
    spec: { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name }, maxReplicas: 10, metrics: [metric] },
  } as never);
  const status = await eventually('the HPA has a status', async () => {
    const { status } = await admin.get(resources.horizontalpodautoscalers, { namespace, name });
    return status?.conditions !== undefined && status;
  });
  return {
    replicas: (await admin.get(resources.deployments, { namespace, name })).spec.replicas,
    metric: status.currentMetrics?.[0],
    active: findCondition(status.conditions, 'ScalingActive'),
  };
}

const perPod = { type: 'AverageValue', averageValue: '10' };
const ofExternal = (metric: object) => ({ type: 'External', external: { metric, target: perPod } });

await t.test('without an adapter the HPA says what is missing', async (t) => {
  t.match(await autoscaled('alone', ofExternal({ name: 'steady' })), {
    replicas: 2,
    active: { reason: 'FailedGetExternalMetric', message: 'no APIService serves external.metrics.k8s.io' },
  });
});

await t.test('with one, each type of metric scales', async (t) => {
  const spec = { type: 'ExternalName', externalName: 'localhost' };
  await admin.create(resources.services, { metadata: { namespace, name: 'adapter' }, spec });
  const service = { namespace, name: 'adapter', port };
  for (const group of ['custom.metrics.k8s.io', 'external.metrics.k8s.io']) {
    const name = `v1beta1.${group}`;
    await admin.create(resources.apiservices, apiService(group, 'v1beta1', service));
    await eventually(`${name} is available`, async () => {
      const { status } = await admin.get(resources.apiservices, { name });
      return findCondition(status?.conditions, 'Available')?.status === 'True';
    });
  }
  // The aggregator routes to a server once it has looked at them all.
  const untilRouted = (group: string, resource: string, name?: string) =>
    eventually(`${group} is routed`, () =>
      admin.get({ ...resources.pods, group, version: 'v1beta1', resource }, { namespace, name }),
    );
  await untilRouted('custom.metrics.k8s.io', 'metrics', 'backlog');
  await untilRouted('external.metrics.k8s.io', 'steady');

  const requests = { name: 'requests', selector: { matchLabels: { verb: 'GET' } } };
  t.match(await autoscaled('pods', { type: 'Pods', pods: { metric: requests, target: perPod } }), {
    replicas: 3,
    metric: { pods: { metric: requests, current: { averageValue: '15' } } },
  });
  const ingress = { apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', name: 'main' };
  const latency = { describedObject: ingress, metric: { name: 'latency' }, target: { type: 'Value', value: '100m' } };
  t.match(await autoscaled('object', { type: 'Object', object: latency }), {
    replicas: 4,
    metric: { object: { current: { value: '200m' } } },
  });
  const other = { apiVersion: 'v1', kind: 'Namespace', name: 'other' };
  const backlog = { describedObject: other, metric: { name: 'backlog' }, target: perPod };
  t.match(await autoscaled('namespace', { type: 'Object', object: backlog }), { replicas: 3 }, 'its own namespace');
  t.match(await autoscaled('queue', ofExternal({ name: 'queue|ready', selector: { matchLabels: { name: 'mail' } } })), {
    replicas: 4,
    metric: { external: { current: { averageValue: '15500m' } } },
  });
  t.match(await autoscaled('steady', ofExternal({ name: 'steady' })), { replicas: 2, active: { status: 'True' } });
  t.match(await autoscaled('empty', ofExternal({ name: 'empty' })), {
    replicas: 2,
    active: { status: 'False', message: 'no metrics returned from external metrics API' },
  });
  t.match(await autoscaled('unknown', ofExternal({ name: 'unknown' })), { active: { message: 'answered 404' } });
});
