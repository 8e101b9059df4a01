import t from 'tap';
import { storageclasses } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import type { K3sConfig } from '../config/k3s/load.ts';
import { applyK3sObjects } from './k3s-objects.ts';

t.test('the class local-path stays while the API would refuse its successor', async (t) => {
  const client = new FakeClient();
  const key = { name: 'local-path' };
  client.seed(storageclasses, { metadata: key, provisioner: 'balsa.io/local-path', reclaimPolicy: 'Retain' });
  const apply = (): Promise<void> => applyK3sObjects(client, { localPath: '/data' } as K3sConfig);
  const { restore } = t.capture(client, 'create', () => Promise.reject(new Error('failed calling webhook')));
  await t.rejects(apply(), /failed calling webhook/);
  restore();
  await apply();
  t.match(await client.get(storageclasses, key), { reclaimPolicy: 'Retain', parameters: { path: '/data' } });
});
