import t from 'tap';
import { VolumeBackup } from '../../proto/generated/balsa/control/v1/backups.ts';
import { lastBackupOf } from '../undo/backups.ts';
import { groupWarningFor, whyGroupIsSplit } from './restore-advice.ts';

/** The backups that one operation on `groupSize` claims has left. */
const saved = (operation: string, groupSize: number, ...claims: string[]): VolumeBackup[] =>
  claims.map((claim) =>
    VolumeBackup.create({ id: `${claim}-${operation}`, namespace: 'shop', claim, volume: claim, operation, groupSize }),
  );

const complete = saved('1', 2, 'db', 'wal');

/** The backups, newest first; the one that `db` gets; and the warning of `--from-node`. */
const histories = {
  'the group is complete': [complete, 'db-1', /^$/],
  "the other claim's last backup has failed": [[...saved('2', 2, 'db'), ...complete], 'db-1', /db-2 .* is skipped/],
  'the claims no longer share a pod': [[...saved('2', 1, 'db'), ...complete], 'db-2', /^$/],
  'a third claim was never saved': [[...saved('2', 3, 'db', 'wal'), ...complete], 'db-2', /may be damaged/],
  "the other claim's backups were removed": [
    [...saved('2', 2, 'db'), ...saved('1', 1, 'db')],
    'db-2',
    /may be damaged/,
  ],
} as const;

for (const [situation, [backups, id, warning]] of Object.entries(histories))
  t.test(`a lost or deleted claim gets ${id} if ${situation}`, async (t) => {
    const claim = { metadata: { name: 'db' }, spec: { volumeName: 'db' } };
    t.equal((await lastBackupOf({ list: async () => backups }, claim)).backup.id, id);
    t.match(groupWarningFor(backups, backups[0]) ?? '', warning);
  });

t.test("a missing volume whose pod's other claim is still there gets the command for both", async (t) => {
  t.match(whyGroupIsSplit(complete, complete[0], ['wal']), /without wal.*restore db -n shop --backup db-1 --group$/);
});
