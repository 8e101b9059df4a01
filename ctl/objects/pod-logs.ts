import { statusesOf } from '../../daemon/apimachinery/pod-containers.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { endsWithin, sleepUnlessAborted } from '../../daemon/lib/bounded-wait.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import type { LogsRequest } from '../../proto/generated/balsa/control/v1/control.ts';
import { apiOf } from '../client/api-client.ts';
import { linesOf } from '../client/raw.ts';
import type { ControlClient } from '../client/services.ts';
import { type Colour, colourNames, paint } from '../output/colours.ts';
import { type ChoiceOptions, chooseRuns, type Run, startedContainers } from './log-choice.ts';
import { noneFound, watch } from './objects.ts';

export async function* chunksOf(client: ControlClient, request: LogsRequest): AsyncGenerator<Buffer> {
  for await (const { chunk } of client.logs(request)) yield chunk;
}

/** Returns a function that prints the part of a log that its earlier calls have not printed. */
export function logPrinter(
  client: ControlClient,
  request: LogsRequest,
  write: (chunk: Buffer) => void,
): () => Promise<void> {
  let printed = 0;
  return async () => {
    let read = 0;
    for await (const chunk of chunksOf(client, request)) {
      const fresh = chunk.subarray(Math.max(printed - read, 0));
      read += chunk.length;
      printed += fresh.length;
      write(fresh);
    }
  };
}

/** Whether a container has no log yet, and nothing says that it fails to start. */
export function isAboutToStart(pod: Pod, container: string): boolean {
  const waiting = statusesOf(pod).find(({ name }) => name === container)?.state?.waiting;
  if (waiting === undefined) return pod.status?.phase === 'Pending' && statusesOf(pod).length === 0;
  return (
    ['ContainerCreating', 'PodInitializing'].includes(waiting.reason ?? '') &&
    startedContainers(pod, container).length === 0
  );
}

function whyNoLog({ metadata: { name, namespace }, spec, status }: Pod, wanted: string): string {
  const containers = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])].map((each) => each.name);
  if (wanted !== '' && !containers.includes(wanted))
    return `pod ${name} has no container ${wanted}, only ${containers.join(', ')}\n`;
  const reason =
    status?.containerStatuses?.find(({ state }) => state?.waiting)?.state?.waiting?.reason ?? status?.phase;
  return `pod ${name} is waiting to start (${reason}), and has no log yet: balsactl why pod/${name} -n ${namespace}\n`;
}

export interface PodSelection extends Pick<ChoiceOptions, 'job'> {
  readonly namespace: string;
  readonly labelSelector: string;
  /** False for `-l`. */
  readonly isWorkload: boolean;
  /** The pods that `--follow` adds. Default: those of `labelSelector`. */
  readonly later?: { readonly labelSelector: string; readonly includes: (pod: Pod) => Promise<boolean> };
}

export interface LogLine {
  readonly pod: string;
  readonly container: string;
  readonly line: string;
}

/** Puts the name of where it comes from before a line; each pod has a colour of its own. */
export function behindNames(coloured: boolean): (line: LogLine) => string {
  const colours = new Map<string, Colour>();
  return ({ pod, container, line }) => {
    const colour = colours.get(pod) ?? colourNames[colours.size % colourNames.length] ?? 'cyan';
    colours.set(pod, colour);
    const name = `[${pod}/${container}]`;
    return `${coloured ? paint(colour, name) : name} ${line}\n`;
  };
}

/** Returns a log line as an object for JSON output. With `--timestamps`, the time that the line begins with is a field of its own. */
export function asFacts({ line, ...from }: LogLine, timestamps: boolean): object {
  const space = timestamps ? line.indexOf(' ') : -1;
  return space < 0 ? { ...from, line } : { ...from, time: line.slice(0, space), line: line.slice(space + 1) };
}

/** How long a log that stalls, as on a lost node, holds up the logs that are to follow it. */
const stallMs = 2000;

/** Each run of a container has a log of its own, and a StatefulSet's new pod has the name of the old one. */
const keyOf = ({ pod, status }: Run): string => `${pod.metadata.uid}/${status.name}/${status.restartCount}`;

/** The runs of the selected pods, now and later. A run comes again with each change of its pod. */
async function* watchRuns(client: ControlClient, selection: PodSelection, container: string): AsyncGenerator<Run> {
  const { namespace, later } = selection;
  const { labelSelector } = later ?? selection;
  // The API server ends every watch after a while.
  for (; ; await sleepUnlessAborted(1000, undefined))
    for await (const { type, object: pod } of watch<Pod>(client, { resource: 'pods', namespace, labelSelector })) {
      if (!['ADDED', 'MODIFIED'].includes(type) || (await later?.includes(pod)) === false) continue;
      for (const status of startedContainers(pod, container)) yield { pod, status, isPrevious: false };
    }
}

/**
 * The output of every container of the selected pods, a line at a time. When it follows, pods that start meanwhile are
 * added. One that fails says so and does not end the others.
 */
export async function podsLogs(
  client: ControlClient,
  selection: PodSelection,
  request: Omit<LogsRequest, 'pod' | 'namespace'>,
  output: { write(line: LogLine): void; error(line: string): void; printKept?(): Promise<boolean> },
): Promise<void> {
  const { namespace, labelSelector, job, isWorkload } = selection;
  const shown: Promise<void>[] = [];
  const begun = new Set<string>();
  let lines = 0;
  const show = async (run: Run, change: Partial<LogsRequest>): Promise<void> => {
    const [pod, container] = [run.pod.metadata.name ?? '', run.status.name];
    try {
      for await (const line of linesOf(chunksOf(client, { ...request, namespace, pod, container, ...change }))) {
        output.write({ pod, container, line });
        lines++;
      }
    } catch (error) {
      output.error(`[${pod}/${container}]: ${errorMessage(error)}\n`);
    }
  };
  const begin = (run: Run, change: Partial<LogsRequest> = {}): Promise<void> => {
    begun.add(keyOf(run));
    const showing = show(run, { ...(run.isPrevious && { previous: true, follow: false }), ...change });
    shown.push(showing);
    return showing;
  };
  const untilEndedOrStalled = async (showing: Promise<unknown>): Promise<void> => {
    for (let before = -1; before !== lines;) {
      before = lines;
      if (await endsWithin(stallMs, showing)) return;
    }
  };

  const present = await apiOf(client).items(resources.pods, { namespace: namespace || 'default', labelSelector });
  const withoutLog = present.filter((pod) => startedContainers(pod, request.container).length === 0);
  const hasKept = withoutLog.length === present.length && (await output.printKept?.());
  if (present.length === 0 && !hasKept) output.error(noneFound({ namespace }));

  const { others, last, reason } = chooseRuns(present, { ...request, job, addsCrashes: isWorkload, now: Date.now() });
  const othersShown = Promise.all(others.map((run) => begin(run)));
  if (!request.follow) await untilEndedOrStalled(othersShown);
  const isSeveral = others.length > 0 || new Set(last.map(keyOf)).size > 1;
  for (const run of last) {
    // The note comes directly before the lines that it describes.
    if (last.find((one) => keyOf(one) === keyOf(last.at(-1) ?? run)) === run)
      output.error(`Showing ${isSeveral && !request.follow ? 'last: ' : ''}${reason}\n`);
    const showing = begin(run);
    if (!request.follow || run.isPrevious || run.status.state?.running === undefined)
      await untilEndedOrStalled(showing);
  }

  // A new pod that cannot start is often what the reader is after, so no log pushes this off the screen.
  for (const pod of withoutLog) output.error(whyNoLog(pod, request.container));

  if (request.follow) {
    // With --previous, the containers that have never restarted were left out on purpose.
    for (const pod of present)
      for (const status of startedContainers(pod, request.container))
        begun.add(keyOf({ pod, status, isPrevious: false }));
    // --tail is for what was written before the command began. A later run is shown from its first line.
    for await (const run of watchRuns(client, selection, request.container))
      if (!begun.has(keyOf(run))) void begin(run, { tailLines: undefined });
  }
  await Promise.all(shown);
}
