import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { withNextAddresses } from './address-request.ts';

t.test("host-local's cursors point just before the addresses, and are put back", async (t) => {
  const ipamDir = t.testdir({ balsa: { 'last_reserved_ip.0': '10.0.0.77', '10.0.0.2': '', 'fd00::10': 'sandbox' } });
  const cursor = (range) => readFileSync(join(ipamDir, `balsa/last_reserved_ip.${range}`), 'utf8');
  const seen = await withNextAddresses(ipamDir, ['10.0.0.2', 'fd00::10'], async () => [cursor(0), cursor(1)]);
  t.same(seen, ['10.0.0.1', 'fd00::f']);
  t.equal(cursor(0), '10.0.0.77');
  const leases = readdirSync(join(ipamDir, 'balsa')).filter((name) => !name.startsWith('last'));
  t.same(leases, ['fd00::10'], 'only the lease without an owner is released');
  await t.rejects(
    withNextAddresses(ipamDir, ['10.0.0.9'], () => Promise.reject(new Error('no sandbox'))),
    /no sandbox/,
  );
  t.equal(cursor(0), '10.0.0.77');
});
