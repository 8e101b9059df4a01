import type { JSX } from 'preact';
import type { BackupView } from '../../ctl/console/protocol.ts';
import { formatAge, formatMemory } from '../format.ts';
import { useNow } from '../hooks.ts';
import { Badge } from '../parts.tsx';
import { Table } from '../table.tsx';

export const shortIdOf = ({ id }: BackupView): string => id.slice(0, 8);

export const isLive = ({ consistency }: BackupView): boolean => consistency === 'Live';

export const liveWarning = 'Its files were copied at different times, so a database in it may be damaged.';

const originTexts: ReadonlyMap<string, string> = new Map([
  ['deleted claim', 'This backup is from an earlier claim of this name.'],
  ['earlier namespace', 'This backup is from a claim in an earlier namespace of this name.'],
  ['other line', 'This backup is from before a disk image was put back, or from a clone.'],
  ['other cluster', 'This backup is from a claim in another cluster.'],
]);

/** Describes where a backup came from. Empty for a backup of the present claim. */
export const originText = ({ origin }: BackupView): string => originTexts.get(origin) ?? origin;

export function BackupTable(props: {
  backups: readonly BackupView[];
  onRestore(backup: BackupView): void;
}): JSX.Element {
  useNow(5000);
  return (
    <Table headings={['Backup', 'Age', 'Size', 'Consistency', 'Note', 'Action']}>
      {props.backups.map((backup) => (
        <tr key={backup.id}>
          <td>
            <code>{shortIdOf(backup)}</code>
          </td>
          <td title={new Date(backup.time).toLocaleString()}>{formatAge(backup.time)}</td>
          <td>{formatMemory(backup.usedBytes)}</td>
          <td>{isLive(backup) ? <Badge health="warning">Live</Badge> : backup.consistency}</td>
          <td class="wraps">
            {isLive(backup) && liveWarning} {originText(backup)}
          </td>
          <td>
            <button
              type="button"
              aria-haspopup="dialog"
              aria-label={`Restore backup ${shortIdOf(backup)}`}
              onClick={() => props.onRestore(backup)}
            >
              Restore
            </button>
          </td>
        </tr>
      ))}
    </Table>
  );
}
