import t from 'tap';
import { localPathObject, orphansAnnotation } from '../../daemon/volumes/directories/rules/volume.ts';
import { listingControl } from '../client/testing/listing-control.ts';
import { accept } from './accept.ts';
import { remove, requestRemoval, waitForRemoval } from './remove.ts';

const row = { volume: 'pvc-1', node: 'n1', path: '/v/pvc-1_team_db', status: 'Released', claim: '', reclaimPolicy: '' };
const volume = { metadata: { name: 'pvc-1', resourceVersion: '7' }, spec: { hostPath: { path: row.path } } };

/** A server that answers each list of claims or volumes with `items`, and can do nothing else but `more`. */
const listing = (items: object[] | Error, more = {}) =>
  listingControl({ persistentvolumeclaims: items, persistentvolumes: items }, more);

t.test('a volume that may be in use is not removed', async (t) => {
  const claim = { metadata: { namespace: 'team', name: 'db' }, spec: { volumeName: 'pvc-1' } };
  const rescue = { metadata: { name: 'rescue' }, spec: { local: { path: `${row.path}/data` } } };
  await t.rejects(requestRemoval(listing([claim]), row, [volume]), /belongs to the claim team.db/);
  const pending = { metadata: { ...claim.metadata, uid: '1' }, spec: {} };
  await t.rejects(
    requestRemoval(listing([pending]), { ...row, status: 'Orphaned' }, []),
    /belongs to the claim team.db/,
  );
  await t.rejects(requestRemoval(listing(new Error('forbidden')), row, [volume]), /forbidden/);
  await t.rejects(requestRemoval(listing([]), row, [volume, rescue]), /rescue uses the directory/);
  await t.rejects(requestRemoval(listing([]), { ...row, status: 'Available' }, [volume]), /only a Released/);
});

t.test('the order has a precondition, and its refusal is reported', async (t) => {
  const client = listing([], {
    patch: ({ patch }) => Promise.reject(new Error(`conflict at ${JSON.parse(patch).metadata.resourceVersion}`)),
    apply: () => [{ error: 'denied' }],
  });
  await t.rejects(requestRemoval(client, row, [volume]), /conflict at 7/);
  await t.rejects(requestRemoval(client, { ...row, status: 'Orphaned' }, []), /denied/);
});

t.test('neither a stuck node nor a failed read counts as removed', async (t) => {
  await t.rejects(waitForRemoval(listing([{ ...volume, status: { message: 'EIO' } }]), row, 0), /stays pending: EIO/);
  await t.rejects(waitForRemoval(listing(new Error('unavailable')), row, 0), /unavailable/);
});

const reporting = (name: string, path: string) => ({
  metadata: { name, annotations: { [orphansAnnotation]: JSON.stringify([path]) } },
});
const bound = { ...localPathObject(row, {}), status: { phase: 'Bound' } };

t.test('no directory is removed on a guess', async (t) => {
  const twice = listingControl({ nodes: [reporting('n1', row.path), reporting('n2', row.path)] });
  await t.rejects(remove(twice, 'pvc-1', 0, {}), /n1 and n2 both have pvc-1: choose one with --node/);
  const split = listingControl({ nodes: [reporting('n2', '/other/pvc-1_team_db')], persistentvolumes: [bound] });
  await t.rejects(remove(split, 'pvc-1', 0, { node: 'n2' }), /pvc-1 has another directory/);
});

t.test("a volume's data is given up only while its node reports it missing", async (t) => {
  const healthy = listingControl({ persistentvolumes: [bound] });
  await t.rejects(accept(healthy, 'pvc-1', 0, {}), /n1 does not report pvc-1 as missing: nothing was changed/);
  await t.rejects(accept(healthy, 'pvc-1', 0, { node: 'n2' }), /n2 reports no copy of pvc-1/);
});
