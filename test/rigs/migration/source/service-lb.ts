import type { Service } from '../../../../daemon/apimachinery/types/core-v1.ts';
import { services } from '../../../../daemon/apimachinery/types/resources.ts';
import type { Server } from './controllers.ts';
import { applyObjects, inObjectSet } from './object-set.ts';

/** As in k3s, its pod takes the Service's ports on the host. It relays TCP with `nc`, where k3s's writes iptables rules. */
function daemonSetOf({ metadata, spec }: Service): object {
  const name = `svclb-${metadata.name}-${metadata.uid.slice(0, 8)}`;
  const labels = {
    'svccontroller.k3s.cattle.io/svcname': metadata.name,
    'svccontroller.k3s.cattle.io/svcnamespace': metadata.namespace,
  };
  const containers = spec.ports.map(({ port, protocol }) => ({
    name: `lb-${protocol.toLowerCase()}-${port}`,
    image: 'balsa.local/demo:v1',
    command: protocol === 'TCP' ? `nc -ll -p ${port} -e nc ${spec.clusterIP} ${port}`.split(' ') : ['sleep', 'inf'],
    ports: [{ containerPort: port, hostPort: port, protocol }],
  }));
  const pod = { serviceAccountName: 'svclb', automountServiceAccountToken: false, containers };
  return {
    apiVersion: 'apps/v1',
    kind: 'DaemonSet',
    metadata: {
      name,
      namespace: 'kube-system',
      labels: { ...labels, 'svccontroller.k3s.cattle.io/nodeselector': 'false' },
    },
    spec: {
      selector: { matchLabels: { app: name } },
      template: { metadata: { labels: { app: name, ...labels } }, spec: pod },
    },
  };
}

/** Gives each new LoadBalancer Service what k3s's ServiceLB gives it. */
export async function reconcileLoadBalancers({ client, address, disabled }: Server): Promise<void> {
  if (disabled.includes('servicelb')) return;
  for (const service of (await client.list(services)).items) {
    const { metadata, spec, status } = service;
    if (spec.type !== 'LoadBalancer' || spec.loadBalancerClass || status?.loadBalancer?.ingress) continue;
    await applyObjects(
      client,
      'k3s',
      inObjectSet({ ...service, apiVersion: 'v1', kind: 'Service' }, [daemonSetOf(service)]),
    );
    const patch = {
      metadata: { finalizers: ['service.kubernetes.io/load-balancer-cleanup'] },
      status: { loadBalancer: { ingress: [{ ip: address }] } },
    };
    const key = { name: metadata.name, namespace: metadata.namespace };
    await client.patch(services, key, patch, { type: 'merge', fieldManager: 'k3s', subresource: 'status' });
  }
}
