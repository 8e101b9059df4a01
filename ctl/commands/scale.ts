import type { Command } from 'commander';
import { PatchRequest_Type } from '../../proto/generated/balsa/control/v1/control.ts';
import { type ConnectionFlags, connect } from '../connection.ts';
import { parseReference, patch } from '../objects.ts';
import { jsonOption, type OutputFlags, tell } from '../output.ts';
import { UsageError } from '../usage-error.ts';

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
      const { object } = await patch(client, reference, {
        type: PatchRequest_Type.MERGE,
        subresource: 'scale',
        patch: { spec: { replicas: Number(flags.replicas) } },
      });
      client.close();
      tell(flags, `${object} scaled`, { object, replicas: Number(flags.replicas) });
    });
}
