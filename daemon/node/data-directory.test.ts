import { chmodSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { createLogger } from '../lib/logger.ts';
import { makePrivateDataDirectory, ownEntries } from './data-directory.ts';

t.test("an open data directory is closed, but not other programs' files", async (t) => {
  const root = t.testdir({ own: { 'lost+found': {}, 'notes.txt': '' }, shared: { www: {}, kubelet: {} } });
  for (const path of ['own', 'shared', 'shared/www', 'shared/kubelet']) chmodSync(join(root, path), 0o755);
  for (const path of ['own', 'shared'])
    await makePrivateDataDirectory(join(root, path), createLogger('test', 'silent'));
  const mode = (path: string): number => statSync(join(root, path)).mode & 0o777;
  for (const path of ['own', 'shared/kubelet', 'shared/local-path']) t.equal(mode(path), 0o700, path);
  for (const path of ['shared', 'shared/www']) t.equal(mode(path), 0o755, path);
  chmodSync(join(root, 'shared/local-path'), 0o755);
  await makePrivateDataDirectory(join(root, 'shared'), createLogger('test', 'silent'));
  t.equal(mode('shared/local-path'), 0o700, 'an existing directory of volumes');
});

t.test("every documented entry but the user's counts as balsad's, which --clean removes from a disk", async (t) => {
  const page = readFileSync(new URL('../../docs/reference/data-directory.md', import.meta.url), 'utf8');
  const paths = page.match(/^\| `[^|]+/gm).flatMap((cell) => cell.match(/[^|`, ]+/g));
  const names = paths.map((path) => path.split('/')[0].replace('<time>', '2026-01-05T06-00-00'));
  t.same(
    names.filter((name) => !ownEntries.test(name)),
    ['manifests', 'static', 'images'],
  );
});
