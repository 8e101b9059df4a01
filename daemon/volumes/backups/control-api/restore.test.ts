import t from 'tap';
import { node, pod } from '../../../apimachinery/testing/objects.ts';
import { nodes, persistentvolumeclaims, persistentvolumes, pods } from '../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { freeSpaceAnnotation } from '../../directories/rules/free-space.ts';
import { localPathObject } from '../../directories/rules/volume.ts';
import { cancelOperation } from '../../operations/control-api/operations.ts';
import { operationOf } from '../../operations/rules/operation.ts';
import { changeVolume, withOperation } from '../../operations/rules/operation-writes.ts';
import { latestOf, othersBeside, requireNoChoice, whyNoBackup } from './choose-backup.ts';
import { requestRestore } from './restore.ts';

const namespace = 'default';
const backup = { id: 'backup', time: new Date(0), usedBytes: '1000', origin: '' };

function setUp() {
  const client = new FakeClient();
  const disks = JSON.stringify([{ directories: ['/a'], freeBytes: 2 ** 20 }]);
  client.seed(nodes, node('a', { annotations: { [freeSpaceAnnotation]: disks } }));
  const claimOf = (name: string) => ({ metadata: { namespace, name, uid: name }, spec: { volumeName: 'pvc-1' } });
  client.seed(persistentvolumeclaims, claimOf('data'), claimOf('other'));
  const local = { volume: 'pvc-1', node: 'a', path: '/a/pvc-1_default_data' };
  const volume = localPathObject(local, { claimRef: claimOf('data').metadata });
  client.seed(persistentvolumes, { ...volume, status: { phase: 'Bound' } });
  const request = { namespace, claim: 'data' };
  return {
    client,
    local,
    restore: (fields = {}) => requestRestore(client, client.identity, { ...request, backup, ...fields }),
    cancel: (id = '') => cancelOperation(client, client.identity, { ...request, id }),
    operation: async () => operationOf(await client.get(persistentvolumes, { name: 'pvc-1' })),
    amend: (fields: object) =>
      changeVolume(client, 'pvc-1', (volume) => withOperation(volume, { ...operationOf(volume), ...fields })),
  };
}

t.test('a restore that is refused, or only tried, orders nothing', async (t) => {
  const { client, local, restore, operation } = setUp();
  await t.rejects(
    restore({ claim: 'other' }),
    /default\/other has no volume yet.*delete the claim.*--into other/,
    "it names another claim's volume",
  );
  await t.rejects(restore({ target: { ...local, node: 'b' } }), /node b is gone/);
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  client.seed(pods, pod('bare', { nodeName: 'a', volumes }));
  await t.rejects(restore(), /no controller would create pod default\/bare again/);
  t.same((await restore({ force: true, dryRun: true })).pods, ['bare']);
  const large = { ...backup, usedBytes: String(2 ** 30) };
  await t.resolves(
    restore({ backup: large, force: true, dryRun: true }),
    "the node's last report of its space decides nothing",
  );
  t.equal(await operation(), undefined);

  await restore({ force: true });
  await t.rejects(restore({ force: true, backup: { ...backup, id: 'another' } }), /is being restored: wait/);
  t.match(await operation(), { type: 'Restore', backup: 'backup' });
});

t.test('a cancellation never takes away the only files, or committed ones', async (t) => {
  for (const [fields, refusal] of [
    [{ step: 'Commit' }, /too late to cancel/],
    [{ step: 'CleanUp' }, /too late to cancel/],
    [{ volumeUid: undefined }, /has no other files: delete it/],
    [{ type: 'Import' }, /has no other files.*volume accept/],
  ] as const) {
    const { restore, amend, cancel, operation } = setUp();
    await restore();
    await amend(fields);
    await t.rejects(cancel(), refusal);
    t.not((await operation()).step, 'Undo');
  }
  const { restore, cancel } = setUp();
  await restore();
  await t.rejects(cancel('an-earlier-one'), /has no such backup, restore or move in flight/);
  t.match(await cancel(), { step: 'Undo', error: 'cancelled by test' });
});

t.test("another cluster's backup is not a claim's latest", async (t) => {
  const [foreign, earlier] = [{ origin: 'other cluster' }, { origin: 'deleted claim' }];
  t.equal(latestOf([foreign]), undefined);
  t.equal(latestOf([foreign, earlier]), earlier);
  t.equal(latestOf([foreign, earlier, backup]), backup);
  const why = (claim) => whyNoBackup([{ ...foreign, claim: 'db', id: '0123456789' }], { namespace, claim }, '');
  t.match(why('db'), /only backups of another cluster.* --backup 01234567$/, 'but the refusal names it');
  t.match(why('other'), 'has no backup');
});

t.test('a restore names the other backups that may be meant, or needed', async (t) => {
  const of = (id: string, facts: object) => ({ ...backup, id, operation: id, claim: 'db', claimUid: '2', ...facts });
  const all = [
    of('live', { consistency: 'Live' }),
    of('table', { operation: 'both', volume: 'a', group: '2' }),
    of('log', { operation: 'both', volume: 'b', group: '2', claim: 'wal', claimUid: '3' }),
    of('deleted', { claimUid: '1', origin: 'deleted claim' }),
  ];
  const others = (chosen, isNamed) =>
    othersBeside(all, chosen, isNamed).map(({ backup, relation }) => `${backup.id}: ${relation}`);
  t.same(others(all[0], false), ['deleted: earlier claim']);
  t.same(others(all[1], true), ['log: same moment']);
  t.same(others(all[3], false), []);
});

t.test(
  'a Live backup is not the default while a consistent one exists, unless the claim has asked for it',
  async (t) => {
    const of = (id: string, consistency: string) => ({ ...backup, id, consistency, time: new Date(0) });
    const [live, earlierLive, instant] = [of('new', 'Live'), of('middle', 'Live'), of('old', 'Instant')];
    const chooseAmong = (...backups) => requireNoChoice(backups, backups[0]);
    t.throws(
      () => chooseAmong(live, earlierLive, instant),
      /consistent backup, add --backup old .*latest, add --backup new/,
    );
    t.doesNotThrow(() => chooseAmong(live, earlierLive));
    t.doesNotThrow(() => chooseAmong({ ...live, acceptsLive: 'true' }, instant));
  },
);
