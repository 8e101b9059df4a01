import t from 'tap';
import { apiError } from '../../daemon/apimachinery/api-error.ts';
import { boundByController, selectedNode } from '../../daemon/apimachinery/volume-match.ts';
import { GrpcError, grpcStatus } from '../../daemon/transport/grpc/status.ts';
import {
  backupNamedBy,
  backupSource,
  sourceBackupAnnotation,
} from '../../daemon/volumes/operations/rules/operation.ts';
import { planClaim } from './claims.ts';

const backupOf = (id: string, isOfThisIncarnation = true) => ({ id, volume: 'pvc-1', origin: '', isOfThisIncarnation });
const original = { kind: 'PersistentVolumeClaim', name: 'original' };
const firstBackup = { ...backupSource, name: 'first' };

/** The plan for a claim that was deleted with its volume. */
function planFor(source: object | undefined, backups: object[], inTrash = {}) {
  const claim = {
    metadata: { namespace: 'shop', name: 'data', annotations: { [boundByController]: 'yes', [selectedNode]: 'a' } },
    spec: { volumeName: 'pvc-1', ...(source && { dataSource: source, dataSourceRef: source }) },
  };
  const api = {
    get: () => Promise.reject(apiError('NotFound', '')),
    backups: { list: async () => backups, trash: async () => inTrash },
  };
  return planClaim(api, claim, claim);
}

t.test('a claim keeps the data source of its manifest, and gets its last backup', async (t) => {
  for (const source of [original, firstBackup]) {
    const { object } = await planFor(source, [backupOf('last')]);
    t.same([object.spec, backupNamedBy(object)], [{ dataSource: source, dataSourceRef: source }, 'last']);
  }
});

t.test('a claim whose files are gone stays deleted, and the plan says what --no-backup would give it', async (t) => {
  t.match(
    (await planFor(original, [])).lacksFiles,
    /--no-backup, the claim asks for a new clone of the claim original/,
  );
});

t.test('the user chooses between a Live backup and an earlier consistent one', async (t) => {
  const live = { ...backupOf('live'), consistency: 'Live' };
  t.match((await planFor(undefined, [live, backupOf('steady')])).lacksFiles, /Choose one first: .* --into data$/);
  t.equal((await planFor(undefined, [live])).backup.id, 'live');
});

t.test('the files at the deletion come before any backup, unless they may not be whole or its own', async (t) => {
  const entry = { id: 't0000001', volume: 'pvc-1', node: 'b', trashCause: 'Deleted', origin: 'deleted claim' };
  const chosen = async (...entries: object[]) => (await planFor(undefined, [backupOf('last')], { entries })).backup.id;
  t.equal(await chosen(entry), entry.id);
  t.equal(await chosen(entry, { ...entry, id: 't0000002', node: 'a' }), 't0000002', "the copy on the claim's node");
  for (const change of [
    { trashCause: 'Replaced' },
    { volume: 'pvc-2' },
    { doubt: 'outdated' },
    { origin: 'unverified' },
  ])
    t.equal(await chosen({ ...entry, ...change }), 'last', JSON.stringify(change));
});

t.test('no older backup stands in for files that may be in a trash out of reach', async (t) => {
  const planWith = (node: string, volume: string) =>
    planFor(undefined, [backupOf('last')], { unavailable: [{ node, volume, reason: 'it is down' }] });
  await t.rejects(planWith('a', ''), /cannot come back now: it is down/);
  await t.rejects(planWith('b', 'pvc-1'), /cannot come back now: it is down/);
  t.equal((await planWith('b', '')).backup.id, 'last');
});

t.test("a claim's own backup comes before a newer one by a trial restore of the cluster", async (t) => {
  const { object } = await planFor(undefined, [backupOf('trial', false), backupOf('own')]);
  t.equal(object.spec.dataSourceRef.name, 'own');
});

t.test("a claim takes no volume that is another's, is being deleted, or cannot be read", async (t) => {
  const metadata = { namespace: 'shop', name: 'data' };
  const claim = { metadata: { ...metadata, annotations: { [boundByController]: 'yes' } }, spec: { volumeName: 'v' } };
  const planWith = (get: () => Promise<object>) => planClaim({ get, update: async () => ({}) } as never, claim, claim);
  const volume = (persistentVolumeReclaimPolicy: string, name = 'data') => {
    const spec = { persistentVolumeReclaimPolicy, claimRef: { ...metadata, name, uid: 'gone' } };
    return async () => ({ metadata: { resourceVersion: '1' }, spec });
  };
  for (const [get, cause] of [
    [volume('Retain', 'other'), /belongs to the claim shop\/other/],
    [volume('Delete'), /is being deleted/],
    [() => Promise.reject(new GrpcError(grpcStatus.permissionDenied, '')), /is not readable with your rights/],
  ] as const) {
    const { object, steps, notes } = await planWith(get);
    t.same([object.spec, steps], [{}, []]);
    t.match(notes, [cause]);
  }
  await t.rejects(
    planWith(() => Promise.reject(new Error('no server'))),
    /no server/,
  );
  const { object, steps } = await planWith(volume('Retain'));
  t.same([object.spec.volumeName, steps[0].wanted.spec.claimRef], ['v', metadata], 'a retained one is reserved');
});

t.test("what a user writes into a claim does not get it an earlier namespace's backup", async (t) => {
  const backup = { ...backupOf('0123abcd99'), origin: 'earlier namespace' };
  const api = {
    get: () => Promise.reject(apiError('NotFound', '')),
    backups: { list: async () => [backup], trash: async () => ({}) },
  };
  const backupFor = async (volumeName: string, phase: string, more = {}, uid = '2') => {
    const metadata = { namespace: 'shop', name: 'data', uid, annotations: { [boundByController]: 'yes', ...more } };
    const claim = { metadata, spec: { volumeName }, status: { phase } };
    return (await planClaim(api as never, claim, claim)).backup;
  };
  t.equal(await backupFor('pvc-1', 'Pending'), undefined);
  t.equal(await backupFor('pvc-1', 'Lost'), undefined);
  for (const id of ['', '0']) t.equal(await backupFor('pvc-2', 'Bound', { [sourceBackupAnnotation]: id }), undefined);
  t.equal(await backupFor('pvc-1', 'Bound'), backup, 'a claim that had the volume comes back with its namespace');
  t.equal(await backupFor('pvc-1', 'Lost', {}, '1'), backup);
  t.equal(await backupFor('pvc-2', 'Bound', { [sourceBackupAnnotation]: '0123abcd' }), backup);
});

t.test('a claim that only named the retained volume of an earlier claim does not get it', async (t) => {
  const metadata = { namespace: 'shop', name: 'data' };
  const spec = { persistentVolumeReclaimPolicy: 'Retain', claimRef: { ...metadata, uid: 'earlier' } };
  const api = { get: async () => ({ metadata: { resourceVersion: '1' }, spec }), update: async () => ({}) };
  for (const phase of ['Pending', 'Lost']) {
    const claim = { metadata: { ...metadata, uid: 'later' }, spec: { volumeName: 'v' }, status: { phase } };
    const { steps, notes } = await planClaim(api as never, claim, claim);
    t.same(steps, []);
    t.match(notes, [/belongs to another claim of that name/]);
  }
});
