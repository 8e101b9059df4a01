import t from 'tap';
import { leases } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { createLogger } from '../../lib/logger.ts';
import { eventuallyWithin } from '../../lib/testing/eventually.ts';
import { NodeLease, renewalStepMs, untilRenewalMs } from './node-lease.ts';

t.test('nodes renew every 10 s, at shared moments that are spread over the interval', async (t) => {
  const now = Date.parse('2026-01-01T00:00:03.141Z');
  const shares = Array.from({ length: 1000 }, (_, index) => index / 1000);
  const moments = shares.map((share) => now + untilRenewalMs(share, now));
  t.ok(moments.every((at) => at % renewalStepMs === 0 && at > now && at <= now + 10_000));
  t.equal(new Set(moments).size, 10_000 / renewalStepMs);
  t.ok(
    shares.every((share, index) => untilRenewalMs(share, moments[index] + 30) === 9970),
    'a slow answer does not shift the next renewal',
  );
});

t.test('nodeStatusUpdateFrequency can shorten the interval, but not make a node look late', async (t) => {
  t.equal(untilRenewalMs(0, 0, 4000), 4000);
  t.equal(untilRenewalMs(0, 0, 60_000), 10_000);
});

t.test('only the first renewal after an outage counts as a recovery', async (t) => {
  let renewals = 0;
  const get = async () => ({ metadata: {} });
  const update = () => (++renewals === 2 ? Promise.reject(new Error('no server can be reached')) : get());
  const lease = new NodeLease(
    { get, update, patch: update } as unknown as ApiClient,
    'a',
    () => 'uid',
    createLogger('test', 'silent'),
    10,
  );
  const recoveries: number[] = [];

  lease.start(() => recoveries.push(renewals));
  await eventuallyWithin(60_000)('the Lease is renewed again', () => renewals > 4);
  await lease.stop();

  t.same(recoveries, [3]);
});

t.test('a Lease is patched once it has been written, and made again if it is gone', async (t) => {
  const client = new FakeClient();
  const key = { namespace: 'kube-node-lease', name: 'a' };
  let uid = 'first';
  const lease = new NodeLease(client, 'a', () => uid, createLogger('test', 'silent'), 10_000);
  await lease.renew();
  await client.patch(leases, key, { spec: { renewTime: null, leaseTransitions: 7 } }, { type: 'merge' });
  await lease.renew();
  t.match((await client.get(leases, key)).spec, { renewTime: /^20/, leaseTransitions: 7 });

  await client.delete(leases, key);
  await lease.renew();
  t.match((await client.get(leases, key)).spec, { holderIdentity: 'a', leaseDurationSeconds: 40 });

  uid = 'second';
  await lease.renew();
  t.equal((await client.get(leases, key)).metadata.ownerReferences[0].uid, 'second');
});
