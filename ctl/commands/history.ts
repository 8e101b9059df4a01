import { type Command, Option } from 'commander';
import { apiOf } from '../client/api-client.ts';
import { withServer } from '../client/connection.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { parseMoment } from '../history/times.ts';
import { parseReference } from '../objects/objects.ts';
import { type OutputFlags, outputOption } from '../output/output.ts';
import { NamespaceOption } from './namespace-flag.ts';

interface HistoryFlags extends OutputFlags {
  readonly namespace?: string;
  readonly at?: string;
  readonly limit: string;
  readonly status: boolean;
  readonly showSecrets?: boolean;
  readonly full?: boolean;
}

/** `balsactl history <object>`: what changed, when, and who did it. */
export function addHistory(program: Command): void {
  program
    .command('history <resource> [name]')
    .description('show the changes of an object, even of a deleted one')
    .addOption(new NamespaceOption())
    .option('--at <when>', 'print the object as it was: at a revision, a duration ago (8h) or a time (22:30)')
    .addOption(new Option('--limit <count>', 'number of recent changes to show').default('50').conflicts('at'))
    .option('--no-status', 'hide changes that touch only the status')
    .option('--show-secrets', "show a Secret's values")
    .option('--full', 'with --at, keep the status and what the cluster has set; with -o json, add each state')
    .addOption(outputOption())
    .action(async (resource: string, name: string | undefined, flags: HistoryFlags) => {
      if (!/^[1-9]\d*$/.test(flags.limit)) throw new UsageError(`--limit ${flags.limit}: expected a number above 0`);
      if (flags.full === true && flags.at === undefined && flags.output === undefined)
        throw new UsageError('--full needs --at or -o json');
      const request = {
        reference: parseReference(resource, name, flags.namespace),
        at: flags.at === undefined ? undefined : parseMoment(flags.at),
        limit: Number(flags.limit),
        withoutStatus: !flags.status,
        showSecrets: flags.showSecrets === true,
        isFull: flags.full === true,
        output: flags.output,
      };
      const { runHistory } = await import('../history/run.ts');
      await withServer(program, (client) => runHistory(apiOf(client).text, request));
    });
}
