import t from 'tap';
import { anyOf } from './connection.ts';

t.test('any server of a kubeconfig will do', async (t) => {
  const shared = 'https://10.0.0.9:6443';
  const two = ['https://10.0.0.1:6443', 'https://10.0.0.2:6443'] as const;
  const six = ['https://[fd00::1]:6443', 'https://[fd00::2]:6443'] as const;
  for (const [server, servers, target] of [
    [two[0], undefined, 'ipv4:10.0.0.1:6440'],
    [two[0], two, 'ipv4:10.0.0.1:6440,10.0.0.2:6440'],
    [shared, two, 'ipv4:10.0.0.1:6440,10.0.0.2:6440,10.0.0.9:6440'],
    [six[0], six, 'ipv6:[fd00::1]:6440,[fd00::2]:6440'],
    ['https://cluster.example:6443', two, 'cluster.example:6440'],
  ] as const)
    t.equal(anyOf({ server, ...(servers === undefined ? {} : { servers }) }), target);
});
