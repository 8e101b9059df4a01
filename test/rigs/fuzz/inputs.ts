import { EventEmitter } from 'node:events';

/** Cuts an input into chunks whose size its first byte chooses, as a network might. */
export function chunksOf(data: Buffer): Buffer[] {
  const size = data[0] || data.length;
  const chunks: Buffer[] = [];
  for (let at = 1; at < data.length; at += size) chunks.push(data.subarray(at, at + size));
  return chunks;
}

/** An input for `chunksOf`. */
export const chunked = (size: number, ...parts: Uint8Array[]): Buffer => Buffer.concat([Buffer.of(size), ...parts]);

/** Runs `parse`. Only the parser's own kinds of error are no finding. */
export function refusing<T>(
  kinds: readonly (abstract new (...args: never[]) => Error)[],
  parse: () => T,
): T | undefined {
  try {
    return parse();
  } catch (error) {
    if (kinds.some((kind) => error instanceof kind)) return undefined;
    throw error;
  }
}

/** A socket that takes every write at once. */
export class SilentSocket extends EventEmitter {
  writable = true;
  writableLength = 0;
  destroyed = false;
  write = () => true;
  end() {}
  cork() {}
  uncork() {}
  destroy() {}
}
