import t from 'tap';
import { routeJudge } from './route-health.ts';

const metadata = { namespace: 'a', name: 'web', creationTimestamp: '2027-01-01T00:00:00Z' };
const later = Date.parse('2027-01-01T01:00:00Z');
const service = { metadata, spec: { ports: [{ name: 'http', port: 80 }] } };
const slice = {
  metadata: { namespace: 'a', labels: { 'kubernetes.io/service-name': 'web' } },
  ports: [{ name: 'http' }],
  endpoints: [{ addresses: ['10.0.0.1'] }],
};
const ingress = (port) => ({ kind: 'Ingress', metadata, spec: { defaultBackend: { service: { name: 'web', port } } } });
const route = (backend) => ({ kind: 'HTTPRoute', metadata, spec: { rules: [{ backendRefs: [backend] }] } });

for (const [name, object, services, slices, problem, now = later] of [
  ['a served Ingress', ingress({ number: 80 }), [service], [slice]],
  ['a port by its name', ingress({ name: 'http' }), [service], [slice]],
  ['no Service', ingress({ number: 80 }), [], [], 'does not exist'],
  ['another port', ingress({ number: 81 }), [service], [slice], 'has no port 81'],
  ['no pods', ingress({ number: 80 }), [service], [{ ...slice, endpoints: null }], 'has no endpoints for port 80'],
  [
    'an unknown targetPort',
    ingress({ number: 80 }),
    [service],
    [{ ...slice, ports: null }],
    'has no endpoints for port 80',
  ],
  ['an ExternalName', ingress({ number: 80 }), [{ metadata, spec: { type: 'ExternalName' } }], []],
  ['a new Ingress', ingress({ number: 80 }), [], [], undefined, Date.parse(metadata.creationTimestamp)],
  [
    'a route to another namespace',
    route({ name: 'web', namespace: 'b', port: 80 }),
    [service],
    [slice],
    'does not exist',
  ],
  ['a backend without weight', route({ name: 'web', port: 80, weight: 0 }), [], []],
])
  t.test(name, async (t) => {
    const messages = routeJudge(services, slices, now)(object).map(({ message }) => message);
    t.strictSame(messages, problem ? [`requests fail: its Service web ${problem}`] : []);
  });
