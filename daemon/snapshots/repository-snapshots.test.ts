import { readdirSync } from 'node:fs';
import t from 'tap';
import { saveClusterSnapshot } from './repository-snapshots.ts';

t.test('a snapshot that breaks off or ends early never reaches restic, and leaves no file', async (t) => {
  const dataDir = t.testdir();
  const repository = { location: `${dataDir}/none`, password: 'p', env: {} };
  const save = (bytes) => saveClusterSnapshot(repository, { dataDir, facts: {}, take: () => bytes });
  async function* stream(error) {
    yield Buffer.alloc(4096 + 32);
    if (error) throw error;
  }
  await t.rejects(save(stream(new Error('EIO'))), /EIO/);
  await t.rejects(save(stream()), { name: 'SnapshotFileError' });
  t.same(readdirSync(dataDir), []);
});
