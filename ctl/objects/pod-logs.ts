import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import type { ControlClient, LogsRequest, LogsResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { type Colour, colourNames, paint } from '../output/colours.ts';
import { list, watch } from './objects.ts';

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

/** Containers of a pod whose output can be read: they run, or have run. */
function startedContainers(pod: Pod): readonly string[] {
  const statuses = [...(pod.status?.initContainerStatuses ?? []), ...(pod.status?.containerStatuses ?? [])];
  return statuses.filter(({ state }) => state?.running ?? state?.terminated).map(({ name }) => name);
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

/** One for a script: with `--timestamps`, the time that the line begins with is a field of its own. */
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
  output: { write(line: LogLine): void; error(line: string): void },
): Promise<void> {
  const begun = new Map<string, Promise<void>>();
  const show = async (pod: string, container: string): Promise<void> => {
    try {
      const chunks = chunksOf(client, { ...request, namespace: selection.namespace, pod, container });
      for await (const line of linesOf(chunks)) output.write({ pod, container, line });
    } catch (error) {
      output.error(`[${pod}/${container}]: ${(error as { details?: string }).details ?? String(error)}\n`);
    }
  };
  const begin = (pod: Pod): void => {
    const name = pod.metadata.name ?? '';
    for (const container of startedContainers(pod)) {
      if (request.container !== '' && request.container !== container) continue;
      // A container that starts again goes on in a log of its own.
      const status = pod.status?.containerStatuses?.find((each) => each.name === container);
      const key = `${name}/${container}/${status?.restartCount ?? 0}`;
      if (!begun.has(key)) begun.set(key, show(name, container));
    }
  };
  const pods = { resource: 'pods', ...selection };
  if (request.follow) for await (const { object } of watch<Pod>(client, pods)) begin(object);
  else for (const pod of await list<Pod>(client, pods)) begin(pod);
  await Promise.all(begun.values());
}
