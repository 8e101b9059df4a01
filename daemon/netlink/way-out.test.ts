import t from 'tap';
import { wayOutMtu } from './way-out.ts';

const links = [65_536, 1500, 1492, 1380].map((mtu, at) => ({ index: at + 1, mtu }));
const mtuWith = (routes, podCidrs = ['10.244.0.0/24']) =>
  wayOutMtu({ links: async () => links, routes: async () => routes }, podCidrs);
const route = (prefixLength, index, family = 'ip') => ({ family, prefixLength, index });

t.test('the links of default routes limit the MTU, and no others', async (t) => {
  t.equal(await mtuWith([route(24, 2), route(24, 4)]), Infinity, 'a host without a way out');
  t.equal(await mtuWith([route(24, 4), route(0, 3)]), 1492);
  t.equal(await mtuWith([route(0, 2), route(1, 4), route(1, 4)]), 1380, "a VPN's two halves");
  t.equal(await mtuWith([route(0, 2), route(0, 4, 'ip6')]), 1500, 'a family that pods do not have');
  t.equal(await mtuWith([route(0, 2), route(0, 4, 'ip6')], ['10.244.0.0/24', 'fd00::/64']), 1380);
});
