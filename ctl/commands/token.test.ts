import t from 'tap';
import { joinHints } from './token.ts';

t.test('the first hint installs Balsa on a machine that lacks it', async (t) => {
  const reply = { token: 'a.b', address: '10.0.0.1:6441' };
  t.same(joinHints(reply, 'agent'), [
    'on a new machine: sudo sh install.sh <archive> --join 10.0.0.1:6441 --token a.b',
    'or, in the foreground: balsad join 10.0.0.1:6441 --token a.b',
  ]);
  t.match(joinHints(reply, 'server')[0], /--join 10\.0\.0\.1:6441 --role server,agent --token a\.b$/);
  t.match(joinHints({ ...reply, externalAddress: '203.0.113.7:6441' }, 'agent'), [
    /--join 203\.0\.113\.7:6441 /,
    /join 203\.0\.113\.7:6441 /,
    /own network, join at 10\.0\.0\.1:6441$/,
  ]);
});
