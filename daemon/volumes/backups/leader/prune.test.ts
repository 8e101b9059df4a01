import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { persistentvolumeclaims } from '../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { createLogger } from '../../../lib/logger.ts';
import { ManualClock } from '../../../lib/testing/manual-clock.ts';
import { backupSource } from '../../operations/rules/operation.ts';
import { staleLockMs } from '../restic/run-restic.ts';
import { installRestic } from '../restic/testing/fake-restic.ts';
import { createPruner } from './prune.ts';

const [oldId, newId, lockId] = ['a', 'b', 'c'].map((digit) => digit.repeat(64));
const tags = ['balsa=volume', 'cluster=ours', 'claim-uid=claim'];
const snapshots = [oldId, newId].map((id, day) => ({ id, time: new Date(day * 86_400_000), tags }));

/** A repository with two backups of a claim, of which one is to be kept. `cases` are the first of restic's commands. */
function setUp(t: Test, cases = '') {
  const { directory, calls } = installRestic(
    t,
    `case $command in ${cases} snapshots) echo '${JSON.stringify(snapshots)}';; forget) echo "$@" > forgotten;; esac`,
  );
  const [client, clock] = [new FakeClient(), new ManualClock()];
  const prune = createPruner({
    repository: { location: directory, password: 'password', env: {} },
    origin: async () => ({ cluster: 'ours' }),
    client,
    clock,
    logger: createLogger('test', 'silent'),
  });
  return {
    client,
    clock,
    prune: () => prune({ last: 1 }, new AbortController().signal),
    deletions: () => calls().filter((command) => ['forget', 'prune'].includes(command)),
    forgotten: () => readFileSync(join(directory, 'forgotten'), 'utf8'),
  };
}

t.test('nothing is pruned while the API or the list of locks cannot be read', async (t) => {
  const { client, prune, deletions } = setUp(t, 'list) echo "Fatal: bad gateway" >&2; exit 1;;');
  await t.rejects(prune(), /bad gateway/);
  client.react(() => {
    throw new Error('no server');
  });
  await t.rejects(prune(), /no server/);
  t.same(deletions(), []);
});

t.test('pruning waits until a lock has stayed the same for as long as a stale one does', async (t) => {
  const { clock, prune, deletions, forgotten } = setUp(t, `list) echo ${lockId};;`);
  await t.rejects(prune(), { reason: 'Locked' });
  t.same(deletions(), []);
  clock.advance(staleLockMs);
  await prune();
  t.match(forgotten(), new RegExp(`forget ${oldId}\n$`));
});

t.test('a backup that a claim asks for meanwhile stays, and forget never runs without an ID', async (t) => {
  const { client, prune, deletions } = setUp(t);
  const spec = { dataSourceRef: { ...backupSource, name: oldId } };
  client.react(({ resource }) => {
    if (resource === 'persistentvolumes')
      client.seed(persistentvolumeclaims, { metadata: { namespace: 'shop', name: 'data' }, spec });
  });
  await prune();
  t.same(deletions(), ['prune']);
});
