import { type Command, Option } from 'commander';
import { preferences } from '../../daemon/volumes/backups/restic/backup-groups.ts';
import { isTrashId } from '../../daemon/volumes/trash/rules/trash.ts';
import { withServer } from '../client/connection.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { claimUserLosses } from '../losses/pods.ts';
import { warnOfLosses } from '../losses/report.ts';
import { outputOption } from '../output/output.ts';
import { type BackupClients, type BackupFlags, backUp } from '../volumes/backup.ts';
import { type BackupsFlags, printBackups, withBackups } from '../volumes/backups.ts';
import { withVolumes } from '../volumes/follow.ts';
import { type RestoreFlags, restore } from '../volumes/restore.ts';
import { type RestoreNodeFlags, restoreNode } from '../volumes/restore-node.ts';
import { type EraseFlags, eraseFromTrash, printTrash } from '../volumes/trash.ts';
import { NamespaceOption } from './namespace-flag.ts';

export const preferOption = (scope: string): Option =>
  new Option(
    '--prefer <backup>',
    `${scope}: which backup a volume gets if its latest is Live, and an earlier one is consistent`,
  ).choices(preferences);

/** `balsactl volume backup`, `backups` and `restore`. */
export function addVolumeBackups(program: Command, volume: Command): void {
  const withClients = (work: (clients: BackupClients) => Promise<void>): Promise<void> =>
    withBackups(program, (backups) => withVolumes(program, (volumes) => work({ backups, volumes })));
  volume
    .command('backup [claim...]')
    .description('back claims up now, to the repository of --backup-config')
    .option('--all', 'every claim that has not opted out; without -n, in all namespaces')
    .addOption(new NamespaceOption())
    .addOption(outputOption())
    .action((claims: string[], flags: BackupFlags) => {
      if (claims.length > 0 === (flags.all === true)) throw new Error('either name claims, or give --all');
      return withClients((clients) => backUp(clients, claims, flags));
    });
  volume
    .command('backups [claim]')
    .description('list backups, also those of deleted claims')
    .addOption(new NamespaceOption())
    .option('-A, --all-namespaces', 'in all namespaces')
    .addOption(outputOption())
    .action((claim: string | undefined, flags: BackupsFlags) =>
      withBackups(program, (client) => printBackups(client, claim ?? '', flags)),
    );
  volume
    .command('restore [claim]')
    .description(
      "replace a claim's files with a backup, restore the backup into a new claim, or restore a lost node's volumes",
    )
    .option(
      '--backup <id>',
      "which backup (default: the claim's latest, or a deleted claim's newer files in the trash)",
    )
    .addOption(
      new Option('--from-trash <entry>', 'take this entry of balsactl volume trash').conflicts(['backup', 'fromNode']),
    )
    .option('--into <name>', 'create this claim, and leave the other as it is')
    .addOption(
      new Option(
        '--group',
        'restore the claims that were backed up with it too, as by default, and create it if it is deleted',
      ).conflicts(['into', 'fromNode']),
    )
    .option('--no-group', 'restore only this claim of its group, which can damage a database')
    .option(
      '--force',
      'also stop pods that no controller would create again; a new claim may take the disk space that is kept for pods',
    )
    .addOption(
      new Option('--from-node <node>', 'restore all volumes of this node, which is gone for good').conflicts([
        'backup',
        'into',
      ]),
    )
    .option('--to <node>', 'with --from-node: the node that gets them')
    .addOption(preferOption('with --from-node'))
    .option('-y, --yes', 'do not ask')
    .addOption(new NamespaceOption())
    .addOption(outputOption())
    .action(
      async (claim: string | undefined, flags: RestoreFlags & Partial<RestoreNodeFlags> & { fromTrash?: string }) => {
        const { fromNode, to } = flags;
        if (claim === undefined && fromNode && to)
          return withServer(program, (control) =>
            withClients((clients) => restoreNode(control, clients, { ...flags, fromNode, to })),
          );
        if (claim === undefined || fromNode !== undefined || to !== undefined)
          throw new UsageError('either name a claim, or give --from-node <node> --to <node>');
        if (flags.prefer !== undefined)
          throw new UsageError('--prefer needs --from-node: for one claim, give --backup <id>');
        // An unset variable in a script must not turn into a restore in place, or of another backup.
        if (flags.into === '' || flags.backup === '') throw new Error('--into and --backup cannot be empty');
        if (flags.fromTrash !== undefined && !isTrashId(flags.fromTrash))
          throw new UsageError('--from-trash takes an entry that balsactl volume trash lists');
        if (flags.into === undefined)
          warnOfLosses(await withServer(program, (client) => claimUserLosses(client, flags.namespace ?? '', [claim])));
        const chosen = flags.fromTrash === undefined ? flags : { ...flags, backup: flags.fromTrash };
        return withClients((clients) => restore(clients, claim, chosen));
      },
    );
}

/** `balsactl volume trash` and `erase`. */
export function addVolumeTrash(program: Command, volume: Command): void {
  volume
    .command('trash [claim]')
    .description('list the files of deleted claims, and those that restores have replaced; they are kept for a week')
    .addOption(new NamespaceOption())
    .option('-A, --all-namespaces', 'in all namespaces')
    .addOption(outputOption())
    .action((claim: string | undefined, flags: BackupsFlags) =>
      withBackups(program, (client) => printTrash(client, claim ?? '', flags)),
    );
  volume
    .command('erase <entry>')
    .description('permanently delete an entry of the trash now')
    .option('-y, --yes', 'do not ask')
    .addOption(new NamespaceOption())
    .addOption(outputOption())
    .action((id: string, flags: EraseFlags) => withBackups(program, (client) => eraseFromTrash(client, id, flags)));
}
