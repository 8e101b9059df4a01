import t from 'tap';
import { anyOf } from '../../daemon/transport/grpc/any-address.ts';
import { addressesOfContext, addressesOfFlag, withControlPorts } from './addresses.ts';

t.test('any server of a kubeconfig will do', async (t) => {
  const shared = 'https://10.0.0.9:6443';
  const two = ['https://10.0.0.1:6443', 'https://10.0.0.2:6443'] as const;
  const six = ['https://[fd00::1]:6443', 'https://[fd00::2]:6443'] as const;
  for (const [server, servers, target] of [
    [two[0], undefined, 'ipv4:10.0.0.1:6443'],
    [two[0], two, 'ipv4:10.0.0.1:6443,10.0.0.2:6443'],
    [shared, two, 'ipv4:10.0.0.1:6443,10.0.0.2:6443,10.0.0.9:6443'],
    [six[0], six, 'ipv6:[fd00::1]:6443,[fd00::2]:6443'],
    ['https://cluster.example:6443', two, 'dns:cluster.example:6443'],
  ] as const)
    t.equal(anyOf(addressesOfContext({ server, ...(servers === undefined ? {} : { servers }) })), target);
});

t.test('--server', async (t) => {
  for (const [flag, target] of Object.entries({
    one: 'any-of:one:6443,one:6440',
    'https://one': 'any-of:one:443,one:6440',
    'one:6440': 'dns:one:6440',
    'dns:7': 'dns:dns:7',
    '10.0.0.1:7': 'ipv4:10.0.0.1:7',
    'fd00::1': 'ipv6:[fd00::1]:6443,[fd00::1]:6440',
    '[fd00::1]:7': 'ipv6:[fd00::1]:7',
    'dns:///one:7': 'dns:one:7',
    'ipv4:10.0.0.1:7,10.0.0.2:7': 'ipv4:10.0.0.1:7,10.0.0.2:7',
  }))
    t.equal(anyOf(withControlPorts(addressesOfFlag(flag))), target);
  for (const flag of ['', 'one:0', 'one:65536', 'one:http', 'one two', 'http://one'])
    t.throws(() => addressesOfFlag(flag), /--server/);
});
