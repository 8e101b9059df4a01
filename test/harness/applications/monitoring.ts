// Prometheus, which scrapes itself and a node exporter on each node.
import { type Application, asNobody, probesOf, recreate } from './application.ts';
import { readOnly } from './web.ts';

const scrapeConfigs = `scrape_configs:
  - {job_name: prometheus, static_configs: [{targets: ['localhost:9090']}]}
  - {job_name: nodes, dns_sd_configs: [{names: [exporter.exporter.svc.cluster.local], type: A, port: 9100}]}
`;

export const prometheus: Application = {
  name: 'prometheus',
  image: {
    name: 'prometheus',
    files: () => ({ programs: ['usr/bin/prometheus'] }),
    entrypoint: 'exec prometheus --config.file=/config/prometheus.yml --storage.tsdb.path=/data/tsdb',
  },
  kind: 'Deployment',
  spec: recreate,
  storage: 'claim',
  config: { 'prometheus.yml': scrapeConfigs },
  pod: { ...asNobody, container: probesOf({ httpGet: { port: 9090, path: '/-/ready' } }) },
  service: readOnly('prometheus', '/api/v1/query?query=up', 9090, 'Traefik'),
};

export const exporter: Application = {
  name: 'exporter',
  image: {
    name: 'node-exporter',
    files: () => ({ programs: ['usr/bin/prometheus-node-exporter'] }),
    entrypoint: 'exec prometheus-node-exporter',
  },
  kind: 'DaemonSet',
  pod: { ...asNobody, hostNetwork: true, container: probesOf({ httpGet: { port: 9100 } }) },
  moreObjects: [
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'exporter', namespace: 'exporter' },
      spec: { clusterIP: 'None', selector: { app: 'exporter' }, ports: [{ port: 9100 }] },
    },
  ],
};
