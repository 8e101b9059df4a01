import type { Command } from 'commander';
import { type ConnectionFlags, connect } from '../connection.ts';
import { parseReference } from '../objects.ts';
import { jsonOption, type OutputFlags, tell } from '../output.ts';
import { UsageError } from '../usage-error.ts';
import { scaleWorkload } from '../workload-actions.ts';

interface ScaleFlags extends OutputFlags {
  readonly replicas: string;
  readonly namespace?: string;
}

/** `balsactl scale <resource>/<name> --replicas n`. */
export function addScale(program: Command): void {
  program
    .command('scale <resource> [name]')
    .description('set the number of replicas of a Deployment, ReplicaSet or StatefulSet')
    .requiredOption('--replicas <number>', 'desired number of replicas')
    .option('-n, --namespace <name>', 'namespace (default: default)')
    .addOption(jsonOption())
    .action(async (resource: string, name: string | undefined, flags: ScaleFlags) => {
      if (!/^\d+$/.test(flags.replicas)) throw new UsageError(`--replicas ${flags.replicas}: expected a whole number`);
      const reference = parseReference(resource, name, flags.namespace);
      const client = connect(program.opts<ConnectionFlags>());
      const object = await scaleWorkload(client, reference, Number(flags.replicas));
      client.close();
      tell(flags, `${object} scaled`, { object, replicas: Number(flags.replicas) });
    });
}
