// What the restic on the PATH leaves out of a listing, although it exits with 0.
import { chmodSync, readdirSync, rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { FakeClient } from '../../../daemon/client/testing/fake-client.ts';
import { systemClock } from '../../../daemon/lib/clock.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { createPruner } from '../../../daemon/volumes/backups/leader/prune.ts';
import { listBackups, readListing, shortId, tagFlags } from '../../../daemon/volumes/backups/restic/backups.ts';
import { whyFilesAreMissing } from '../../../daemon/volumes/backups/restic/missing-files.ts';
import { runRestic } from '../../../daemon/volumes/backups/restic/run-restic.ts';
import { copyBackup, repositoryIn } from '../../../daemon/volumes/backups/restic/volume-repositories.ts';
import { createRepository } from '../../harness/restic-repository.ts';

t.setTimeout(300_000);
const password = 'correct-horse';
const ofClaim = { kind: 'volume', cluster: 'c', namespace: 'shop', claim: 'db', claimUid: 'uid', volume: 'pvc' };

/** A repository with a backup for each of `changes` to the claim's tags. */
async function repositoryWith(t: Test, changes: object[], env = {}) {
  const directory = t.testdir({ file: 'rows' });
  const repository = { location: join(directory, 'repository'), password, env };
  createRepository(repository.location, password);
  for (const change of changes)
    await runRestic(repository, [
      'backup',
      '--host=node-1',
      ...tagFlags({ ...ofClaim, ...change }),
      join(directory, 'file'),
    ]);
  return repository;
}

t.test('an unreadable record is named, and nothing is pruned until it is moved away', async (t) => {
  const repository = await repositoryWith(t, [{ sequence: '1' }, { sequence: '2' }, { sequence: '3' }]);
  const [newest] = await listBackups(repository);
  const records = join(repository.location, 'snapshots');
  chmodSync(join(records, newest.id), 0o600);
  for (const bytes of [100, 0]) {
    truncateSync(join(records, newest.id), bytes);
    const { backups, unreadable, warnings } = await readListing(repository, { claim: 'db' });
    t.same([backups.length, unreadable], [2, [shortId(newest)]], `a record of ${bytes} bytes`);
    t.match(warnings, [`cannot read backup ${shortId(newest)}`]);
  }

  const origin = async () => ({ cluster: 'c' });
  const prune = createPruner({
    repository,
    origin,
    client: new FakeClient(),
    clock: systemClock,
    logger: createLogger('test', 'silent'),
  });
  const { signal } = new AbortController();
  await t.rejects(prune({ last: 1 }, signal), /cannot read backup .* move it out/);
  t.equal(readdirSync(records).length, 3);
  rmSync(join(records, newest.id));
  await prune({ last: 1 }, signal);
  t.equal(readdirSync(records).length, 1);
});

t.test("backups with malformed tags are named, and the user's own snapshots are not", async (t) => {
  const changes = [{ sequence: 'x' }, { volume: undefined }, { kind: 'volum' }, { kind: undefined }, {}];
  const { warnings } = await readListing(await repositoryWith(t, changes));
  t.match(warnings, [/malformed tags .* restic snapshots( \w{8}){3}$/]);
});

t.test("the variables of the user's own scripts neither hide a backup nor break a command", async (t) => {
  const env = {
    RESTIC_HOST: 'home',
    RESTIC_FROM_REPOSITORY: '/none',
    RESTIC_FROM_PASSWORD_FILE: '/none',
    RESTIC_REPOSITORY2: '/none',
  };
  const repository = await repositoryWith(t, [{}], env);
  const { backups, warnings } = await readListing(repository);
  t.same([backups.length, warnings], [1, []]);

  const ofVolume = repositoryIn(repository, 'volume-pvc');
  createRepository(ofVolume.location, password);
  t.match(await copyBackup(repository, backups[0], ofVolume, {}), { claim: 'db' });
});

t.test("an agent's backup is reported if its volume's repository lacks it, or is gone", async (t) => {
  const repository = await repositoryWith(t, [{}]);
  const [backup] = await listBackups(repository);
  const check = (storedAs: string) =>
    whyFilesAreMissing(repository, { ...backup, storedIn: 'volume-pvc', storedAs }, {});
  t.match(await check(backup.id), /of shop.db is missing .* volume-pvc/);

  const ofVolume = repositoryIn(repository, 'volume-pvc');
  createRepository(ofVolume.location, password);
  t.match(await check(backup.id), /is missing/);
  t.equal(await check((await copyBackup(repository, backup, ofVolume, {})).id), undefined);
});
