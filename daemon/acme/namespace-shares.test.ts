import t from 'tap';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { OrderShares } from './namespace-shares.ts';

t.test("a namespace has half of the account's orders, and its Secrets take turns for more", async (t) => {
  const clock = new ManualClock();
  const shares = new OrderShares(clock);
  let orders = 0;
  for (; orders < 1000 && shares.waitMs('tenant/a') === 0; orders++) shares.spend('tenant/a');
  t.equal(orders, 150);
  t.same([shares.waitMs('tenant/b'), shares.waitMs('shop/a')], [144_000, 0]);
  clock.advance(72_000);
  t.equal(shares.waitMs('tenant/a'), 0);
  shares.spend('tenant/a');
  t.ok(shares.waitMs('tenant/b') > 0);
});
