import { type Command, Option } from 'commander';
import type { ConnectionFlags } from '../client/connection.ts';
import { UsageError } from '../command-line/usage-error.ts';
import type { ExportFlags } from '../migrate/export/export.ts';
import type { ReadCluster } from '../migrate/export/read-cluster.ts';
import type { ImportFlags } from '../migrate/import/import.ts';
import { addCopyFlags, addVolumeFlags, type CopyFlags, copyAndTell } from '../migrate/volumes/index.ts';
import { type OutputFlags, outputOption } from '../output/output.ts';

interface SourceFlags {
  readonly from?: string;
}

const fromOption = (): Option =>
  new Option(
    '--from <kubeconfig>',
    "kubeconfig of the old cluster (default: $KUBECONFIG, the old server's own, ~/.kube/config)",
  );

async function readSource(program: Command, { from }: SourceFlags): Promise<ReadCluster> {
  const { connectToSource, sourceContext } = await import('../migrate/export/source-api.ts');
  const { readCluster } = await import('../migrate/export/read-cluster.ts');
  const { kubeconfig, context } = program.opts<ConnectionFlags>();
  using api = connectToSource(sourceContext(from ?? kubeconfig, context));
  return await readCluster(api);
}

/** `balsactl migrate` and its commands. */
export function addMigrate(program: Command): void {
  const migrate = program.command('migrate').description('move a k3s, k0s, MicroK8s or kubeadm cluster to Balsa');
  migrate
    .command('check')
    .description('list what moves, what Balsa replaces and what will not work; changes nothing')
    .addOption(fromOption())
    .addOption(outputOption())
    .action(async (flags: SourceFlags & OutputFlags) => {
      const { checkCluster } = await import('../migrate/check/check.ts');
      return checkCluster(await readSource(program, flags), flags);
    });
  migrate
    .command('export <file>')
    .description("write the old cluster's objects, charts and settings to a private file")
    .addOption(fromOption())
    .option('--skip-unreadable', 'leave behind what the old cluster fails to list')
    .addOption(outputOption())
    .action(async (file: string, flags: SourceFlags & ExportFlags) => {
      const { exportCluster } = await import('../migrate/export/export.ts');
      return exportCluster(await readSource(program, flags), file, flags);
    });
  addVolumeFlags(migrate.command('import [file]'))
    .description(
      'load an export into a new cluster, and compare the result with the old cluster; if it is interrupted, repeat it',
    )
    .option('--skip-refused', 'go on without the objects that the cluster refuses')
    .option(
      '--timeout <duration>',
      'how long to wait for the pods of admission webhooks, and with --wait for the workloads that were ready',
      '5m',
    )
    .option('--wait', 'wait for all that was ready, and exit with 1 if the clusters still differ')
    .option('--abort', 'give up an unfinished import, and remove the objects that it created')
    .addOption(outputOption())
    .action(async (file: string | undefined, flags: ImportFlags & { abort?: boolean }) => {
      const { abortImport, importCluster } = await import('../migrate/import/import.ts');
      if (flags.abort) return abortImport(program, flags);
      if (file === undefined) throw new UsageError('name the file that balsactl migrate export wrote');
      return importCluster(program, file, flags);
    });
  addCopyFlags(migrate.command('volumes'))
    .description("copy this machine's volumes to the new cluster; run it as root on each old node")
    .option('--prepare', 'copy while the old cluster still runs, so that the last copy is short')
    .addOption(outputOption())
    .action((flags: CopyFlags & OutputFlags) => copyAndTell(program.opts<ConnectionFlags>(), flags));
}
