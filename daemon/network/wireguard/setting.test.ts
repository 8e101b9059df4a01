import t from 'tap';
import { nodes } from '../../apimachinery/types/resources.ts';
import { readEncryptionSetting } from '../../client/encryption-setting.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { writeEncryptionSetting } from './setting.ts';

t.test('encryption stays off if it would cut a node off', async (t) => {
  const client = new FakeClient();
  const status = { addresses: [{ type: 'InternalIP', address: '10.244.200.2' }] };
  client.seed(nodes, { metadata: { name: 'a' }, spec: { podCIDR: '10.244.0.0/24' }, status });
  await t.rejects(writeEncryptionSetting(client, 'wireguard', '10.244.0.0/16'), /the node at 10.244.200.2/);
  t.equal(await readEncryptionSetting(client), undefined);
});
