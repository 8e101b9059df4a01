import { mkdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t from 'tap';
import { CallQueue } from '../../../lib/isolated-files/call-queue.ts';
import { startingWith } from '../../../lib/testing/starting-with.ts';
import { makeDirectory, removeDirectory } from './backing.ts';
import { identityFile, removeIdentity, writeIdentity } from './identity.ts';
import { imageIn, removeImage } from './image.ts';

t.test("a new directory of volumes is closed to the host's users, and no other is", async (t) => {
  const root = t.testdir();
  const modeOf = (path: string) => statSync(join(root, path)).mode & 0o777;
  mkdirSync(join(root, 'given'));
  for (const parent of ['given', 'disk/new'])
    await makeDirectory(join(root, parent, 'volume'), { metadata: { name: 'volume' }, spec: {} });
  t.equal(modeOf('disk/new'), 0o700);
  t.same(['disk', 'given', 'disk/new/volume'].map(modeOf), Array(3).fill(0o777 & ~process.umask()));
});

t.test('the removal of a directory, an image or an identity ends with a sync of its parent', async (t) => {
  const root = t.testdir({ volume: {}, image: {} });
  const [path, directory] = [join(root, 'volume'), join(root, 'image')];
  await writeIdentity({ path }, 1);
  const sent = t.capture(CallQueue.prototype, 'send', CallQueue.prototype.send);
  for (const [name, parent, remove] of [
    ['directory', root, () => removeDirectory(path)],
    ['image', root, () => removeImage({ ...imageIn(directory), mountPoint: directory, files: directory })],
    ['identity', dirname(identityFile(path)), () => removeIdentity({ path })],
  ]) {
    await remove();
    const calls = sent().map(({ args }) => args);
    t.has(calls.slice(-3), [['open', [parent, 0]], startingWith('fsync'), startingWith('close')], name);
  }
});
