import type { ControlClient } from './services.ts';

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

/** Returns the first `maxBytes` of the API's response, as text. It is for what a node answers. */
export async function rawStart(
  client: ControlClient,
  path: string,
  maxBytes: number,
  signal?: AbortSignal,
): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const { chunk } of client.raw({ path }, { signal })) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes >= maxBytes) break;
  }
  return Buffer.concat(chunks, Math.min(bytes, maxBytes)).toString('utf8');
}
