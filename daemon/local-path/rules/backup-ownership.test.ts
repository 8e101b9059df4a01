import t from 'tap';
import { namespaces } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { grantBackup, isGranted } from './backup-ownership.ts';

t.test('two grants of one backup at the same time both succeed', async (t) => {
  const client = new FakeClient();
  client.seed(namespaces, { metadata: { name: 'shop', uid: 'shop-uid' } }, { metadata: { name: 'kube-system' } });
  await Promise.all(['first', 'second'].map((user) => grantBackup(client, 'shop', 'backup', user)));
  t.equal(await isGranted(client, 'shop-uid', 'backup'), true);
  t.equal(await isGranted(client, 'shop-uid', 'another-backup'), false);
});
