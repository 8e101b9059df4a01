import { mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { makeDirectory } from './backing.ts';

t.test("a new directory of volumes is closed to the host's users, and no other is", async (t) => {
  const root = t.testdir();
  const modeOf = (path: string) => statSync(join(root, path)).mode & 0o777;
  mkdirSync(join(root, 'given'));
  for (const parent of ['given', 'disk/new'])
    await makeDirectory(join(root, parent, 'volume'), { metadata: { name: 'volume' }, spec: {} });
  t.equal(modeOf('disk/new'), 0o700);
  t.same(['disk', 'given', 'disk/new/volume'].map(modeOf), Array(3).fill(0o777 & ~process.umask()));
});
