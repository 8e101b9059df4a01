import type { Command } from 'commander';
import type { ControlClient, LogsRequest } from '../../proto/generated/balsa/control/v1/control.ts';
import { withServer } from '../client/call.ts';
import { isNotFound } from '../client/errors.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { defaultContainer, NoSelectorError, podNameIn, selectorOf } from '../objects/pod-choice.ts';
import { asFacts, behindNames, chunksOf, type LogLine, linesOf, podsLogs } from '../objects/pod-logs.ts';
import { coloured } from '../output/colours.ts';
import { type OutputFlags, outputOption, streamItem } from '../output/output.ts';
import { printKeptLogs } from './logs-of-deleted-pods.ts';
import { NamespaceOption } from './namespace-flag.ts';

interface LogsFlags extends OutputFlags {
  readonly namespace?: string;
  readonly selector?: string;
  readonly container?: string;
  readonly follow?: boolean;
  readonly previous?: boolean;
  readonly timestamps?: boolean;
  readonly tail?: string;
  readonly since?: string;
}

function wholeNumber(flag: string, value: string | undefined): bigint | undefined {
  if (value === undefined) return undefined;
  if (!/^\d+$/.test(value)) throw new Error(`${flag} ${value}: expected a whole number`);
  return BigInt(value);
}

type Request = Omit<LogsRequest, 'pod'>;

async function printPodLog(client: ControlClient, pod: string, request: Request, flags: LogsFlags): Promise<void> {
  const container = request.container || (await defaultContainer(client, request.namespace, pod));
  const chunks = chunksOf(client, { ...request, pod, container });
  if (!flags.output) for await (const chunk of chunks) process.stdout.write(chunk);
  else
    for await (const line of linesOf(chunks))
      process.stdout.write(streamItem(flags, asFacts({ pod, container, line }, request.timestamps)));
}

async function printLogs(client: ControlClient, object: string | undefined, request: Request, flags: LogsFlags) {
  const { namespace } = request;
  const pod = object === undefined ? undefined : podNameIn(object);
  const named = pod === undefined ? behindNames(coloured(process.stdout)) : ({ line }: LogLine) => `${line}\n`;
  const writer = (timestamps: boolean) => (line: LogLine) => {
    const text = flags.output ? streamItem(flags, asFacts(line, timestamps)) : named(line);
    process.stdout.write(process.stdout.isTTY ? text : Buffer.from(text));
  };
  const printKept = async () => object !== undefined && (await printKeptLogs(client, object, request, writer(false)));

  try {
    if (pod !== undefined) return await printPodLog(client, pod, request, flags);
    const labelSelector = flags.selector ?? (await selectorOf(client, object ?? '', namespace));
    const output = { write: writer(request.timestamps), error: (line: string) => process.stderr.write(line) };
    await podsLogs(client, { namespace, labelSelector }, request, { ...output, printKept });
  } catch (error) {
    if (!(isNotFound(error) || error instanceof NoSelectorError) || !(await printKept())) throw error;
  }
}

/** `balsactl logs <pod | workload/name | -l labels>`. */
export function addLogs(program: Command): void {
  program
    .command('logs [object] [container]')
    .description(
      'print the logs of a pod, or of all pods of a deployment/name, service/name or -l labels (kubectl logs picks one pod, and adds no names)',
    )
    .addOption(new NamespaceOption())
    .option('-l, --selector <labels>', 'all pods with these labels')
    .option('-c, --container <name>', 'container (default: the first one; with several pods: all)')
    .option('-f, --follow', 'stream new lines, also from pods that start later')
    .option('-p, --previous', 'logs of the container before its last restart')
    .option('--timestamps', 'begin each line with its timestamp')
    .option('--tail <lines>', 'only the last lines')
    .option('--since <time>', 'only lines newer than this, as in 10m; a bare number is in seconds')
    .addOption(outputOption())
    .action(async (object: string | undefined, named: string | undefined, flags: LogsFlags) => {
      if (named !== undefined && flags.container !== undefined)
        throw new UsageError('name the container after the pod or with -c, but not both');
      if ((object === undefined) === (flags.selector === undefined))
        throw new UsageError('name a pod or a workload, or select with -l, but not both');
      const since = flags.since === undefined || /^\d+$/.test(flags.since) ? flags.since : undefined;
      const request = {
        container: flags.container ?? named ?? '',
        follow: flags.follow ?? false,
        previous: flags.previous ?? false,
        timestamps: flags.timestamps ?? false,
        tailLines: wholeNumber('--tail', flags.tail),
        sinceSeconds:
          flags.since === undefined || since !== undefined
            ? wholeNumber('--since', since)
            : BigInt(flagSeconds('--since', flags.since)),
      };
      const namespace = flags.namespace ?? '';
      await withServer(program, (client) => printLogs(client, object, { ...request, namespace }, flags));
    });
}
