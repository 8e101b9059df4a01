import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { temporaryDirectory } from '../daemon/lib/testing/temporary-directory.ts';
import { findSourceCommit } from './source-commit.ts';

const directory = temporaryDirectory(t);
const env = { PATH: process.env['PATH'], HOME: directory };
const sh = (script: string): string =>
  execFileSync('sh', ['-ec', script], { cwd: directory, env, encoding: 'utf8' }).trim();
const commitAll = (name: string): string =>
  sh(
    `cd ${name}; git init -q; git add -A; git -c user.name=a -c user.email=a@localhost commit -qm All; git rev-parse HEAD`,
  );
const commitIn = (path: string) => findSourceCommit(join(directory, path, '/'));

for (const file of ['.gitattributes', 'scripts/exported-commit.txt'])
  cpSync(new URL(`../${file}`, import.meta.url), join(directory, 'clone', file));
writeFileSync(join(directory, 'clone/package.json'), '{ "name": "balsa", "version": "1.0.0" }');
const hash = commitAll('clone');

t.test('a checkout has the commit of its HEAD, and is dirty when a tracked file differs', async (t) => {
  sh('touch clone/untracked');
  t.strictSame(commitIn('clone'), { hash, isDirty: false });
  sh('echo >>clone/package.json');
  t.strictSame(commitIn('clone'), { hash, isDirty: true });
});

t.test('an export keeps the commit', async (t) => {
  sh('git -C clone archive --prefix=export/ HEAD | tar -x');
  t.strictSame(commitIn('export'), { hash, isDirty: false });
});

t.test("a dependency has its own commit, never its project's", async (t) => {
  sh('mkdir project; echo {} >project/package.json');
  commitAll('project');
  sh('cd project; npm install --silent --offline --no-audit --no-update-notifier "git+file://$HOME/clone"');
  t.strictSame(commitIn('project/node_modules/balsa'), { hash, isDirty: false });

  const packed = 'project/node_modules/packed';
  mkdirSync(join(directory, packed, 'dist'), { recursive: true });
  t.equal(commitIn(packed).hash, '');
  writeFileSync(join(directory, packed, 'dist/commit.json'), JSON.stringify({ hash, isDirty: true }));
  t.strictSame(commitIn(packed), { hash, isDirty: true });
});
