import type { Command } from 'commander';
import { withServer } from '../client/connection.ts';
import { parseMoment } from '../history/times.ts';
import { parseReference } from '../objects/objects.ts';
import { type OutputFlags, outputOption } from '../output/output.ts';
import { NamespaceOption } from './namespace-flag.ts';

interface UndoFlags extends OutputFlags {
  readonly namespace?: string;
  readonly to?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly backup: boolean;
}

/** `balsactl undo <object> [--to <when>]`. */
export function addUndo(program: Command): void {
  program
    .command('undo <resource> [name]')
    .description(
      'take back the last change or the deletion of an object, or the uninstall of a Helm release (release/<name>)',
    )
    .addOption(new NamespaceOption())
    .option('--to <when>', 'restore the state at a revision, a duration ago (8h) or a time (22:30)')
    .option('--dry-run', 'only show what would change')
    .option('--no-backup', 'give a deleted claim an empty volume, instead of its files from the trash or a backup')
    .option('-y, --yes', 'do not ask')
    .addOption(outputOption())
    .action(async (resource: string, name: string | undefined, flags: UndoFlags) => {
      const request = {
        reference: parseReference(resource, name, flags.namespace),
        to: flags.to === undefined ? undefined : parseMoment(flags.to, new Date(), '--to'),
        isDryRun: flags.dryRun === true,
        isConfirmed: flags.yes === true,
        usesBackups: flags.backup,
        output: flags.output,
      };
      const { runUndo } = await import('../undo/run.ts');
      await withServer(program, (client) => runUndo(client, request));
    });
}
