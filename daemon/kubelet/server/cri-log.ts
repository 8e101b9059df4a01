import { readLogLines } from '../logs/log-files.ts';

/** One line of a log file in the CRI format: `<RFC 3339 time> <stdout|stderr> <P|F> <text>`. */
export interface LogLine {
  readonly timestamp: string;
  readonly stream: 'stdout' | 'stderr';
  /** The runtime cut a long line; the rest follows in the next of this stream. */
  readonly partial: boolean;
  readonly text: Buffer;
}

const spaceByte = 0x20;
const openingBraceByte = 0x7b;

/** A line of Docker's `json-file` log driver, to whose files cri-dockerd links. */
function parseDockerLine(line: Buffer): LogLine | undefined {
  try {
    const { log, stream, time } = JSON.parse(line.toString()) as Record<string, unknown>;
    if (typeof log !== 'string' || typeof time !== 'string' || (stream !== 'stdout' && stream !== 'stderr'))
      return undefined;
    const partial = !log.endsWith('\n');
    return { timestamp: time, stream, partial, text: Buffer.from(partial ? log : log.slice(0, -1)) };
  } catch {
    return undefined; // Cut off, as by a full disk.
  }
}

/** Parses a line without its newline; undefined for one that is in neither format. */
export function parseLogLine(line: Buffer): LogLine | undefined {
  if (line[0] === openingBraceByte) return parseDockerLine(line);
  const first = line.indexOf(spaceByte);
  const second = line.indexOf(spaceByte, first + 1);
  if (first <= 0 || second === -1) return undefined;
  const stream = line.toString('latin1', first + 1, second);
  if (stream !== 'stdout' && stream !== 'stderr') return undefined;
  const third = line.indexOf(spaceByte, second + 1);
  const tags = line.toString('latin1', second + 1, third === -1 ? line.length : third);
  return {
    timestamp: line.toString('latin1', 0, first),
    stream,
    partial: tags.split(':')[0] === 'P',
    text: third === -1 ? Buffer.alloc(0) : line.subarray(third + 1),
  };
}

/** The text of the last lines of a log, at most so many lines and bytes. */
export async function readLogTail(path: string, tailLines: number, bytes: number): Promise<string> {
  let tail: Buffer = Buffer.alloc(0);
  for await (const lines of readLogLines(path, { tailLines })) {
    const texts = lines
      .flatMap((line) => parseLogLine(line) ?? [])
      .flatMap(({ text, partial }) => (partial ? [text] : [text, Buffer.from('\n')]));
    tail = Buffer.concat([tail, ...texts]).subarray(-bytes);
  }
  return tail.toString();
}
