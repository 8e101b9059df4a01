import t from 'tap';
import { create } from '../testing/rules.ts';

/** The errors of each kind that leads traffic to an address. */
const errorsOf = (ip: string): string[][] => [
  create('endpoints', { subsets: [{ addresses: [{ ip }], ports: [{ port: 80 }] }] }),
  create('endpointslices', { addressType: ip.includes(':') ? 'IPv6' : 'IPv4', endpoints: [{ addresses: [ip] }] }),
  create('services', { spec: { ports: [{ port: 80 }], externalIPs: [ip] } }),
];

t.test('no spelling of a loopback or link-local address is an endpoint or an external IP', async (t) => {
  for (const [reason, addresses] of Object.entries({
    unspecified: ['0.0.0.0', '::', '0::', '0:0:0:0:0:0:0:0'],
    'loopback range': ['127.0.0.1', '127.9.9.9', '::1', '0::1', '::0001', '0:0:0:0:0:0:0:1', '::0.0.0.1'],
    'link-local range': ['169.254.1.1', 'fe80::1', 'FEBF::1'],
    'link-local multicast range': ['224.0.0.1', 'ff02::1', 'ff12::1'],
    'IPv4-mapped': ['::ffff:127.0.0.1', '::ffff:7f00:1'],
    'leading 0s': ['0127.0.0.1'],
  }))
    for (const ip of addresses) for (const errors of errorsOf(ip)) t.match(errors.join(), reason, ip);
  for (const ip of ['10.0.0.1', '224.0.1.1', 'fd00::1', 'fe8::1', 'ff05::1'])
    t.strictSame(errorsOf(ip), [[], [], []], ip);
});
