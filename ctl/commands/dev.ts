import type { Command } from 'commander';
import { UsageError } from '../command-line/usage-error.ts';
import { describeShape, down, list, up } from '../dev/clusters.ts';
import { formatColumns } from '../output/columns.ts';
import { jsonOption, type OutputFlags, tell, toJson } from '../output/output.ts';

interface DevFlags extends OutputFlags {
  readonly name: string;
  readonly nodes?: string;
  readonly real?: true;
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

/** `balsactl dev up | down | list`. */
export function addDev(program: Command): void {
  const dev = program.command('dev').description('throwaway clusters on this machine, for development and tests');
  const named = (name: string, description: string): Command =>
    dev
      .command(name)
      .description(description)
      .option('--name <name>', 'name of the cluster', 'dev')
      .addOption(jsonOption());

  named('up', 'start a cluster in the background, unless it is up, and print its kubeconfig')
    .option('--nodes <number>', 'number of nodes (default: 1)')
    .option('--real', 'run real nodes with containers instead of simulated ones; needs root')
    .action(async (flags: DevFlags) => {
      const name = nameOf(flags);
      const cluster = await up(name, { nodes: nodesOf(flags), real: flags.real });
      if (flags.output === 'json') return void process.stdout.write(toJson({ name, ...cluster }));
      process.stdout.write(cluster.kubeconfig);
      process.stderr.write(
        `the cluster ${name} is up with ${describeShape(cluster)}\nhint: export KUBECONFIG=${cluster.kubeconfigPath}\n`,
      );
    });

  named('down', 'end a cluster and remove all of it, volumes included').action(async (flags: DevFlags) => {
    const name = nameOf(flags);
    const removed = await down(name);
    tell(flags, removed ? `cluster ${name} removed` : `this user has no cluster ${name}`, { name, removed });
  });

  dev
    .command('list')
    .description("list this user's clusters")
    .addOption(jsonOption())
    .action((flags: OutputFlags) => {
      const clusters = list();
      const rows = clusters.map(({ name, status, nodes, real = false, kubeconfigPath }) => [
        name,
        status,
        nodes === undefined ? '' : describeShape({ nodes, real }),
        kubeconfigPath,
      ]);
      process.stdout.write(
        flags.output === 'json' ? toJson(clusters) : formatColumns(['name', 'status', 'nodes', 'kubeconfig'], rows),
      );
    });
}
