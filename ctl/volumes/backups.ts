import type { Command } from 'commander';
import { BackupsService, type VolumeBackup } from '../../proto/generated/balsa/control/v1/backups.ts';
import { withService } from '../client/connection.ts';
import { serverTime } from '../client/server-clock.ts';
import type { BackupsClient } from '../client/services.ts';
import { formatAge, formatBytes, formatColumns } from '../output/columns.ts';
import { type OutputFlags, serialize } from '../output/output.ts';
import { escapeControls } from '../output/terminal.ts';

export interface BackupsFlags extends OutputFlags {
  readonly namespace?: string;
  readonly allNamespaces?: boolean;
}

export const withBackups = <T>(program: Command, work: (client: BackupsClient) => Promise<T>): Promise<T> =>
  withService(program, BackupsService, work);

export const shortIdOf = ({ id }: VolumeBackup): string => id.slice(0, 8);
export const ageOf = ({ time }: VolumeBackup): string => formatAge((serverTime() - Date.parse(time)) / 1000);

export const warn = (text: string): void => void process.stderr.write(`warning: ${escapeControls(text)}\n`);

/** Says why the backup may lack its volume's last writes, if it may. */
export function printDoubt(backup: VolumeBackup | undefined): void {
  if (backup?.doubt) warn(`${backup.namespace}/${backup.claim}: ${backup.doubt}`);
}

/** Newest first. An empty `namespace` or `claim` means all. Warns if the list may be incomplete. */
export async function backupsOf(client: BackupsClient, namespace: string, claim: string): Promise<VolumeBackup[]> {
  const { backups, warnings } = await client.list({ namespace, claim, ifConfigured: false });
  warnings.forEach(warn);
  return backups;
}

/** The newest of one volume's backups, unless that may be a clone's, or a trial restore's, which has nodes of its own. `node`: the volume's. */
export function newestOwn(all: readonly VolumeBackup[], node?: string): VolumeBackup | undefined {
  const backups = all.filter((one) => !one.isOfOtherLine);
  return backups.find((one) => one.isOfThisIncarnation) ?? backups.find((one) => one.node === node) ?? backups[0];
}

/** `balsactl volume backups`. */
export async function printBackups(client: BackupsClient, claim: string, flags: BackupsFlags): Promise<void> {
  const namespace = flags.allNamespaces ? '' : (flags.namespace ?? 'default');
  const backups = await backupsOf(client, namespace, claim);
  if (flags.output) return void process.stdout.write(serialize(flags, backups));
  if (backups.length === 0)
    return void process.stderr.write(`No backups found${namespace && ` in ${namespace} namespace`}.\n`);
  const rows = backups.map((backup) => [
    backup.namespace,
    backup.claim,
    shortIdOf(backup),
    ageOf(backup),
    formatBytes(Number(backup.usedBytes)),
    backup.consistency,
    backup.node,
    backup.origin || (backup.isOfOtherLine ? 'other line of descent' : ''),
  ]);
  const skipped = flags.allNamespaces ? 0 : 1;
  const headings = ['namespace', 'claim', 'backup', 'age', 'size', 'consistency', 'node', 'note'];
  process.stdout.write(
    formatColumns(
      headings.slice(skipped),
      rows.map((row) => row.slice(skipped)),
    ),
  );
}
