import t from 'tap';
import { checkIngress } from './ingress.ts';

const ingress = {
  kind: 'Ingress',
  metadata: { namespace: 'b', name: 'web' },
  spec: {},
  status: { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } },
};

function isRejected(reason: string, message: string, objects: object[]): boolean {
  const events = () => [{ metadata: {}, reason, message, lastTimestamp: '2026-01-02T00:00:00Z' }];
  const facts = { events, list: () => objects, listByName: () => objects };
  return [checkIngress(ingress, { facts }) ?? []].flat().some(({ id }) => id === 'RouteRejected');
}

t.test('a denied backend counts until a NetworkPolicy is edited', async (t) => {
  const editedOn = (time: string) => [{ metadata: { managedFields: [{ time }] } }];
  t.ok(isRejected('DeniedByNetworkPolicy', '', editedOn('2026-01-01')));
  t.notOk(isRejected('DeniedByNetworkPolicy', '', editedOn('2026-01-03')));
  t.notOk(isRejected('DeniedByNetworkPolicy', '', []));
});

t.test('a conflict with a route counts while the route exists', async (t) => {
  const message = 'node one: HTTPRoute a/shop already serves / of host x';
  t.ok(isRejected('PathConflict', message, [{ metadata: { name: 'shop' } }]));
  t.notOk(isRejected('PathConflict', message, []));
});

t.test('a conflict with a wildcard counts until the host is shared', async (t) => {
  const key = 'balsa.io/share-hosts-with';
  const message = `Ingress a/shop already serves / of host x.y. To share the host: kubectl annotate ${key}=b`;
  const sharing = (names: string) => [{ metadata: { name: 'shop', annotations: { [key]: names } } }];
  t.ok(isRejected('PathConflict', message, sharing('c')));
  t.notOk(isRejected('PathConflict', message, sharing('c,b')));
});
