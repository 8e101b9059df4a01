import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import t from 'tap';
import { projectRoot } from './lib/project-files.ts';

t.test('a licence of Node.js is refused for a package without Node.js', async (t) => {
  const args = [join(projectRoot, 'scripts/package.mjs'), '--node-licence=LICENSE', '--no-build', '--out', t.testdir()];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  t.equal(status, 1);
  t.match(stderr, /Error: --node-licence needs --with-node/);
});
