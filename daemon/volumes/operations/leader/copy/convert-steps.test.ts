import t from 'tap';
import { persistentvolumes } from '../../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../../client/testing/fake-client.ts';
import { withContents } from '../../../backups/leader/volume-record.ts';
import { localPathObject } from '../../../directories/rules/volume.ts';
import { asFileBacked } from '../../rules/conversion.ts';
import { operationOf } from '../../rules/operation.ts';
import { withOperation } from '../../rules/operation-writes.ts';
import { convertSteps } from './convert-steps.ts';

const place = { volume: 'pvc-1', node: 'a', path: '/disk/pvc-1_default_db' };

t.test('a conversion does not stop a pod whose files are in a VOLUME of its image', async (t) => {
  const volume = withContents({ metadata: {}, spec: {} }, { missed: [{ path: '/db', cause: 'image' }] });
  await t.rejects(convertSteps['Convert/Fill']({ volume, operation: {} }), /would delete the files in \/db/);
});

t.test('a change of replicas keeps an enforced size, even of a full volume', async (t) => {
  async function settledSize(volume, replicas) {
    const operation = { id: '1', type: 'Convert', step: 'Fill', replicas, source: place, target: place, generation: 2 };
    const client = new FakeClient();
    await client.create(persistentvolumes, withOperation(volume, operation));
    const jobs = [{ size: { usedBytes: 63 * 2 ** 20 } }];
    const runJob = async () => jobs.pop() ?? Promise.reject(new Error('the copy begins'));
    const context = { client, volume, operation, runJob, signal: new AbortController().signal };
    await t.rejects(convertSteps['Convert/Fill'](context), /the copy begins/);
    return operationOf(await client.get(persistentvolumes, { name: place.volume }))?.size;
  }

  const plain = localPathObject(place, { capacity: { storage: '64Mi' } });
  t.equal(await settledSize(plain, 2), '1Gi');
  for (const replicas of [1, 2]) t.equal(await settledSize(asFileBacked(plain, '64Mi'), replicas), '64Mi');
});
