import t from 'tap';
import { slowness } from '../../../daemon/lib/testing/eventually.ts';
import { builtPrograms, requireRoot } from '../../harness/test-node.ts';
import { startBanks } from '../../rigs/backups/judge.ts';

/** The short form of `npm run rig -- backups`. */
requireRoot();
t.setTimeout(600_000 * slowness);

await t.test('on ext4, a backup of a busy PostgreSQL with two claims and of a SQLite is sound', async (t) => {
  const judge = await startBanks(t, 'ext4', builtPrograms);
  t.match(await judge(), { consistency: /^Instant$/, warning: undefined, postgres: Number, sqlite: Number });
});
