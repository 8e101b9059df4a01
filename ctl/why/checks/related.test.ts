import t from 'tap';
import { checkObject } from '../kinds.ts';
import { thoroughFacts } from '../testing/thorough-facts.ts';
import { walkFrom } from '../walk.ts';

const labels = { app: 'db' };
const metadataOf = (name, labels) => ({ namespace: 'default', name, uid: name, labels });
const deployment = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: metadataOf('db', labels),
  spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers: [] } } },
  status: { replicas: 1, updatedReplicas: 1, readyReplicas: 1, availableReplicas: 1 },
};

const ports = [{ port: 5432 }];

/** Returns what `why` says of a Service without a selector, when asked about the Service and about the Deployment. */
function findingsOf(name, spec, endpoints = []) {
  const service = { apiVersion: 'v1', kind: 'Service', metadata: metadataOf(name, labels), spec };
  const slice = { metadata: metadataOf('slice', { 'kubernetes.io/service-name': name }), endpoints };
  const facts = thoroughFacts({ deployments: [deployment], services: [service], endpointslices: [slice] });
  return [service, deployment].map((start) =>
    walkFrom(start, checkObject, facts, {})
      .filter(({ objects }) => objects[0].kind === 'Service')
      .map(({ id, level }) => `${level} ${id}`)
      .join(),
  );
}

t.test('a workload has a warning if its Service has lost its selector', async (t) => {
  const lost = ['down NoEndpoints', 'will-break NoEndpoints'];
  t.strictSame(findingsOf('db', { ports }), lost);
  t.strictSame(findingsOf('postgres', { ports }), lost, "the Service has the workload's labels");
  t.strictSame(findingsOf('db-headless', { clusterIP: 'None' }), lost, 'the Service has no ports');
});

t.test('a Service that needs no selector raises no alarm', async (t) => {
  t.strictSame(findingsOf('db', { ports }, [{ addresses: ['10.42.0.2'] }]), ['', ''], 'a program sets its endpoints');
  t.strictSame(findingsOf('db-config', { clusterIP: 'None' }), ['', ''], "Patroni's Service for its settings");
});

t.test('a Service whose endpoints a program sets gets no advice to add a selector', async (t) => {
  const service = { apiVersion: 'v1', kind: 'Service', metadata: metadataOf('db', labels), spec: { ports } };
  const adviceWith = (held: object): string | undefined => {
    const facts = thoroughFacts({ deployments: [deployment], services: [service], endpointslices: [], ...held });
    return walkFrom(service, checkObject, facts)[0]?.next;
  };
  const endpointsWith = (labels: object) => ({ endpoints: [{ metadata: metadataOf('db', labels) }] });
  const sliceBy = (manager: string) => {
    const labels = { 'kubernetes.io/service-name': 'db', 'endpointslice.kubernetes.io/managed-by': manager };
    return { endpointslices: [{ metadata: metadataOf('slice', labels) }] };
  };

  t.match(adviceWith(endpointsWith(labels)), 'add no selector', 'Patroni without a leader');
  t.match(adviceWith(sliceBy('example.com')), 'add no selector');
  t.equal(
    adviceWith(endpointsWith({ 'endpoints.kubernetes.io/managed-by': 'endpoint-controller' })),
    'add spec.selector',
  );
  t.equal(adviceWith(sliceBy('endpointslice-controller.k8s.io')), 'add spec.selector');
});
