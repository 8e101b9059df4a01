import fs, { existsSync, readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { beforeFileCall, failWith } from '../../daemon/lib/testing/file-faults.ts';
import { archiveCommand, removeArchive } from './archive.ts';

t.test("an uninstall that fails can be repeated, and leaves others' files", async (t) => {
  const root = t.testdir({
    etc: { systemd: { system: { 'balsad.service': `ExecStart=${archiveCommand('balsad')}` } } },
    opt: { bin: { kubectl: '' }, balsa: { 'release-newest': {}, 'release-oldest': {}, notes: '' } },
  });
  const namesIn = (directory: string) => readdirSync(join(root, directory)).sort();
  symlinkSync('release-newest', join(root, 'opt/balsa/current'));
  for (const name of ['balsad', 'balsactl']) symlinkSync(archiveCommand(name), join(root, 'opt/bin', name));
  for (const stuck of ['release-oldest', 'bin/balsad'])
    await t.test(stuck, async (t) => {
      beforeFileCall(t, fs, 'rmSync', failWith('EIO', stuck));
      t.throws(() => removeArchive(root), { code: 'EIO' });
      t.ok(namesIn('opt/bin').includes('balsactl') && existsSync(join(root, 'opt/balsa/current')));
      t.same(namesIn('etc/systemd/system'), ['balsad.service']);
    });
  removeArchive(root);
  t.same(['opt/bin', 'opt/balsa', 'etc/systemd/system'].map(namesIn), [['kubectl'], ['notes'], []]);
});
