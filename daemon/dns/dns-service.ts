import { isApiError } from '../apimachinery/api-error.ts';
import { dnsServiceName, ownDnsLabel } from '../apimachinery/balsa/dns-service.ts';
import type { Service } from '../apimachinery/types/core-v1.ts';
import { services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { addHealthCheck } from '../lib/components/health-checks.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { SyncLoop } from '../lib/sync-loop.ts';

export const metricsPort = 9153;

/**
 * The Service that users expect. Every node answers its address itself, so the service proxies are told to leave it alone.
 */
function dnsService(clusterIp: string): Service {
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: {
      ...dnsServiceName,
      labels: {
        'k8s-app': 'kube-dns',
        'kubernetes.io/cluster-service': 'true',
        'kubernetes.io/name': 'CoreDNS',
        ...ownDnsLabel,
      },
      annotations: { 'prometheus.io/port': '9153', 'prometheus.io/scrape': 'true' },
    },
    spec: {
      type: 'ClusterIP',
      clusterIP: clusterIp,
      clusterIPs: [clusterIp],
      ports: [
        { name: 'dns', port: 53, protocol: 'UDP', targetPort: 53 },
        { name: 'dns-tcp', port: 53, protocol: 'TCP', targetPort: 53 },
        { name: 'metrics', port: metricsPort, protocol: 'TCP', targetPort: metricsPort },
      ],
    },
  };
}

/** Creates the Service unless there is one. One that another DNS brought along stays as it is. */
export async function ensureDnsService(client: ApiClient, clusterIp: string): Promise<void> {
  try {
    await client.get(services, dnsServiceName);
  } catch (error) {
    if (!isApiError(error, 'NotFound')) throw error;
    try {
      await client.create(services, dnsService(clusterIp));
    } catch (createError) {
      // Another DNS has just brought its own.
      if (!isApiError(createError, 'AlreadyExists')) throw createError;
    }
  }
}

/** Run by the leader. An address that no Service can have, as one outside the Service range, is only a warning: the nodes answer it all the same. */
export function keepDnsService(client: ApiClient, clusterIp: string, logger: Logger): SyncLoop {
  let warning: string | undefined;
  addHealthCheck(logger, { warning: () => warning });
  const loop = new SyncLoop({
    failure: 'cannot create the DNS Service',
    minInterval: 250,
    maxInterval: 600_000,
    async sync() {
      try {
        await ensureDnsService(client, clusterIp);
        warning = undefined;
      } catch (error) {
        if (!isApiError(error, 'Invalid')) throw error;
        if (warning === undefined) logger.warn({ err: error }, 'cluster DNS works without its Service');
        warning = `it answers at ${clusterIp}, but has no Service: ${errorMessage(error)}`;
      }
    },
    logger,
  });
  loop.request();
  return loop;
}
