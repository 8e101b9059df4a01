import type { Command } from 'commander';
import { withServer } from '../client/connection.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { deletionLosses } from '../losses/deletion.ts';
import { type ConfirmFlags, confirmLosses } from '../losses/report.ts';
import { forEachTarget, parseTargets } from '../objects/targets.ts';
import { type OutputFlags, outputOption, tell } from '../output/output.ts';
import { discoveryOf, impliedPlaceOf, type NamespaceFlags, NamespaceOption } from './namespace-flag.ts';

interface DeleteFlags extends OutputFlags, NamespaceFlags, ConfirmFlags {
  readonly selector?: string;
  readonly gracePeriod?: string;
}

/** `balsactl delete <resource> [names]`. */
export function addDelete(program: Command): void {
  program
    .command('delete <resource> [names...]')
    .description(
      'delete objects by name, or those that a selector matches (kubectl delete also waits until they are gone)',
    )
    .addOption(new NamespaceOption())
    .option('-l, --selector <labels>', 'delete all objects with these labels')
    .option('--grace-period <seconds>', 'seconds that a pod gets to terminate gracefully')
    .option('-y, --yes', 'do not ask before deleting what undo cannot bring back')
    .addOption(outputOption())
    .action((resource: string, names: readonly string[], flags: DeleteFlags) => {
      const targets = parseTargets([resource, ...names]);
      if (targets.some(({ name }) => (name === '') === (flags.selector === undefined)))
        throw new UsageError('name objects, or select with -l, but not both');
      if (flags.gracePeriod !== undefined && !/^\d+$/.test(flags.gracePeriod))
        throw new UsageError(`--grace-period ${flags.gracePeriod}: expected a number of seconds`);
      return withServer(program, async (client) => {
        let deleted = 0;
        const discovery = discoveryOf(client);
        const { hasFailed } = await forEachTarget(targets, async (target) => {
          const place = await impliedPlaceOf(discovery, target.resource, flags);
          const request = {
            ...target,
            namespace: flags.namespace ?? '',
            labelSelector: flags.selector ?? '',
            ...(flags.gracePeriod === undefined ? {} : { gracePeriodSeconds: BigInt(flags.gracePeriod) }),
          };
          await confirmLosses(await deletionLosses(client, request), flags);
          const { objects } = await client.delete(request);
          for (const object of objects) tell(flags, `${object} deleted${place}`, { object, outcome: 'deleted' });
          deleted += objects.length;
        });
        if (deleted === 0 && !hasFailed) process.stderr.write('No resources found\n');
      });
    });
}
