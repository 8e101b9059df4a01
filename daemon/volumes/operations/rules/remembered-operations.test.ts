import t from 'tap';
import { generationOf, localPathObject } from '../../directories/rules/volume.ts';
import { blockingOperationOf, operationOf } from './operation.ts';
import { withOperation } from './operation-writes.ts';
import { withoutRememberedOperation } from './remembered-operations.ts';
import { stepsOf } from './step-table.ts';

const place = { volume: 'pvc-1', node: 'a', path: '/volumes/pvc-1_default_data' };
const plain = localPathObject(place, {});
plain.metadata.uid = 'uid';
const remembered = (fields: object) =>
  withOperation(plain, { id: 'x', volumeUid: 'uid', source: place, target: place, generation: 2, ...fields });

t.test('a remembered operation never gets to replace or delete files', async (t) => {
  t.equal(withoutRememberedOperation(plain), plain);
  for (const [type, steps] of Object.entries(stepsOf))
    for (const step of steps) {
      const isSafe = ['BackUp', 'Commit', 'CleanUp'].includes(step);
      const expected = isSafe ? { step } : { step: 'Undo', keepsInstalled: true, error: /restored or reset/ };
      t.match(operationOf(withoutRememberedOperation(remembered({ type, step }))), expected, `${type} at ${step}`);
    }
});

t.test('a new volume is not filled again, and takes only files that were installed', async (t) => {
  const voided = withoutRememberedOperation(remembered({ type: 'Clone', step: 'Fill', volumeUid: undefined }));
  t.same([blockingOperationOf(voided), generationOf(voided)], [undefined, 2]);
});
