import { type Command, Option } from 'commander';
import { withServer } from '../client/connection.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { claimUserLosses } from '../losses/pods.ts';
import { type ConfirmFlags, confirmLosses } from '../losses/report.ts';
import { type OutputFlags, outputOption } from '../output/output.ts';
import { accept } from '../volumes/accept.ts';
import { cancel } from '../volumes/cancel.ts';
import { type ConvertFlags, convert } from '../volumes/convert.ts';
import { type CopyFlags, decideOnCopy } from '../volumes/copies.ts';
import { withVolumes } from '../volumes/follow.ts';
import { printVolumes } from '../volumes/list.ts';
import { type MoveFlags, move } from '../volumes/move.ts';
import { remove } from '../volumes/remove.ts';
import { type NamespaceFlags, NamespaceOption } from './namespace-flag.ts';
import { addVolumeBackups, addVolumeTrash } from './volume-backups.ts';

function addCopyCommands(program: Command, volume: Command): void {
  volume
    .command('use-copy <claim>')
    .description('go on with a copy of a replicated claim that may lack writes; the other copy is kept')
    .requiredOption('--node <name>', 'the node that has the copy')
    .option('--copy <id>', 'which copy, when the node has several')
    .addOption(
      new Option('--unlisted', "take the copy at the volume's path that a restored cluster does not know").conflicts(
        'copy',
      ),
    )
    .option('-y, --yes', 'do not ask')
    .addOption(new NamespaceOption())
    .addOption(outputOption())
    .action((claim: string, flags: CopyFlags) =>
      withVolumes(program, (client) => decideOnCopy(client, 'useCopy', claim, flags)),
    );
  volume
    .command('discard-copy <claim>')
    .description('permanently delete a kept copy that a replicated claim no longer uses')
    .requiredOption('--node <name>', 'the node that has the copy')
    .option('--copy <id>', 'which copy, when the node has several')
    .option('-y, --yes', 'do not ask')
    .addOption(new NamespaceOption())
    .addOption(outputOption())
    .action((claim: string, flags: CopyFlags) =>
      withVolumes(program, (client) => decideOnCopy(client, 'discardCopy', claim, flags)),
    );
}

/** `balsactl volume` and its commands. */
export function addVolume(program: Command): void {
  const volume = program.command('volume').description('list, back up, restore and move local-path volumes');
  volume
    .command('list')
    .description(
      'list the volumes on the nodes, including those whose PersistentVolume is gone (Orphaned) or on another node (Split)',
    )
    .addOption(new NamespaceOption('only the volumes of claims in this namespace', 'all'))
    .option('-A, --all-namespaces', 'in all namespaces')
    .addOption(outputOption())
    .action((flags: OutputFlags & NamespaceFlags & { allNamespaces?: boolean }) => {
      const namespace = flags.isNamespaceImplied || flags.allNamespaces ? undefined : flags.namespace;
      return withServer(program, (client) => printVolumes(client, flags, namespace));
    });
  addVolumeBackups(program, volume);
  addVolumeTrash(program, volume);
  volume
    .command('move <claim...>')
    .description('move the files of claims to another node; their pods stop only for the last changes')
    .requiredOption('--to <node>', 'the node to move to')
    .option('--force', 'also delete pods that no controller would create again')
    .option('-y, --yes', 'do not ask before their pods lose their emptyDir files')
    .addOption(new NamespaceOption())
    .addOption(outputOption())
    .action(async (claims: string[], flags: MoveFlags & ConfirmFlags) => {
      const losses = await withServer(program, (client) => claimUserLosses(client, flags.namespace ?? '', claims));
      await confirmLosses(losses, flags);
      await withVolumes(program, (client) => move(client, claims, flags));
    });
  volume
    .command('convert <claim>')
    .description(
      'make a claim file-backed, so that backups freeze its pods only briefly, or replicated; its pods restart, and its size is enforced',
    )
    .addOption(
      new Option(
        '--replicas <count>',
        'keep copies on 2 nodes, or on 1 again; also for the other claims of its pods',
      ).choices(['1', '2']),
    )
    .option('--size <quantity>', "the size to enforce (default: the claim's, or more if its files need it)")
    .option('--force', 'also delete pods that no controller would create again')
    .option('-y, --yes', 'do not ask')
    .addOption(new NamespaceOption())
    .addOption(outputOption())
    .action(async (claim: string, flags: ConvertFlags) => {
      const losses = await withServer(program, (client) => claimUserLosses(client, flags.namespace ?? '', [claim]));
      await confirmLosses(losses, flags);
      await withVolumes(program, (client) => convert(client, claim, flags));
    });
  addCopyCommands(program, volume);
  volume
    .command('cancel <claim>')
    .description('stop and undo the backup, restore, move or conversion of a claim')
    .addOption(new NamespaceOption())
    .addOption(outputOption())
    .action((claim: string, flags: OutputFlags) => withVolumes(program, (client) => cancel(client, claim, flags)));
  volume
    .command('accept <name>')
    .description(
      'give up the files of a volume that is Missing or was not migrated; its pods start with whatever is at its path, or with an empty directory',
    )
    .option('--node <name>', "use that node's Diverged or Superseded copy instead; nothing is deleted")
    .option('-y, --yes', 'do not ask if a pod still runs on the volume')
    .option('--timeout <duration>', 'how long to wait for the node', '1m')
    .addOption(outputOption())
    .action((name: string, flags: OutputFlags & ConfirmFlags & { node?: string; timeout: string }) => {
      const seconds = flagSeconds('--timeout', flags.timeout);
      return withServer(program, (client) => accept(client, name, seconds, flags));
    });
  volume
    .command('remove <name>')
    .description(
      'move the files of an Orphaned or Released volume to the trash, or delete a Superseded or Diverged copy',
    )
    .option('--node <name>', 'which node, when several have a directory of that volume')
    .option('-y, --yes', 'do not ask before deleting a copy')
    .option('--timeout <duration>', 'how long to wait for the node', '1m')
    .addOption(outputOption())
    .action((name: string, flags: OutputFlags & ConfirmFlags & { node?: string; timeout: string }) => {
      const seconds = flagSeconds('--timeout', flags.timeout);
      return withServer(program, (client) => remove(client, name, seconds, flags));
    });
}
