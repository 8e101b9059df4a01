import t from 'tap';
import { configFromArguments } from '../config/config.ts';
import { reservedBy } from './reserved-addresses.ts';
import { ServiceTable } from './service-table.ts';

const config = configFromArguments(['--node-name=here', '--node-ip=192.0.2.2', '--api-address=192.0.2.100']);

function served(address: string, port: number, protocol = 'TCP'): boolean {
  const refused: string[] = [];
  const guard = {
    reserved: reservedBy(config, ['192.0.2.2']),
    onRefused: (_: unknown, what: string) => refused.push(what),
  };
  const table = new ServiceTable({ nodeName: 'here', zone: '', nodeIps: [] }, guard);
  const spec = { clusterIP: '10.96.5.5', externalIPs: [address], ports: [{ port, protocol }] };
  table.setService({ metadata: { namespace: 'tenant', name: 's' }, spec });
  table.rules();
  // A server that joins later is protected too.
  table.setSlice({
    metadata: { namespace: 'default', name: 'kubernetes', labels: { 'kubernetes.io/service-name': 'kubernetes' } },
    addressType: 'IPv4',
    endpoints: [{ addresses: ['192.0.2.3'] }],
  });
  const [rule] = table.rules().ports.values();
  const isServed = rule?.externalIps.length === 1;
  t.equal(refused.length === 0, isServed, 'what is left out is reported');
  return isServed;
}

t.test("externalIPs never capture the cluster's own ports", async (t) => {
  t.notOk(served('192.0.2.2', 6443), "this node's API");
  t.notOk(served('192.0.2.3', 2380), "another server's Raft port");
  t.notOk(served('192.0.2.100', 6443), 'the shared address');
  t.notOk(served('192.0.2.77', 10250), "any node's kubelet");
  t.notOk(served('192.0.2.77', 8472, 'UDP'), 'VXLAN');
  t.notOk(served('10.96.0.10', 53, 'UDP'), 'the DNS');
  t.ok(served('192.0.2.2', 80), 'another port of the node');
  t.ok(served('192.0.2.77', 6443), "the API's port at an address that is no server's");
});
