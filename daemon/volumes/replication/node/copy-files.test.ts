import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { rememberedBackups } from '../../backups/node/remembered-backups.ts';
import { removeDirectory } from '../../directories/node/backing.ts';
import { mountImageOf } from '../../directories/node/image.ts';
import { CopyFiles, copiesBeside } from './copy-files.ts';

function ordinaryVolume(t: Test) {
  const root = t.testdir({ '.balsa-images': { 'pvc-1.11111111': { image: 'blocks', mount: {} } } });
  const path = join(root, 'pvc-1_default_db');
  symlinkSync('.balsa-images/pvc-1.11111111/mount/files', path);
  return { path, images: join(root, '.balsa-images'), copy: new CopyFiles({ id: 'aaaaaaaa', path }) };
}

for (const renames of [0, 1, 2])
  t.test(`an image becomes the first copy, after a crash that followed ${renames} renames`, async (t) => {
    const { images, copy } = ordinaryVolume(t);
    if (renames >= 1) renameSync(join(images, 'pvc-1.11111111'), copy.directory);
    if (renames >= 2) renameSync(join(copy.directory, 'image'), copy.dataFile);
    await copy.adoptImage();
    t.same([readFileSync(copy.dataFile, 'utf8'), await copy.linkState()], ['blocks', 'ThisCopy']);
    t.equal(await copy.read(), undefined, 'it is not whole without its count');

    await copy.saveDecisions(0);
    await copy.saveDecisions(12);
    t.same(await copy.read(), { decisions: 12, imageBytes: 6 });
    t.same(readdirSync(copy.directory), ['decisions-12', 'mount', 'replica']);
  });

t.test('the code of ordinary volumes neither mounts, adopts nor deletes a copy', async (t) => {
  const { path, copy } = ordinaryVolume(t);
  await copy.adoptImage();
  t.match(await mountImageOf(path), /is a copy of a replicated volume/);
  await t.rejects(new CopyFiles({ id: 'bbbbbbbb', path }).adoptImage(), /not an ordinary file-backed volume/);
  await removeDirectory(path);
  t.same([await copy.linkState(), existsSync(copy.dataFile)], ['Absent', true]);
});

t.test('a copy has the memory of its backups inside, so that it follows a failover', async (t) => {
  const { path, copy } = ordinaryVolume(t);
  await copy.adoptImage();
  writeFileSync(join(copy.mountPoint, 'backups'), '1\nof-the-peer\n');
  t.same(await rememberedBackups(path, '1'), ['of-the-peer']);
});

t.test("the deletion of a former copy spares the volume's present files", async (t) => {
  const { path, images, copy } = ordinaryVolume(t);
  mkdirSync(copy.directory);
  writeFileSync(copy.dataFile, 'old');
  t.same(
    (await copiesBeside(path)).map(({ id }) => id),
    [copy.id],
  );
  await copy.remove();
  t.same([readdirSync(images), await copy.linkState()], [['pvc-1.11111111'], 'OtherFiles']);
});
