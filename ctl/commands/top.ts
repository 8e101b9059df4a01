import type { Command } from 'commander';
import { milliOf, unitsOf } from '../../daemon/apimachinery/quantity.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { apiOf } from '../client/api-client.ts';
import { type ConnectionFlags, connect } from '../client/connection.ts';
import { noneFound } from '../objects/objects.ts';
import { type Consumption, consumptionOf, nodeMetrics, podMetrics } from '../objects/resource-metrics.ts';
import { formatColumns } from '../output/columns.ts';
import { type OutputFlags, outputOption, serialize } from '../output/output.ts';
import { NamespaceOption } from './namespace-flag.ts';

const mebibytes = (bytes: number): string => `${Math.round(bytes / 1024 ** 2)}Mi`;
const percent = (part: number, whole: number): string =>
  whole > 0 ? `${Math.round((part / whole) * 100)}%` : '<unknown>';
const byCpu = (a: Consumption, b: Consumption): number => b.cpu - a.cpu || b.memory - a.memory;

/** `balsactl top nodes | pods`. */
export function addTop(program: Command): void {
  const top = program.command('top').description('show the CPU and memory usage of nodes and pods');
  top
    .command('nodes')
    .aliases(['node', 'no'])
    .description('usage of each node, highest first')
    .addOption(outputOption())
    .action(async (flags: OutputFlags) => {
      using client = connect(program.opts<ConnectionFlags>());
      const api = apiOf(client);
      const [nodes, measured] = await Promise.all([api.items(resources.nodes), api.items(nodeMetrics)]);
      const allocatable = new Map(nodes.map(({ metadata, status }) => [metadata.name, status?.allocatable ?? {}]));
      const rows = measured
        .map(({ metadata: { name }, usage }) => ({
          name,
          ...consumptionOf([usage]),
          cpuAllocatable: milliOf(allocatable.get(name)?.['cpu']),
          memoryAllocatable: unitsOf(allocatable.get(name)?.['memory']),
        }))
        .sort(byCpu);
      for (const name of allocatable.keys())
        if (!rows.some((row) => row.name === name)) process.stderr.write(`node ${name}: metrics not available\n`);
      if (flags.output) return void process.stdout.write(serialize(flags, rows));
      const headings = ['name', 'cpu(cores)', 'cpu(%)', 'memory(bytes)', 'memory(%)'];
      const cells = rows.map(({ name, cpu, cpuAllocatable, memory, memoryAllocatable }) => [
        name,
        `${cpu}m`,
        percent(cpu, cpuAllocatable),
        mebibytes(memory),
        percent(memory, memoryAllocatable),
      ]);
      process.stdout.write(formatColumns(headings, cells));
    });
  top
    .command('pods')
    .aliases(['pod', 'po'])
    .description('usage of each pod, highest first')
    .addOption(new NamespaceOption())
    .option('-A, --all-namespaces', 'pods in all namespaces')
    .addOption(outputOption())
    .action(async (flags: OutputFlags & { namespace?: string; allNamespaces?: boolean }) => {
      using client = connect(program.opts<ConnectionFlags>());
      const all = flags.allNamespaces ?? false;
      const items = await apiOf(client).items(podMetrics, all ? {} : { namespace: flags.namespace || 'default' });
      const rows = items
        .map(({ metadata: { namespace, name }, containers }) => ({
          namespace,
          name,
          ...consumptionOf(containers.map(({ usage }) => usage)),
        }))
        .sort(byCpu);
      if (flags.output) return void process.stdout.write(serialize(flags, rows));
      if (rows.length === 0) return void process.stderr.write(noneFound(flags));
      const headings = [...(all ? ['namespace'] : []), 'name', 'cpu(cores)', 'memory(bytes)'];
      const cells = rows.map(({ namespace, name, cpu, memory }) => [
        ...(all ? [namespace] : []),
        name,
        `${cpu}m`,
        mebibytes(memory),
      ]);
      process.stdout.write(formatColumns(headings, cells));
    });
}
