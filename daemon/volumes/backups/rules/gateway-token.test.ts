import t from 'tap';
import { nodes, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { localPathObject } from '../../directories/rules/volume.ts';
import { changeVolume, failed, requestOperation, withOperation } from '../../operations/rules/operation-writes.ts';
import { grantOf, issueToken } from './gateway-token.ts';

async function backupInFlight() {
  const client = new FakeClient();
  client.seed(nodes, { metadata: { name: 'a' } }, { metadata: { name: 'b' } });
  const volume = localPathObject({ volume: 'v', node: 'a', path: '/volumes/v_ns_claim' }, {});
  client.seed(persistentvolumes, { ...volume, status: { phase: 'Bound' } });
  const operation = await requestOperation(client, 'v', { type: 'Backup', orderedBy: 'test' });
  const grant = { node: 'a', volume: 'v', operation: operation.id, step: 'BackUp', folder: 'volume-v', keyId: '1' };
  return { client, operation, grant, token: issueToken('secret', grant) };
}

t.test('a token counts only as a server has issued it, for the node and the step in flight', async (t) => {
  const { client, grant, token } = await backupInFlight();
  t.same(await grantOf(client, 'secret', token), grant);
  const [otherPayload] = issueToken('secret', { ...grant, folder: 'volume-other' }).split('.');
  const refused = [
    ...['', '.', token.slice(0, -1), `${otherPayload}.${token.split('.')[1]}`, issueToken('guess', grant)],
    ...[{ node: 'b' }, { step: 'Fill' }, { operation: 'x' }, { volume: 'x' }].map((change) =>
      issueToken('secret', { ...grant, ...change }),
    ),
  ];
  for (const each of refused) t.equal(await grantOf(client, 'secret', each), undefined);
});

t.test('a token ends with its step, and with the removal of its node', async (t) => {
  const cancelled = await backupInFlight();
  await changeVolume(cancelled.client, 'v', (volume) => withOperation(volume, failed(cancelled.operation, 'x')));
  t.equal(await grantOf(cancelled.client, 'secret', cancelled.token), undefined);
  const removed = await backupInFlight();
  await removed.client.delete(nodes, { name: 'a' });
  t.equal(await grantOf(removed.client, 'secret', removed.token), undefined);
});
