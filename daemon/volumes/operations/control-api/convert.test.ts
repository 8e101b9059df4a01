import t from 'tap';
import { ConvertRequest } from '../../../../proto/generated/balsa/control/v1/volumes.ts';
import { nodes, persistentvolumeclaims } from '../../../apimachinery/types/resources.ts';
import { withoutOperation } from '../rules/operation.ts';
import { changeVolume, requestOperation } from '../rules/operation-writes.ts';
import { requestConversion } from './convert.ts';
import { administrator, startVolumeApi } from './testing/objects.ts';

const { client, addNode, addClaim, addPod, operationOn } = await startVolumeApi(t);
const namespace = 'default';
await addNode('a');

const convert = (claim: string, fields: Partial<ConvertRequest> = {}, caller = administrator) =>
  requestConversion(client, caller, ConvertRequest.create({ claim, ...fields }));
const merge = { type: 'merge' } as const;

t.test('the claims that are backed up together are converted together', async (t) => {
  const annotated = { media: { 'balsa.io/backup-consistency': 'Live' }, cache: { 'balsa.io/backup': 'false' } };
  for (const name of ['db', 'wal', 'media', 'cache']) await addClaim(name);
  for (const [name, annotations] of Object.entries(annotated))
    await client.patch(persistentvolumeclaims, { namespace, name }, { metadata: { annotations } }, merge);
  await addPod('db', ['db', 'wal', 'media', 'cache']);

  const { conversions, pods } = await convert('db', { dryRun: true });
  const claims = conversions.map(({ operation }) => operation?.claim);
  t.same([claims, pods, await operationOn('db')], [['db', 'wal'], ['db'], undefined]);

  await convert('db', { size: '5Gi' });
  await t.rejects(convert('db', { size: '6Gi' }), /being converted to another size/);
  // As if the server had died between its two writes.
  await changeVolume(client, 'pvc-wal', withoutOperation);
  await convert('db');
  const [db, wal] = [await operationOn('db'), await operationOn('wal')];
  t.same([db?.size, wal?.size, wal?.id, wal?.group], ['5Gi', undefined, db?.id, ['pvc-db', 'pvc-wal']]);
});

t.test('a refused conversion begins on no claim', async (t) => {
  for (const name of ['one', 'two']) await addClaim(name);
  await addPod('bare', ['one', 'two'], {}, false);
  await t.rejects(convert('one', {}, { name: 'someone', groups: [] }), /cannot update/);
  for (const size of ['big', '-1Gi', '0']) await t.rejects(convert('one', { size }), /takes a quantity/);
  await t.rejects(convert('one'), /no controller would create pod default\/bare/);

  await client.patch(nodes, { name: 'a' }, { spec: { unschedulable: true } }, merge);
  await t.rejects(convert('one', { force: true }), /node a is cordoned/);
  await requestOperation(client, 'pvc-two', { type: 'Backup', orderedBy: 'test' });
  await t.rejects(convert('one', { force: true }), /is being backed up/);
  t.equal(await operationOn('one'), undefined);
});
