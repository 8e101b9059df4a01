import t from 'tap';
import { withContents } from '../backups/volume-record.ts';
import { convertSteps } from './convert-steps.ts';

t.test('a conversion does not stop a pod whose files are in a VOLUME of its image', async (t) => {
  const volume = withContents({ metadata: {}, spec: {} }, { missed: [{ path: '/db', cause: 'image' }] });
  await t.rejects(convertSteps['Convert/Fill']({ volume, operation: {} }), /would delete the files in \/db/);
});
