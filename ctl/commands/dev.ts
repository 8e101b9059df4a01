import type { Command } from 'commander';
import { type Part, partNames } from '../../daemon/config/parts.ts';
import { ListOption } from '../../daemon/config/repeated-flags.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { describeShape, down, list, up } from '../dev/clusters.ts';
import { writeEnvtestAssets } from '../dev/envtest-assets.ts';
import type { ConfirmFlags } from '../losses/report.ts';
import { formatColumns } from '../output/columns.ts';
import { type OutputFlags, outputOption, printResult, serialize, tell } from '../output/output.ts';

interface DevFlags extends OutputFlags, ConfirmFlags {
  readonly name: string;
  readonly nodes?: string;
  readonly real?: true;
  readonly disable?: readonly string[];
}

function nameOf({ name }: DevFlags): string {
  if (/^[a-z0-9]([-a-z0-9]{0,38}[a-z0-9])?$/.test(name)) return name;
  throw new UsageError(`--name: ${JSON.stringify(name)} must be up to 40 lower-case letters, digits and inner hyphens`);
}

function nodesOf({ nodes, real }: DevFlags): number | undefined {
  if (nodes === undefined) return undefined;
  const [least, most] = real ? [1, 20] : [0, 250];
  if (/^\d+$/.test(nodes) && Number(nodes) >= least && Number(nodes) <= most) return Number(nodes);
  throw new UsageError(`--nodes: ${JSON.stringify(nodes)} must be a number from ${least} to ${most}`);
}

function partsOf({ disable }: DevFlags): Part[] | undefined {
  if (disable === undefined) return undefined;
  const unknown = disable.find((name) => !partNames.some((part) => part === name));
  if (unknown !== undefined)
    throw new UsageError(`--disable: ${JSON.stringify(unknown)} is not one of ${partNames.join(', ')}`);
  return partNames.filter((part) => disable.includes(part)).sort();
}

/** `balsactl dev up | down | list | envtest`. */
export function addDev(program: Command): void {
  const dev = program.command('dev').description('run throwaway clusters on this machine, for development and tests');
  const named = (name: string, description: string): Command =>
    dev
      .command(name)
      .description(description)
      .option('--name <name>', 'name of the cluster', 'dev')
      .addOption(outputOption());

  named('up', 'start a cluster in the background, unless it is up, and print its kubeconfig')
    .option('--nodes <number>', 'number of nodes (default: 1)')
    .option('--real', 'run real nodes with containers instead of simulated ones; needs root')
    .addOption(
      new ListOption('--disable <parts>', 'built-in parts to leave out, such as controllers,scheduler').argParser(
        (list, earlier: string[] = []) => [...earlier, ...list.split(',')],
      ),
    )
    .action(async (flags: DevFlags) => {
      const name = nameOf(flags);
      const cluster = await up(name, { nodes: nodesOf(flags), real: flags.real, disable: partsOf(flags) });
      if (flags.output) return void process.stdout.write(serialize(flags, { name, ...cluster }));
      process.stdout.write(cluster.kubeconfig);
      process.stderr.write(
        `the cluster ${name} is up with ${describeShape(cluster)}\nhint: export KUBECONFIG=${cluster.kubeconfigPath}\n`,
      );
    });

  named('down', 'stop a cluster and delete it with its volumes')
    .option('-y, --yes', 'do not ask before deleting volumes')
    .action(async (flags: DevFlags) => {
      const name = nameOf(flags);
      const removed = await down(name, flags);
      tell(flags, removed ? `cluster ${name} removed` : `this user has no cluster ${name}`, { name, removed });
    });

  dev
    .command('list')
    .description("list this user's clusters")
    .addOption(outputOption())
    .action(async (flags: OutputFlags) => {
      const clusters = await list();
      const rows = clusters.map(({ name, status, nodes, real = false, disable, kubeconfigPath }) => [
        name,
        status,
        nodes === undefined ? '' : describeShape({ nodes, real, disable }),
        kubeconfigPath,
      ]);
      printResult(flags, clusters, () => formatColumns(['name', 'status', 'nodes', 'kubeconfig'], rows));
    });

  dev
    .command('envtest')
    .description("print a directory for KUBEBUILDER_ASSETS, with which envtest starts Balsa's API server")
    .option('--dir <directory>', 'where to write the programs (default: below ~/.cache/balsa)')
    .addOption(outputOption())
    .action((flags: OutputFlags & { readonly dir?: string }) => {
      const directory = writeEnvtestAssets(flags.dir);
      tell(flags, directory, { directory });
    });
}
