import type { Command } from 'commander';
import { withServer } from '../client/connection.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { type ConfirmFlags, confirmLosses } from '../losses/report.ts';
import { scaleLosses } from '../losses/update.ts';
import { parseReference } from '../objects/objects.ts';
import { scaleWorkload } from '../objects/workload-actions.ts';
import { jsonOption, type OutputFlags, tell } from '../output/output.ts';
import { impliedPlace, type NamespaceFlags, NamespaceOption } from './namespace-flag.ts';

interface ScaleFlags extends OutputFlags, NamespaceFlags, ConfirmFlags {
  readonly replicas: string;
}

/** `balsactl scale <resource>/<name> --replicas n`. */
export function addScale(program: Command): void {
  program
    .command('scale <resource> [name]')
    .description('set the number of replicas of a Deployment, ReplicaSet or StatefulSet')
    .requiredOption('--replicas <number>', 'desired number of replicas')
    .addOption(new NamespaceOption())
    .option('-y, --yes', 'do not ask before a volume is erased for good')
    .addOption(jsonOption())
    .action(async (resource: string, name: string | undefined, flags: ScaleFlags) => {
      if (!/^\d+$/.test(flags.replicas)) throw new UsageError(`--replicas ${flags.replicas}: expected a whole number`);
      const reference = parseReference(resource, name, flags.namespace);
      const object = await withServer(program, async (client) => {
        await confirmLosses(await scaleLosses(client, reference, Number(flags.replicas)), flags);
        return scaleWorkload(client, reference, Number(flags.replicas));
      });
      tell(flags, `${object} scaled${impliedPlace(flags)}`, { object, replicas: Number(flags.replicas) });
    });
}
