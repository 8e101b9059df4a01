import t from 'tap';
import { namespaces } from '../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { grantBackup, isGranted } from './backup-ownership.ts';

t.test('two grants of one backup at the same time both succeed', async (t) => {
  const client = new FakeClient();
  client.seed(namespaces, { metadata: { name: 'shop', uid: 'shop-uid' } }, { metadata: { name: 'kube-system' } });
  await Promise.all(['first', 'second'].map((user) => grantBackup(client, 'shop', 'backup', user)));
  t.equal(await isGranted(client, 'shop-uid', 'backup'), true);
  t.equal(await isGranted(client, 'shop-uid', 'another-backup'), false);
});

t.test('a grant that exists is repeated without a write', async (t) => {
  const client = new FakeClient();
  client.seed(namespaces, { metadata: { name: 'shop', uid: 'shop-uid' } }, { metadata: { name: 'kube-system' } });
  await grantBackup(client, 'shop', 'backup', 'first');
  client.create = () => Promise.reject(new Error('the store is full'));
  await t.resolves(grantBackup(client, 'shop', 'backup', 'second'));
  await t.rejects(grantBackup(client, 'shop', 'another-backup', 'second'), /the store is full/);
});
