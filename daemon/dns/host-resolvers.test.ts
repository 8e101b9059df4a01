import t from 'tap';
import { parseResolvers } from './host-resolvers.ts';

t.test('resolv.conf: name servers, without our own addresses and what is no address', async (t) => {
  const text = [
    '# comment',
    'search example.com',
    'nameserver 192.0.2.1',
    '  nameserver 2001:db8::53 # inline',
    'nameserver 10.96.0.10',
    'nameserver nonsense',
    'options ndots:5',
  ].join('\n');
  t.same(parseResolvers(text, ['10.96.0.10']), ['192.0.2.1', '2001:db8::53']);
  t.same(parseResolvers('', []), []);
});
