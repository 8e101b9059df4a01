import { statusesOf } from '../../daemon/apimachinery/pod-containers.ts';
import type { ContainerStatus, Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import type { ControlClient, LogsRequest, LogsResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { messageOf } from '../client/errors.ts';
import { type Colour, colourNames, paint } from '../output/colours.ts';
import { list, noneFound, watch } from './objects.ts';

/** Cuts what arrives into whole lines; what is left at the end is a line too. */
export async function* linesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<string> {
  let rest = Buffer.alloc(0);
  for await (const chunk of chunks) {
    const bytes = Buffer.concat([rest, chunk]);
    const end = bytes.lastIndexOf(0x0a) + 1;
    rest = bytes.subarray(end);
    if (end > 0) yield* bytes.toString('utf8', 0, end - 1).split('\n');
  }
  if (rest.length > 0) yield rest.toString('utf8');
}

export async function* chunksOf(client: ControlClient, request: LogsRequest): AsyncGenerator<Buffer> {
  for await (const { chunk } of client.logs(request) as unknown as AsyncIterable<LogsResponse>) yield chunk;
}

/** Returns the containers that have a log. One that waits for its restart has that of its last run. */
function startedContainers(pod: Pod, wanted: string): readonly ContainerStatus[] {
  return statusesOf(pod)
    .filter(({ name }) => wanted === '' || name === wanted)
    .filter(({ state, lastState }) => state?.running ?? state?.terminated ?? lastState?.terminated);
}

function whyNoLog({ metadata: { name, namespace }, spec, status }: Pod, wanted: string): string {
  const containers = [...(spec?.initContainers ?? []), ...(spec?.containers ?? [])].map((each) => each.name);
  if (wanted !== '' && !containers.includes(wanted))
    return `pod ${name} has no container ${wanted}, only ${containers.join(', ')}\n`;
  const reason =
    status?.containerStatuses?.find(({ state }) => state?.waiting)?.state?.waiting?.reason ?? status?.phase;
  return `pod ${name} is waiting to start (${reason}), and has no log yet: balsactl why pod/${name} -n ${namespace}\n`;
}

export type PodSelection = Pick<LogsRequest, 'namespace'> & { readonly labelSelector: string };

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

/**
 * The output of every container of the pods with these labels, a line at a time. When it follows, pods that start
 * meanwhile are added. One that fails says so and does not end the others.
 */
export async function podsLogs(
  client: ControlClient,
  selection: PodSelection,
  request: Omit<LogsRequest, 'pod' | 'namespace'>,
  output: { write(line: LogLine): void; error(line: string): void; printKept?(): Promise<boolean> },
): Promise<void> {
  const begun = new Map<string, Promise<void>>();
  const show = async (pod: string, container: string): Promise<void> => {
    try {
      const chunks = chunksOf(client, { ...request, namespace: selection.namespace, pod, container });
      for await (const line of linesOf(chunks)) output.write({ pod, container, line });
    } catch (error) {
      output.error(`[${pod}/${container}]: ${messageOf(error)}\n`);
    }
  };
  const begin = (pod: Pod): void => {
    for (const { name, restartCount } of startedContainers(pod, request.container)) {
      // Each run of a container has a log of its own, and a StatefulSet's new pod has the name of the old one.
      const key = `${pod.metadata.uid}/${name}/${restartCount}`;
      if (!begun.has(key)) begun.set(key, show(pod.metadata.name ?? '', name));
    }
  };
  const pods = { resource: 'pods', ...selection };
  const present = await list<Pod>(client, pods);
  if (present.length === 0 && !(await output.printKept?.())) output.error(noneFound(selection));
  for (const pod of present) {
    if (startedContainers(pod, request.container).length === 0) output.error(whyNoLog(pod, request.container));
    begin(pod);
  }
  if (request.follow) for await (const { object } of watch<Pod>(client, pods)) begin(object);
  await Promise.all(begun.values());
}
