// The chart kube-prometheus-stack scrapes components, such as the scheduler, that have no port or pod of their own in
// Balsa. This rule prints Helm values with which the chart finds their metrics.
import { stringify } from 'yaml';
import { internalIpsOf } from '../../../daemon/apimachinery/node-addresses.ts';
import { nodes, services } from '../../../daemon/apimachinery/types/resources.ts';
import { k3sArgsOf } from '../export/settings.ts';
import { objectsOf } from '../export-file.ts';
import type { Rule, Survey } from './finding.ts';

const caFile = '/var/run/secrets/kubernetes.io/serviceaccount/ca.crt';
const https = { https: true };

/**
 * The components whose metrics Balsa serves on the API server's port. `job` is the label `jobLabel` of the chart's
 * Service. Each job keeps only its own metrics, which start with `prefix`. Otherwise these four jobs and the API
 * server's would each store them all.
 */
const apiTargets = [
  {
    job: 'kube-etcd',
    key: 'kubeEtcd',
    prefix: 'etcd',
    monitor: { scheme: 'https', caFile, certFile: '', keyFile: '' },
  },
  { job: 'kube-scheduler', key: 'kubeScheduler', prefix: 'scheduler', monitor: https },
  { job: 'kube-controller-manager', key: 'kubeControllerManager', prefix: 'workqueue', monitor: https },
  { job: 'kube-proxy', key: 'kubeProxy', prefix: 'kubeproxy', monitor: https },
];

/**
 * The chart's Service for CoreDNS selects pods, and Balsa's DNS has none. This monitor uses the Service `kube-dns`
 * instead, which has an endpoint for each node.
 */
const dnsMonitor = {
  selector: { matchLabels: { 'k8s-app': 'kube-dns' } },
  port: 'metrics',
  relabelings: [{ targetLabel: 'job', replacement: 'coredns' }],
};

const yamlLine = (key: string, values: object): string =>
  `${key}: ${stringify(values, { collectionStyle: 'flow', flowCollectionPadding: false, lineWidth: 0 }).trim()}`;

/** Returns the lines of a Helm values file that points the chart at Balsa's metrics. */
function valuesOf({ exported, moving }: Survey): string[] {
  const jobs = objectsOf(moving, services)
    .filter(({ metadata }) => metadata.namespace === 'kube-system')
    .map(({ metadata }) => metadata.labels?.['jobLabel']);
  const servers = objectsOf(exported, nodes).filter(({ metadata: { labels = {} } }) =>
    ['control-plane', 'master', 'etcd'].some((role) => `node-role.kubernetes.io/${role}` in labels),
  );
  const addresses = servers.flatMap((node) => internalIpsOf(node)[0] ?? []);
  const endpoints = addresses.length > 0 ? addresses : ['<the address of each server>'];
  const port = Number(/--https-listen-port[ =](\d+)/.exec(servers.flatMap(k3sArgsOf).join(' '))?.[1] ?? 6443);
  const lines = apiTargets
    .filter(({ job }) => jobs.includes(job))
    .map(({ key, prefix, monitor }) => {
      const metricRelabelings = [{ action: 'keep', sourceLabels: ['__name__'], regex: `(${prefix}|process)_.*` }];
      return yamlLine(key, {
        endpoints,
        service: { port, targetPort: port },
        serviceMonitor: { ...monitor, metricRelabelings },
      });
    });
  return jobs.includes('coredns') ? [...lines, yamlLine('coreDns', { serviceMonitor: dnsMonitor })] : lines;
}

export const scrapeRules: readonly Rule[] = [
  {
    id: 'scrape-targets',
    severity: 'attention',
    what: 'kube-prometheus-stack scrapes ports and pods that Balsa lacks. These Helm values find the metrics',
    wayOut:
      "after the import, upgrade the release with these lines as its last values file. Correct the endpoints if the servers get other addresses. Agents' proxies are not scraped",
    find: valuesOf,
  },
];
