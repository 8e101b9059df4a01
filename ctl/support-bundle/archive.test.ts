import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { checkDestination, saveArchive } from './archive.ts';

t.test('a file is replaced only when asked, also if it appears during the collection', async (t) => {
  const directory = t.testdir({ taken: 'mine', folder: {} });
  const file = join(directory, 'taken');
  t.throws(() => checkDestination(file, false), /exists: .*--force/);
  t.throws(() => saveArchive(file, Buffer.from('new'), false), /exists/);
  t.equal(readFileSync(file, 'utf8'), 'mine');
  t.throws(() => checkDestination(join(directory, 'folder'), true), /not a regular file/);
  t.throws(() => checkDestination(join(directory, 'absent/file'), true), /cannot write/);
  t.throws(() => checkDestination(join(file, 'below'), true), /cannot write.*ENOTDIR/);

  saveArchive(file, Buffer.from('new'), true);
  t.same([readFileSync(file, 'utf8'), statSync(file).mode & 0o777], ['new', 0o600]);
  t.same(readdirSync(directory).sort(), ['folder', 'taken']);
});
