import t from 'tap';
import { VolumeBackup } from '../../../../proto/generated/balsa/control/v1/backups.ts';
import { node } from '../../../apimachinery/testing/objects.ts';
import { nodes, persistentvolumeclaims, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { localPathObject } from '../../directories/rules/volume.ts';
import { operationOf, withoutOperation } from '../../operations/rules/operation.ts';
import { changeVolume, requestOperation } from '../../operations/rules/operation-writes.ts';
import { requestGroupRestore } from './restore-group.ts';

const namespace = 'default';
const names = ['table', 'wal'];

function setUp() {
  const client = new FakeClient();
  client.seed(nodes, node('a'));
  for (const name of names) {
    const metadata = { namespace, name, uid: name };
    client.seed(persistentvolumeclaims, { metadata, spec: { volumeName: name } });
    const volume = localPathObject(
      { volume: name, node: 'a', path: `/a/${name}_default_${name}` },
      { claimRef: metadata },
    );
    client.seed(persistentvolumes, { ...volume, status: { phase: 'Bound' } });
  }
  const backups = names.map((claim) => VolumeBackup.create({ namespace, claim, id: `of-${claim}` }));
  const request = { namespace, force: false, dryRun: false, claimUids: names };
  return {
    client,
    restore: () => requestGroupRestore(client, client.identity, backups, request),
    operations: async () => (await client.list(persistentvolumes)).items.map(operationOf),
  };
}

const forbid = (field: string, value: string) => (client: FakeClient) => {
  client.review = async (_, review) => ({
    ...review,
    status: { allowed: review.spec.resourceAttributes[field] !== value },
  });
};

const refusals = {
  'may not be deleted by the user': [forbid('name', 'wal'), /cannot delete resource "persistentvolumeclaims".*wal/],
  'has pods that the user may not delete': [forbid('resource', 'pods'), /cannot delete resource "pods"/],
  'was deleted after the dry run': [
    (client) => client.delete(persistentvolumeclaims, { namespace, name: 'wal' }),
    /created or deleted meanwhile/,
  ],
  'is being restored alone': [
    (client) => requestOperation(client, 'wal', { type: 'Restore', backup: 'of-wal', orderedBy: 'test' }),
    /wal is being restored/,
  ],
} as const;

for (const [situation, [arrange, error]] of Object.entries(refusals))
  t.test(`no claim is restored if the second ${situation}`, async (t) => {
    const { client, restore, operations } = setUp();
    await arrange(client);
    await t.rejects(restore(), error);
    t.equal((await operations())[0], undefined);
  });

t.test('a repeated request completes one that reached only the first volume', async (t) => {
  const { client, restore, operations } = setUp();
  await restore();
  const [{ id }] = await operations();
  await changeVolume(client, 'wal', withoutOperation);
  await restore();
  t.match(
    await operations(),
    names.map((name) => ({ id, group: names, backup: `of-${name}` })),
  );
});

t.test('a request that cannot be written to the second volume is taken back from the first', async (t) => {
  const { client, restore, operations } = setUp();
  const update = client.update.bind(client);
  client.update = (resource, object) =>
    object.metadata.name === 'wal' ? Promise.reject(new Error('refused')) : update(resource, object);
  await t.rejects(restore(), /refused/);
  t.equal((await operations())[0].step, 'Undo');
});
