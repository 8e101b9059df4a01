import t from 'tap';
import { nodes, persistentvolumeclaims, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { localPathObject } from '../../directories/rules/volume.ts';
import { changeState } from '../rules/backup-state.ts';
import { requestBackup } from './request-backup.ts';

t.test('only the users of a namespace that blocks an overdue prune are refused a backup', async (t) => {
  const client = new FakeClient();
  client.seed(nodes, {
    metadata: { name: 'a' },
    status: { conditions: [{ type: 'Ready', status: 'True' }] },
  });
  for (const namespace of ['busy', 'other']) {
    const claimRef = { namespace, name: 'data', uid: namespace };
    client.seed(persistentvolumeclaims, { metadata: claimRef, spec: { volumeName: namespace } });
    const place = { volume: namespace, node: 'a', path: `/a/${namespace}_${namespace}_data` };
    client.seed(persistentvolumes, { ...localPathObject(place, { claimRef }), status: { phase: 'Bound' } });
  }
  client.review = async (_, { spec }) => ({
    status: { allowed: spec.user === 'admin' || spec.resourceAttributes.namespace !== undefined },
  });
  await changeState(client, () => ({ prune: { roundsBehind: 3, blockedBy: ['busy'] } }));
  const config = { backupConfig: `${t.testdir({ file: 'repository: /r\npassword: p' })}/file` };
  const request = (name: string, namespace: string) =>
    requestBackup({ client, config }, { name, groups: [] }, { namespace, claim: 'data' });

  await t.rejects(request('user', 'busy'), /have kept the repository from being pruned/);
  t.match(await request('user', 'other'), { wasInFlight: false });
  t.match(await request('admin', 'busy'), { wasInFlight: false });
});
