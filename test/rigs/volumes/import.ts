// The import of a volume of another cluster, whose files are on the administrator's host.
import assert from 'node:assert/strict';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { directoryNameOf, importedVolume } from '../../../ctl/migrate/volumes/imported-volume.ts';
import { claim, manifestOf } from '../../harness/volumes.ts';
import { assertHasRows, Database } from './database.ts';
import type { Operation } from './operations.ts';

let count = 0;

export const importVolume: Operation['prepare'] = async (site, original, source, random) => {
  const database = new Database(site, `imported${++count}`);
  const [name, path, target] = [`pvc-${database.name}`, join(site.scratch, database.name), random.pick(site.machines)];
  const rows = [...original.acknowledged];
  mkdirSync(path);
  await original.dumpFilesTo(path);
  const manifest = manifestOf(path);
  const volume = {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name, annotations: { 'pv.kubernetes.io/provisioned-by': 'rancher.io/local-path' } },
    spec: {
      capacity: { storage: '200Mi' },
      accessModes: ['ReadWriteOnce'],
      storageClassName: 'local-path',
      persistentVolumeReclaimPolicy: 'Delete',
      claimRef: { namespace: 'default', name: database.claim },
      local: { path },
    },
  };
  const targetPath = join(target.volumesDirectory, directoryNameOf(volume));
  const waiting = importedVolume({ volume, from: { node: 'old', path } }, target.name, targetPath);
  const wanting = claim(database.claim);
  Object.assign(wanting.spec, { volumeName: name });
  await site.server.apply(wanting);
  // Its pod is there throughout, and must not start on a part of the files.
  await database.deploy();
  return {
    database,
    source,
    target,
    async run(signal) {
      await site.retry(`${name} is created`, () => site.server.apply(waiting));
      const first = await site.balsactl(['migrate', 'volumes'], signal);
      if (first.code === 0) return first;
      site.log(`  repeating after: ${first.stderr.trim().split('\n').at(-1)}`);
      const repeat = async () => ({ stdout: await site.succeed('migrate', 'volumes') });
      const { stdout } = await site.retry('the repeated command succeeds', repeat);
      return { code: 0, stdout, stderr: '' };
    },
    outcome: () => database.outcome(),
    async check(hasSucceeded) {
      assert(hasSucceeded, 'an import is to be repeated until it succeeds');
      assert.deepEqual(manifestOf(path), manifest, 'the old files have changed');
      rmSync(path, { recursive: true });
      assertHasRows(await database.verifiedRows(), rows, "of the old cluster's rows");
      await database.remove();
      return true;
    },
  };
};
