import t from 'tap';
import { hasNodePorts } from '../node-port-addresses.ts';
import type { ServicePortRule } from '../service-rules.ts';
import { connReuseMode } from './ipvs-backend.ts';
import { beyondIpvs, ipvsRules } from './virtual-services.ts';

const here = { ip: '10.244.0.2', port: 8080, local: true };
const there = { ip: '10.244.1.2', port: 8080, local: false };
const rule: ServicePortRule = {
  key: 'default/web:/TCP/ip',
  namespace: 'default',
  name: 'web',
  portName: '',
  family: 'ip',
  protocol: 'TCP',
  clusterIp: '10.96.0.1',
  port: 80,
  externalIps: ['198.51.100.1'],
  loadBalancerIps: ['198.51.100.2'],
  nodePort: 30080,
  sourceRanges: ['192.0.2.0/24'],
  affinitySeconds: 7,
  internalLocal: false,
  externalLocal: false,
  clusterEndpoints: [here, there],
  localEndpoints: [here],
  hasAnyEndpoints: true,
};

t.test('cluster IPs and node ports are virtual services with the endpoints of their policy', async (t) => {
  const { services, frontends, addresses, localEndpoints } = ipvsRules(
    [{ ...rule, internalLocal: true }],
    ['192.0.2.1', 'fd00::1'],
  );
  t.same(
    [...services].map(([key, { persistence, endpoints }]) => [key, persistence, endpoints.length]),
    [
      ['6 10.96.0.1 80', 7, 1],
      ['6 192.0.2.1 30080', 7, 2],
    ],
  );
  t.same(
    frontends.map(({ masquerade }) => masquerade),
    ['outside', 'always'],
  );
  t.same([...addresses], ['10.96.0.1'], 'the host takes no external address');
  t.same(localEndpoints, [{ ip: here.ip, family: 'ip' }]);
});

t.test('external addresses, and node ports under a Local policy, are left to nftables', async (t) => {
  t.same(beyondIpvs(rule), { ...rule, externalOnly: true, nodePort: 0 });
  const nodePort = { ...rule, externalIps: [], loadBalancerIps: [] };
  t.equal(beyondIpvs(nodePort), undefined);
  const local = { ...nodePort, externalLocal: true };
  t.equal(beyondIpvs(local)?.nodePort, 30080);
  t.same([...ipvsRules([local], ['192.0.2.1']).services.keys()], ['6 10.96.0.1 80']);
});

t.test('an address of the host stays where it is; the first Service keeps an address and port', async (t) => {
  const second = { ...rule, key: 'default/other:/TCP/ip', clusterIp: '10.96.0.2', affinitySeconds: 0 };
  const { services, addresses } = ipvsRules([rule, second], ['192.0.2.1', '10.96.0.2']);
  t.notOk(addresses.has('10.96.0.2'));
  t.equal(services.get('6 192.0.2.1 30080')?.persistence, 7);
});

t.test('reused source ports are scheduled again from Linux 5.9', async (t) => {
  t.same(['4.18.0-553.el8', '5.8.18', '5.9-rc1', '5.10.0', '6.1.0'].map(connReuseMode), ['0', '0', '1', '1', '1']);
});

t.test('node ports are only on the addresses of --nodeport-addresses', async (t) => {
  const isChosen = (address: string) => hasNodePorts({ nodePortCidrs: ['10.0.0.0/8'] }, address);
  const { services } = ipvsRules([rule], ['192.0.2.1', '10.0.0.1'], isChosen);
  t.strictSame([...services.keys()], ['6 10.96.0.1 80', '6 10.0.0.1 30080']);
  t.ok(isChosen('fd00::1'), 'a family without a CIDR has them on all');
});
