import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { apiservices, services } from '../../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import type { ScenarioCluster } from './cluster.ts';

const listKinds: Record<string, string> = {
  'metrics.k8s.io': 'PodMetricsList',
  'custom.metrics.k8s.io': 'MetricValueList',
  'external.metrics.k8s.io': 'ExternalMetricValueList',
};

/** Serves the three metrics APIs through the aggregator. `itemsFor` gets the last segment of the path, and the label selector. */
export async function serveMetrics(
  cluster: ScenarioCluster,
  itemsFor: (metric: string, selector: string) => object[],
): Promise<void> {
  const adapter = createServer(cluster.server.servingCertificate('127.0.0.1'), (request, response) => {
    const { pathname, searchParams } = new URL(request.url!, 'https://localhost');
    const [, root, group = '', , ...path] = pathname.split('/');
    const apiVersion = `${group}/v1beta1`;
    const resources = [{ name: 'pods', namespaced: true, kind: listKinds[group], verbs: ['get'] }];
    const body =
      path.length === 0
        ? { kind: 'APIResourceList', apiVersion: 'v1', groupVersion: apiVersion, resources }
        : {
            kind: listKinds[group],
            apiVersion,
            metadata: {},
            items: itemsFor(path.at(-1)!, searchParams.get('labelSelector') ?? ''),
          };
    response
      .writeHead(root === 'apis' && group !== '' ? 200 : 404, { 'content-type': 'application/json' })
      .end(JSON.stringify(body));
  });
  await new Promise<void>((resolve) => adapter.listen(0, '127.0.0.1', resolve));
  cluster.teardown(() => adapter.close().closeAllConnections());
  const metadata = { namespace: 'default', name: 'adapter' };
  await cluster.client.create(services, { metadata, spec: { type: 'ExternalName', externalName: 'localhost' } });
  const service = { ...metadata, port: (adapter.address() as AddressInfo).port };
  for (const group of Object.keys(listKinds)) {
    const name = `v1beta1.${group}`;
    const spec = {
      group,
      version: 'v1beta1',
      groupPriorityMinimum: 1,
      versionPriority: 1,
      insecureSkipTLSVerify: true,
      service,
    };
    const object = { apiVersion: 'apiregistration.k8s.io/v1', kind: 'APIService', metadata: { name }, spec };
    await cluster.client.patch(apiservices, { name }, object, { type: 'apply', fieldManager: 'adapter', force: true });
    await eventually(`${group} is routed`, () =>
      cluster.client.list({ ...services, group, version: 'v1beta1' }, { namespace: 'default' }),
    );
  }
}
