import t from 'tap';
import { hostClaims } from './host-claims.ts';
import { certificateRequests } from './requests.ts';

let created = 0;
const metadata = (namespace) => ({
  namespace,
  name: 'web',
  creationTimestamp: new Date(1000 * created++).toISOString(),
  annotations: { 'kubernetes.io/tls-acme': 'true' },
});
const ingress = (namespace, hosts, tls = [{ secretName: 'tls' }]) => ({
  kind: 'Ingress',
  metadata: metadata(namespace),
  spec: { tls, rules: hosts.map((host) => ({ host })) },
});
const gateway = (namespace, hostname, reference = { name: 'tls' }) => ({
  kind: 'Gateway',
  metadata: metadata(namespace),
  spec: { listeners: [{ protocol: 'HTTP' }, { protocol: 'HTTPS', hostname, tls: { certificateRefs: [reference] } }] },
});
const route = (namespace, host, status = 'True') => ({
  kind: 'HTTPRoute',
  metadata: metadata(namespace),
  spec: { hostnames: [host] },
  status: {
    parents: [
      {
        controllerName: 'balsa.io/gateway',
        parentRef: { namespace: 'infra' },
        conditions: [{ type: 'Accepted', status }],
      },
    ],
  },
});

function requestsOf(all, recorded = []) {
  const [ingresses, gateways, routes] = ['Ingress', 'Gateway', 'HTTPRoute'].map((kind) =>
    all.filter((one) => one.kind === kind),
  );
  const hosts = ingresses.flatMap(({ metadata, spec }) => spec.rules.map(({ host }) => [host, metadata.namespace]));
  const objects = { ingresses, gateways, routes, ingressHosts: new Map(hosts.reverse()) };
  return [...certificateRequests(objects, hostClaims(objects, recorded))];
}

const host = 'www.shop.example';

t.test('a host is issued to the namespace that had it first', async (t) => {
  const cases = {
    'two Ingresses': ['a', [ingress('a', [host]), ingress('b', [host])]],
    'a later Gateway': ['a', [ingress('a', [host]), gateway('b', host)]],
    'a later Ingress': ['a', [gateway('a', host), ingress('b', [host])]],
    'an old object with a new host': ['b', [gateway('a', host), gateway('b', host)], [`${host} b`]],
    'a claim that has ended': ['a', [gateway('a', host)], [`${host} b`]],
    'below a wildcard': ['', [ingress('a', ['*.shop.example']), ingress('b', [host])]],
    'a later wildcard': ['a', [ingress('a', [host]), gateway('b', '*.shop.example')]],
    "an Ingress's wildcard is one label": ['b', [ingress('a', ['*.example']), ingress('b', [host])]],
    "a Gateway's is many": ['', [gateway('a', '*.example'), ingress('b', [host])]],
    'a route and its Gateway': ['infra', [route('a', host), ingress('b', [host]), gateway('infra', host)]],
    'a route that is not accepted': ['b', [route('a', host, 'False'), ingress('b', [host])]],
  };
  for (const [name, [wanted, objects, recorded]] of Object.entries(cases)) {
    const given = requestsOf(objects, recorded).filter(([, { hosts }]) => hosts.includes(host));
    t.equal(given.map(([key]) => key.split('/')[0]).join(), wanted, name);
  }
});

t.test("five tls entries at most stand for the rules' hosts", async (t) => {
  const tls = Array.from({ length: 7 }, (_, index) => ({ secretName: `tls${index}` }));
  t.equal(requestsOf([ingress('a', [host], tls)]).filter(([, { hosts }]) => hosts.length > 0).length, 5);
});

t.test('what cannot be issued says why', async (t) => {
  const many = Array.from({ length: 101 }, (_, index) => `${index}.example`);
  const cases = [
    [ingress('a', [host], []), /needs an entry/],
    [ingress('a', [undefined]), /names no host/],
    [ingress('a', many), /at most 100/, 100],
    [gateway('a', 7), /names no host/],
    [gateway('a', '192.0.2.1'), /is an address/],
    [gateway('a', host, { name: 'tls', namespace: 'b' }), /own namespace/],
    [gateway('a', host, { name: 'b/tls' }), /not a valid name/],
    [gateway('a', host, null), /no listener has/],
  ];
  for (const [object, refusal, count = 0] of cases) {
    const [[, { hosts, owners }]] = requestsOf([object]);
    t.match([hosts.length, ...owners.values()], [count, refusal]);
  }
});
