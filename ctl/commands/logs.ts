import type { Command } from 'commander';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import { pollUntil } from '../../daemon/lib/retry.ts';
import type { KeptLog, LogsRequest } from '../../proto/generated/balsa/control/v1/control.ts';
import { withServer } from '../client/connection.ts';
import { isNotFound } from '../client/errors.ts';
import { linesOf } from '../client/raw.ts';
import type { ControlClient } from '../client/services.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { describeRun, failureOf } from '../objects/log-choice.ts';
import { defaultContainerOf, NoSelectorError, podIfReadable, podNameIn } from '../objects/pod-choice.ts';
import { asFacts, behindNames, chunksOf, isAboutToStart, type LogLine, podsLogs } from '../objects/pod-logs.ts';
import { coloured } from '../output/colours.ts';
import { type OutputFlags, outputOption, streamItem } from '../output/output.ts';
import { escapeControls } from '../output/terminal.ts';
import { printKeptLogs } from './logs-of-deleted-pods.ts';
import { podsOfWorkload, type WorkloadPods } from './logs-of-workloads.ts';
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

const note = (text: string): void => void process.stderr.write(`${escapeControls(text)}\n`);

/** A pod's name gives the log that kubectl gives. If the pod's trouble is in another log, this says in which. */
function pointToFailure(pod: Pod, container: string): void {
  const run = failureOf(pod, Date.now());
  if (run === undefined || (run.status.name === container && !run.isPrevious)) return;
  const { name, namespace } = pod.metadata;
  const flags = `-n ${namespace} -c ${run.status.name}${run.isPrevious ? ' --previous' : ''}`;
  note(`To see ${describeRun(run)}: balsactl logs ${name} ${flags}`);
}

/** Waits as long as kubectl does. After that, the request for the log says why there is none. */
async function waitForStart(client: ControlClient, namespace: string, name: string, container: string): Promise<void> {
  await pollUntil(() => podIfReadable(client, namespace, name), {
    isDone: (pod) => pod === undefined || !isAboutToStart(pod, container),
    onPending: (_pod, index) => index === 0 && note(`Waiting for pod ${name} to start`),
    intervalMs: 500,
    timeoutMs: 20_000,
  });
}

async function printPodLog(client: ControlClient, pod: string, request: Request, flags: LogsFlags): Promise<void> {
  const object = request.container === '' ? await podIfReadable(client, request.namespace, pod) : undefined;
  const container = request.container || defaultContainerOf(object);
  if (object !== undefined && !request.previous) pointToFailure(object, container);
  if (request.follow && !request.previous) await waitForStart(client, request.namespace, pod, container);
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
  const printKept = async (isWanted?: (log: KeptLog) => boolean) =>
    object !== undefined && (await printKeptLogs(client, object, request, writer(false), isWanted));

  try {
    if (pod !== undefined) return await printPodLog(client, pod, request, flags);
    const selection: WorkloadPods =
      object === undefined
        ? { namespace, labelSelector: flags.selector ?? '', isWorkload: false }
        : await podsOfWorkload(client, object, namespace);
    if (selection.isOfLaterJob && !request.follow && (await printKept(selection.isOfLaterJob))) return;

    for (const text of selection.notes ?? []) note(text);
    const output = { write: writer(request.timestamps), error: (line: string) => note(line.trimEnd()) };
    await podsLogs(client, selection, request, { ...output, printKept });
  } catch (error) {
    if (!(isNotFound(error) || error instanceof NoSelectorError) || !(await printKept())) throw error;
  }
}

/** `balsactl logs <pod | workload/name | -l labels>`. */
export function addLogs(program: Command): void {
  program
    .command('logs [object] [container]')
    .description(
      'print the logs of a pod, or of all pods of a workload such as deployment/name, a service/name or -l labels, with the failing ones last (kubectl logs picks one pod, and adds no names)',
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
