import t from 'tap';
import { parse } from 'yaml';
import { exportOf, object } from '../testing/old-cluster.ts';
import { scrapeRules } from './scrape-rules.ts';
import { surveyOf } from './survey.ts';

t.test("the chart's enabled targets get values with the servers' addresses and port", async (t) => {
  const node = (address: string, labels = {}) =>
    object('v1', 'Node', address, {
      metadata: { labels, annotations: { 'k3s.io/node-args': '["server","--https-listen-port","7443"]' } },
      status: { addresses: [{ type: 'InternalIP', address }] },
    });
  const service = (namespace: string, jobLabel: string) =>
    object('v1', 'Service', `${namespace}/stack-${jobLabel}`, { metadata: { labels: { jobLabel } }, spec: {} });
  const nodes = [node('192.0.2.1', { 'node-role.kubernetes.io/control-plane': 'true' }), node('192.0.2.2')];
  const linesFor = (...services) => scrapeRules[0].find(surveyOf(exportOf([...nodes, ...services])));
  t.same(linesFor(service('shop', 'kube-proxy')), []);
  const lines = linesFor(service('kube-system', 'kube-etcd'), service('kube-system', 'coredns'));
  const values = parse(lines.join('\n'));
  t.same(Object.keys(values), ['kubeEtcd', 'coreDns']);
  t.same([values.kubeEtcd.endpoints, values.kubeEtcd.service.port], [['192.0.2.1'], 7443]);
});
