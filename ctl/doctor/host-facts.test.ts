import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { measureSync } from './host-facts.ts';

t.test('the measurement of a disk leaves no file', async (t) => {
  const directory = t.testdir();
  t.equal(measureSync(directory, 2)?.length, 2);
  t.same(readdirSync(directory), []);
});

// A directory's mode does not stop root, and Debian 13's Node.js cannot change its user.
t.test('a data directory that cannot be entered is a finding, not an error', async (t) => {
  const directory = t.testdir({ loop: t.fixture('symlink', 'loop'), file: '' });
  for (const name of ['loop', 'file']) t.equal(measureSync(join(directory, name), 2), undefined, name);
});
