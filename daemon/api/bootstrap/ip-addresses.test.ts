import t from 'tap';
import type { Service } from '../../apimachinery/types/core-v1.ts';
import type { IPAddress } from '../../apimachinery/types/networking-v1.ts';
import { serveApi } from '../testing/serve-api.ts';
import { repairsOf } from './ip-addresses.ts';

const service = (name: string, ...clusterIPs: string[]): Service =>
  ({ metadata: { namespace: 'shop', name }, spec: { clusterIPs } }) as Service;

function address(name: string, parent: string, managedBy = 'ipallocator.k8s.io'): IPAddress {
  const family = name.includes(':') ? 'IPv6' : 'IPv4';
  return {
    metadata: {
      name,
      labels: { 'ipaddress.kubernetes.io/ip-family': family, 'ipaddress.kubernetes.io/managed-by': managedBy },
    },
    spec: { parentRef: { resource: 'services', namespace: 'shop', name: parent } },
  };
}

t.test('what is there and what is wanted', async (t) => {
  const dual = service('dual', '10.96.0.9', 'FD00:0::9');
  const both = [address('10.96.0.9', 'dual'), address('fd00::9', 'dual')];
  t.same(
    repairsOf([service('headless', 'None'), dual], []),
    both.map((wanted) => ({ current: undefined, wanted })),
  );
  t.same(repairsOf([dual], both), []);
  t.same(
    repairsOf([], [...both, address('10.96.0.7', 'gateway', 'example.com')]),
    both.map((current) => ({ current, wanted: undefined })),
    'those of others stay',
  );
  for (const wrong of [address('10.96.0.9', 'former'), address('10.96.0.9', 'dual', 'example.com')]) {
    t.same(repairsOf([dual], [wrong, both[1]!]), [{ current: wrong, wanted: both[0] }]);
  }
  t.same(repairsOf([dual, service('twin', '10.96.0.9')], both), [], 'the first of two keeps it');
});

t.test('each cluster IP has its object as long as the service has the address', async (t) => {
  const { http } = await serveApi(t);
  const path = '/apis/networking.k8s.io/v1/ipaddresses';
  const events = http.watch(`${path}?watch=true`);
  /** The next event of an address: others may come between. */
  const next = async (name: string): Promise<{ type: string; object: IPAddress }> => {
    for (;;) {
      const { value } = await events.next();
      const event = value as { type: string; object: IPAddress };
      if (event.object.metadata.name === name) return event;
    }
  };
  t.match(await next('10.96.0.1'), {
    type: 'ADDED',
    object: {
      spec: { parentRef: { group: undefined, resource: 'services', namespace: 'default', name: 'kubernetes' } },
    },
  });
  const services = '/api/v1/namespaces/default/services';
  const spec = { clusterIP: '10.96.0.77', ports: [{ port: 80 }] };
  await http.post(services, { metadata: { name: 'web' }, spec });
  const { object } = await next('10.96.0.77');
  t.same(object.metadata.labels, {
    'ipaddress.kubernetes.io/ip-family': 'IPv4',
    'ipaddress.kubernetes.io/managed-by': 'ipallocator.k8s.io',
  });

  await http.delete(`${path}/10.96.0.77`);
  t.equal((await next('10.96.0.77')).type, 'DELETED');
  t.equal((await next('10.96.0.77')).type, 'ADDED', 'put back');
  await http.delete(`${services}/web`);
  t.equal((await next('10.96.0.77')).type, 'DELETED');
  await events.return(undefined);
});
