import t from 'tap';
import { parseJoinAddress } from '../../daemon/membership/join/join-address.ts';
import { joinHints } from './token.ts';

t.test('the first hint installs Balsa on a machine that lacks it', async (t) => {
  const reply = { token: 'a.b', address: '10.0.0.1:6443' };
  t.same(joinHints(reply, 'agent'), [
    'on a new machine: sudo sh install.sh <archive> --join 10.0.0.1 --token a.b',
    'or, in the foreground: balsad join 10.0.0.1 --token a.b',
  ]);
  t.match(joinHints(reply, 'server')[0], /--join 10\.0\.0\.1 --role server,agent --token a\.b$/);
  t.match(joinHints({ ...reply, externalAddress: '203.0.113.7:6443' }, 'agent'), [
    /--join 203\.0\.113\.7 /,
    /join 203\.0\.113\.7 /,
    /own network, join at 10\.0\.0\.1$/,
  ]);
});

t.test('a hint names the port unless it is the default, and leads to the address that the server gave', async (t) => {
  for (const [address, shown] of [
    ['10.0.0.1:6441', '10.0.0.1'],
    ['[fd00::6443]:6443', '[fd00::6443]'],
    ['10.0.0.1:16443', '10.0.0.1:16443'],
  ] as const) {
    t.equal(/--join (\S+)/.exec(joinHints({ token: 'a.b', address }, 'agent')[0])[1], shown);
    t.strictSame(parseJoinAddress(shown), parseJoinAddress(address));
  }
});
