import { ContainerState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { isRuntimeError } from '../../host/runtime-error.ts';
import { readLogLines } from '../logs/log-files.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { type LogLine, parseLogLine } from './cri-log.ts';

export interface LogOptions {
  readonly follow: boolean;
  readonly tailLines?: number;
  /** Milliseconds since the epoch; older lines are left out. */
  readonly since?: number;
  readonly timestamps: boolean;
  readonly limitBytes?: number;
  /** Only this stream; absent: both. */
  readonly stream?: 'stdout' | 'stderr';
}

/** The query of `/containerLogs`. Throws a RangeError that names the option and the rule. */
export function parseLogOptions(query: URLSearchParams, now: number = Date.now()): LogOptions {
  const integer = (name: string, least: number): number | undefined => {
    const text = query.get(name);
    if (text === null || text === '') return undefined;
    const value = Number(text);
    if (!Number.isInteger(value) || value < least)
      throw new RangeError(
        `${name}: Invalid value: ${JSON.stringify(text)}: must be greater than or equal to ${least}`,
      );
    return value;
  };
  const yes = (name: string): boolean => ['true', '1', 'True', 'TRUE', 't', 'T'].includes(query.get(name) ?? '');
  const sinceSeconds = integer('sinceSeconds', 1);
  const sinceTime = query.get('sinceTime');
  const tailLines = integer('tailLines', 0);
  const limitBytes = integer('limitBytes', 1);
  const stream = query.get('stream');
  const since =
    sinceSeconds !== undefined
      ? now - sinceSeconds * 1000
      : sinceTime !== null && sinceTime !== ''
        ? Date.parse(sinceTime)
        : undefined;
  if (Number.isNaN(since)) throw new RangeError(`sinceTime: Invalid value: ${JSON.stringify(sinceTime)}`);
  return {
    follow: yes('follow'),
    timestamps: yes('timestamps'),
    ...(tailLines === undefined ? {} : { tailLines }),
    ...(limitBytes === undefined ? {} : { limitBytes }),
    ...(since === undefined ? {} : { since }),
    ...(stream === 'Stdout' || stream === 'Stderr' ? { stream: stream.toLowerCase() as 'stdout' | 'stderr' } : {}),
  };
}

/** The runtime writes local time, and drops trailing zeros. What is shown is UTC with nine digits, so it sorts as text. */
function inUtc(timestamp: string): string {
  const [, fraction = ''] = /\.(\d+)/.exec(timestamp) ?? [];
  const utc = timestamp.endsWith('Z') ? timestamp : new Date(timestamp).toISOString();
  return `${utc.slice(0, 19)}.${fraction.padEnd(9, '0')}Z`;
}

function render({ timestamp, text, partial }: LogLine, options: LogOptions, continues: boolean): Buffer {
  const chunks: Buffer[] = [];
  if (options.timestamps && !continues) chunks.push(Buffer.from(`${inUtc(timestamp)} `));
  chunks.push(text);
  if (!partial) chunks.push(Buffer.from('\n'));
  return Buffer.concat(chunks);
}

/** A container goes on running while its runtime restarts, so only the runtime's answer ends a followed log. */
export const mayStillWrite = (runtime: Pick<ContainerRuntime, 'containerStatus'>, id: string): Promise<boolean> =>
  runtime.containerStatus(id).then(
    ({ state }) => state === ContainerState.CONTAINER_RUNNING,
    (error: unknown) => !isRuntimeError(error, 'NotFound'),
  );

/**
 * The text of a container's log with its rotated files, chunk by chunk. With `follow` it goes on until the container
 * has ended and all is read, or the signal is aborted.
 */
export async function* readContainerLog(
  path: string,
  options: LogOptions,
  isRunning: () => Promise<boolean>,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  const { tailLines, since } = options;
  const following = options.follow ? { isRunning, signal } : undefined;
  const continues = { stdout: false, stderr: false };
  let left = options.limitBytes ?? Number.POSITIVE_INFINITY;
  for await (const lines of readLogLines(path, { tailLines, since, following })) {
    const out: Buffer[] = [];
    for (const raw of lines) {
      const line = parseLogLine(raw);
      if (line === undefined) continue;
      if (options.stream !== undefined && line.stream !== options.stream) continue;
      if (since !== undefined && Date.parse(line.timestamp) < since) continue;
      out.push(render(line, options, continues[line.stream]));
      continues[line.stream] = line.partial;
    }
    const text = Buffer.concat(out);
    if (text.length > 0) yield text.subarray(0, Math.min(text.length, left));
    left -= text.length;
    if (signal.aborted || left <= 0) return;
  }
}
