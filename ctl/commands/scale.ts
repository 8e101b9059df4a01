import type { Command } from 'commander';
import { type ConnectionFlags, connect } from '../client/connection.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { warnOfLosses } from '../losses/report.ts';
import { scaleLosses } from '../losses/update.ts';
import { parseReference } from '../objects/objects.ts';
import { scaleWorkload } from '../objects/workload-actions.ts';
import { jsonOption, type OutputFlags, tell } from '../output/output.ts';
import { impliedPlace, type NamespaceFlags, NamespaceOption } from './namespace-flag.ts';

interface ScaleFlags extends OutputFlags, NamespaceFlags {
  readonly replicas: string;
}

/** `balsactl scale <resource>/<name> --replicas n`. */
export function addScale(program: Command): void {
  program
    .command('scale <resource> [name]')
    .description('set the number of replicas of a Deployment, ReplicaSet or StatefulSet')
    .requiredOption('--replicas <number>', 'desired number of replicas')
    .addOption(new NamespaceOption())
    .addOption(jsonOption())
    .action(async (resource: string, name: string | undefined, flags: ScaleFlags) => {
      if (!/^\d+$/.test(flags.replicas)) throw new UsageError(`--replicas ${flags.replicas}: expected a whole number`);
      const reference = parseReference(resource, name, flags.namespace);
      const client = connect(program.opts<ConnectionFlags>());
      warnOfLosses(await scaleLosses(client, reference, Number(flags.replicas)));
      const object = await scaleWorkload(client, reference, Number(flags.replicas));
      client.close();
      tell(flags, `${object} scaled${impliedPlace(flags)}`, { object, replicas: Number(flags.replicas) });
    });
}
