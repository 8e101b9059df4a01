import { chmodSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { isDiskFull, replaceFile } from '../../../daemon/lib/replace-file.ts';
import { mountTmpfs } from '../../harness/tmpfs.ts';

t.test('on a full disk a file keeps its content, and writing the same content succeeds', async (t) => {
  const disk = mountTmpfs(t, 'size=64k');
  const file = join(disk, 'config');
  t.equal(replaceFile(file, 'old', 0o600), true);
  chmodSync(file, 0o644);
  replaceFile(file, 'old', 0o600);
  t.equal(statSync(file).mode & 0o777, 0o600, 'permissions that are too wide are corrected');

  t.ok(isDiskFull(t.throws(() => writeFileSync(join(disk, 'filler'), Buffer.alloc(1 << 20)), { code: 'ENOSPC' })));
  t.equal(replaceFile(file, 'old', 0o600), false);
  t.throws(() => replaceFile(file, 'new', 0o600), { code: 'ENOSPC', message: /config\.new/ });
  t.equal(readFileSync(file, 'utf8'), 'old');
  t.same(readdirSync(disk).sort(), ['config', 'filler']);
});
