import t from 'tap';
import { successorOf, watchNodeIpv6 } from './address-watch.ts';

const on = (link: string, address: string, prefixLength = 24) => ({ link, address, prefixLength });
const own = on('eth0', '10.0.0.5');

for (const [what, addresses, uplink, expected] of [
  ['a new lease', [on('eth0', '10.0.0.6')], 'eth0', '10.0.0.6'],
  ['a new lease without a default route', [on('br-1', '172.18.0.1'), on('eth0', '10.0.0.6')], undefined, '10.0.0.6'],
  ['another link takes over', [on('wlan0', '10.1.0.6')], 'wlan0', '10.1.0.6'],
  ['a second address', [on('eth0', '10.0.0.6'), own], 'eth0', undefined],
  ['a VPN takes the default route', [own, on('tun0', '10.8.0.2')], 'tun0', undefined],
  ['only a virtual address is left', [on('eth0', '10.0.0.100', 32)], 'eth0', undefined],
  ['no lease', [on('eth0', '169.254.3.4', 16), on('docker0', '172.17.0.1')], undefined, undefined],
] as const)
  t.test(what, async (t) => t.equal(successorOf(own, addresses, uplink)?.address, expected));

t.test("a new IPv6 prefix is followed once the node's own address has gone", async (t) => {
  let addresses = ['2001:db8:1::5'];
  let polls = 0;
  const isHeld = (address) => {
    if (++polls === 1) addresses = ['2001:db8:2::5', '2001:db8:1::5'];
    if (polls === 2) addresses = ['2001:db8:2::5'];
    return addresses.includes(address);
  };
  const keepAlive = setInterval(() => {}, 1000);
  t.teardown(() => clearInterval(keepAlive));
  const change = await new Promise((resolve) =>
    watchNodeIpv6(
      '10.0.0.5',
      (from, to) => resolve([from, to, polls]),
      () => addresses[0],
      isHeld,
    ),
  );
  t.strictSame(change, ['2001:db8:1::5', '2001:db8:2::5', 3]);
});
