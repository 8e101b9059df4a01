import { type FileHandle, open } from 'node:fs/promises';

/** One line of a log file in the CRI format: `<RFC 3339 time> <stdout|stderr> <P|F> <text>`. */
export interface LogLine {
  readonly timestamp: string;
  readonly stream: 'stdout' | 'stderr';
  /** The runtime cut a long line; the rest follows in the next of this stream. */
  readonly partial: boolean;
  readonly text: Buffer;
}

const spaceByte = 0x20;
const newlineByte = 0x0a;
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
    return undefined; // Cut off, as the first line of a tail may be.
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

/** Where the last `count` lines of the first `size` bytes of a file begin. A line that still lacks its newline is not counted. */
export async function tailOffset(file: FileHandle, count: number, size: number): Promise<number> {
  const block = Buffer.alloc(64 * 1024);
  let newlines = 0;
  for (let end = size; end > 0; end -= block.length) {
    const start = Math.max(0, end - block.length);
    const { bytesRead } = await file.read(block, 0, end - start, start);
    for (let at = bytesRead - 1; at >= 0; at--)
      if (block[at] === newlineByte && newlines++ === count) return start + at + 1;
  }
  return 0;
}

/** The text of the last lines of a log, at most so many lines and bytes. */
export async function readLogTail(path: string, lines: number, bytes: number): Promise<string> {
  const reader = await open(path, 'r');
  try {
    const { size } = await reader.stat();
    const from = await tailOffset(reader, lines, size);
    const start = Math.max(from, size - bytes * 4 - 4096);
    const { buffer, bytesRead } = await reader.read(Buffer.alloc(size - start), 0, size - start, start);
    let out = Buffer.alloc(0);
    let at = 0;
    while (at < bytesRead) {
      const newline = buffer.indexOf(newlineByte, at);
      const end = newline === -1 ? bytesRead : newline;
      const line = parseLogLine(buffer.subarray(at, end));
      if (line !== undefined) out = Buffer.concat([out, line.text, line.partial ? Buffer.alloc(0) : Buffer.from('\n')]);
      at = end + 1;
    }
    return out.subarray(Math.max(0, out.length - bytes)).toString();
  } finally {
    await reader.close();
  }
}
