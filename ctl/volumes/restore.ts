import type { RestoreBackupResponse, VolumeBackup } from '../../proto/generated/balsa/control/v1/backups.ts';
import { call } from '../client/call.ts';
import { formatBytes } from '../output/columns.ts';
import { confirm } from '../output/confirm.ts';
import { type OutputFlags, tell } from '../output/output.ts';
import { escapeControls } from '../output/terminal.ts';
import type { BackupClients } from './backup.ts';
import { ageOf, shortIdOf } from './backups.ts';
import { follow } from './follow.ts';

export interface RestoreFlags extends OutputFlags {
  readonly namespace?: string;
  readonly backup?: string;
  readonly into?: string;
  readonly force?: boolean;
  readonly yes?: boolean;
}

function describe(backup: VolumeBackup): string {
  const { claim, usedBytes, consistency, origin } = backup;
  const facts = [`${ageOf(backup)} old`, formatBytes(Number(usedBytes)), consistency, origin].filter(Boolean);
  return escapeControls(`backup ${shortIdOf(backup)} of ${claim} (${facts.join(', ')})`);
}

const adviceOn: Readonly<Record<string, (other: string, command: string) => string>> = {
  'earlier claim': (other, command) =>
    `The claim's own backups come first. An earlier claim of that name has ${other}. To take that: ${command}`,
  consistent: (other, command) =>
    `The latest backup comes first, but a database may be damaged in it. The last consistent one is ${other}. To take that: ${command}`,
  'same moment': (other, command) =>
    `Its pods have another claim, whose ${other} is of the same moment. A database needs both: ${command}`,
};

function printOthers({ others }: RestoreBackupResponse): void {
  for (const { backup, relation } of others) {
    const { claim, namespace } = backup!;
    const command = escapeControls(`balsactl volume restore ${claim} -n ${namespace} --backup ${shortIdOf(backup!)}`);
    const advice = adviceOn[relation]?.(describe(backup!), command);
    if (advice !== undefined) process.stderr.write(`${advice}\n`);
  }
}

/** `balsactl volume restore`. */
export async function restore({ backups, volumes }: BackupClients, claim: string, flags: RestoreFlags): Promise<void> {
  const { namespace = 'default', into = '', force = false } = flags;
  const order = (backup: string, dryRun: boolean) =>
    call<RestoreBackupResponse>((done) => backups.restore({ namespace, claim, backup, into, force, dryRun }, done));
  const subject = `${namespace}/${into || claim}`;
  let id = flags.backup ?? '';
  if (into === '' && !flags.yes) {
    const tried = await order(id, true);
    const { backup, pods } = tried;
    const stop = pods.length === 0 ? '' : `, and stops ${pods.length === 1 ? 'pod' : 'the pods'} ${pods.join(', ')}`;
    process.stderr.write(`This replaces all files of ${subject} with ${describe(backup!)}${stop}.\n`);
    printOthers(tried);
    if (!process.stdin.isTTY) throw new Error('nothing was changed: add --yes, or --into <name> for a new claim');
    await confirm('Restore?');
    id = backup!.id;
  }
  const ordered = await order(id, false);
  const { backup, operation } = ordered;
  if (into !== '' || flags.yes) printOthers(ordered);
  const { error = '', message = '' } = operation === undefined ? {} : await follow(volumes, operation);
  if (error !== '') throw new Error(`the restore of ${subject} failed: ${error}${message && `; ${message}`}`);
  const text =
    operation === undefined
      ? `${subject} was created, and gets ${describe(backup!)} when its first pod is scheduled`
      : `${subject} was restored from ${describe(backup!)}${message && `; ${escapeControls(message)}`}`;
  tell(flags, text, { namespace, claim: into || claim, backup, restored: operation !== undefined });
}
