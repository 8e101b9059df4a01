import t from 'tap';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { checkIngress } from './ingress.ts';

const ingress = {
  kind: 'Ingress',
  metadata: { namespace: 'b', name: 'web' },
  spec: {},
  status: { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } },
};

function isRejected(reason: string, related: object | undefined, objects: object[]): boolean {
  const events = () => [{ metadata: {}, reason, related, lastTimestamp: '2026-01-02T00:00:00Z' }];
  const facts = { events, list: () => objects, listByName: () => objects };
  return [checkIngress(ingress, { facts }) ?? []].flat().some(({ id }) => id === 'RouteRejected');
}

t.test('a denied backend counts until a NetworkPolicy is edited', async (t) => {
  const editedOn = (time: string) => [{ metadata: { managedFields: [{ time }] } }];
  t.ok(isRejected('DeniedByNetworkPolicy', undefined, editedOn('2026-01-01')));
  t.notOk(isRejected('DeniedByNetworkPolicy', undefined, editedOn('2026-01-03')));
  t.notOk(isRejected('DeniedByNetworkPolicy', undefined, []));
});

t.test('a conflict with a route counts while the route exists', async (t) => {
  const rival = { kind: 'HTTPRoute', namespace: 'a', name: 'shop' };
  t.ok(isRejected('PathConflict', rival, [{ metadata: { name: 'shop' } }]));
  t.notOk(isRejected('PathConflict', rival, []));
});

t.test('a conflict with a wildcard counts until the host is shared', async (t) => {
  const key = 'balsa.io/share-hosts-with';
  const rival = { kind: 'Ingress', namespace: 'a', name: 'shop', fieldPath: 'metadata.annotations' };
  const sharing = (names: string) => [{ metadata: { name: 'shop', annotations: { [key]: names } } }];
  t.ok(isRejected('PathConflict', rival, sharing('c')));
  t.notOk(isRejected('PathConflict', rival, sharing('c,b')));
});

t.test("a missing TLS Secret is cert-manager's to explain if a Certificate names it", async (t) => {
  const issuer = { 'cert-manager.io/cluster-issuer': 'acme' };
  const both = { ...issuer, 'kubernetes.io/tls-acme': 'true' };
  const left = { metadata: {}, reason: 'CertificateNotManaged', related: { kind: 'Secret', name: 'tls' } };
  const stepFor = (annotations: object, secretNames: string[] | undefined): string => {
    const facts = {
      events: () => (annotations === both ? [left] : []),
      get: ({ kind }) => (kind === 'Secret' ? null : undefined),
      list: ({ kind }) => (kind === 'Certificate' ? secretNames?.map((secretName) => ({ spec: { secretName } })) : []),
    };
    const metadata = { ...ingress.metadata, annotations };
    const [{ next, command }] = checkIngress(
      { ...ingress, metadata, spec: { tls: [{ secretName: 'tls' }] } },
      { facts },
    );
    return `${next}: ${command}`;
  };
  const askCertManager = /kubectl get certificaterequests,challenges -o wide -n b$/;
  for (const annotations of [{}, issuer, both]) t.match(stepFor(annotations, ['tls']), askCertManager);
  t.match(stepFor(issuer, undefined), askCertManager, 'Certificates cannot be read');
  t.match(stepFor(issuer, []), /^install or start cert-manager/);
  t.match(stepFor(both, []), /remove any annotation of cert-manager/);
  t.match(stepFor({}, ['other']), /kubectl create secret tls/);
});

t.test("a typo in spec.tls is a fault only if the certificate lacks the rule's host", async (t) => {
  const ca = await createCa('ca', new Date());
  const faultsWith = async (name: string): Promise<string[]> => {
    const { cert, key } = await issue(ca, { commonName: 'x', names: [name], usages: ['server'], days: 1 }, new Date());
    const secret = { metadata: {}, data: { 'tls.crt': btoa(cert), 'tls.key': btoa(key) } };
    const facts = { now: Date.now(), events: () => [], get: () => secret, list: () => [] };
    const spec = {
      tls: [{ secretName: 'tls', hosts: ['shopp.example.test'] }],
      rules: [{ host: 'shop.example.test' }],
    };
    return [checkIngress({ ...ingress, spec }, { facts }) ?? []].flat().map(({ id }) => id);
  };
  t.same(await faultsWith('shopp.example.test'), ['Implausible']);
  t.same(await faultsWith('*.example.test'), []);
});
