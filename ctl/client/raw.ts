import type { ControlClient } from './services.ts';

/** The answer of the Kubernetes API to a GET of `path`, as it arrives. Leaving the loop or aborting `signal` hangs up. */
export async function* rawChunks(client: ControlClient, path: string, signal?: AbortSignal): AsyncGenerator<Buffer> {
  for await (const { chunk } of client.raw({ path }, { signal })) yield chunk;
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
  for await (const chunk of rawChunks(client, path, signal)) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes >= maxBytes) break;
  }
  return Buffer.concat(chunks, Math.min(bytes, maxBytes)).toString('utf8');
}

/** Returns the API's response for a path, as text. */
export const rawText = (client: ControlClient, path: string, signal?: AbortSignal): Promise<string> =>
  rawStart(client, path, Infinity, signal);

export const rawJson = async <T>(client: ControlClient, path: string, signal?: AbortSignal): Promise<T> =>
  JSON.parse(await rawText(client, path, signal)) as T;
