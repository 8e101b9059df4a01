import t from 'tap';
import { orderRemoval, waitForRemoval } from './remove.ts';

const row = { volume: 'pvc-1', node: 'n1', path: '/v/pvc-1_team_db', status: 'Released', claim: '', reclaimPolicy: '' };
const volume = { metadata: { name: 'pvc-1', resourceVersion: '7' }, spec: { hostPath: { path: row.path } } };

/** A server that answers every list with `items`, and can do nothing else but `more`. */
const listing = (items: object[] | Error, more = {}) =>
  ({
    get: (_, done) =>
      items instanceof Error ? done(items) : done(null, { body: Buffer.from(JSON.stringify({ kind: 'List', items })) }),
    ...more,
  }) as never;

t.test('a volume that may be in use is not removed', async (t) => {
  const claim = { metadata: { namespace: 'team', name: 'db' }, spec: { volumeName: 'pvc-1' } };
  const rescue = { metadata: { name: 'rescue' }, spec: { local: { path: `${row.path}/data` } } };
  await t.rejects(orderRemoval(listing([claim]), row, [volume]), /belongs to the claim team.db/);
  await t.rejects(orderRemoval(listing(new Error('forbidden')), row, [volume]), /forbidden/);
  await t.rejects(orderRemoval(listing([]), row, [volume, rescue]), /rescue uses the directory/);
  await t.rejects(orderRemoval(listing([]), { ...row, status: 'Available' }, [volume]), /only a Released/);
});

t.test('the order has a precondition, and its refusal is reported', async (t) => {
  const client = listing([], {
    patch: ({ patch }, done) => done(new Error(`conflict at ${JSON.parse(patch).metadata.resourceVersion}`)),
    apply: () => [{ error: 'denied' }],
  });
  await t.rejects(orderRemoval(client, row, [volume]), /conflict at 7/);
  await t.rejects(orderRemoval(client, { ...row, status: 'Orphaned' }, []), /denied/);
});

t.test('neither a stuck node nor a failed read counts as removed', async (t) => {
  await t.rejects(waitForRemoval(listing([{ ...volume, status: { message: 'EIO' } }]), row, 0), /stays pending: EIO/);
  await t.rejects(waitForRemoval(listing(new Error('unavailable')), row, 0), /unavailable/);
});
