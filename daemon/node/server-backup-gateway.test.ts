import { join } from 'node:path';
import t from 'tap';
import { nodes, persistentvolumes } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { locationDigestOf } from '../config/backup-config.ts';
import { issueToken } from '../volumes/backups/rules/gateway-token.ts';
import { localPathObject } from '../volumes/directories/rules/volume.ts';
import { requestOperation } from '../volumes/operations/rules/operation-writes.ts';
import { accessFor } from './server-backup-gateway.ts';

t.test("a job's token opens only the repository for which it was issued", async (t) => {
  const client = new FakeClient();
  client.seed(nodes, { metadata: { name: 'a' } });
  const volume = localPathObject({ volume: 'v', node: 'a', path: '/volumes/v_ns_claim' }, {});
  client.seed(persistentvolumes, { ...volume, status: { phase: 'Bound' } });
  const { id, step } = await requestOperation(client, 'v', { type: 'Backup', orderedBy: 'test' });
  const grant = { node: 'a', volume: 'v', operation: id, step, folder: 'volume-v', keyId: '1' };
  const token = issueToken('secret', { ...grant, location: locationDigestOf({ location: '/old' }) });

  const directory = t.testdir({ old: 'repository: /old\npassword: a', new: 'repository: /new\npassword: a' });
  const accessWith = (file: string) =>
    accessFor({ client, config: { backupConfig: join(directory, file) }, secret: () => 'secret' }, token);
  t.match(await accessWith('old'), { repository: { location: '/old/volume-v' } });
  t.equal(await accessWith('new'), undefined);
});
