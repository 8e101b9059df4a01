/**
 * UTF-8 in a string, a character for each byte, for texts that are kept long and in great numbers. V8 moves and frees a string like any
 * object, but starts a full collection for every 64 MiB of new buffers.
 */
export type ByteText = string;

export function byteText(text: string): ByteText {
  return Buffer.byteLength(text) === text.length ? text : Buffer.from(text).toString('latin1');
}

export function byteTextOf(bytes: Buffer): ByteText {
  return bytes.toString('latin1');
}

/** The text that the bytes are. */
export function readByteText(text: ByteText): string {
  return Buffer.byteLength(text) === text.length ? text : bytesOf(text).toString();
}

export function bytesOf(text: ByteText): Buffer {
  return Buffer.from(text, 'latin1');
}

/** Texts and bytes in one buffer. `length`: that of all of them. */
export function joinBytes(parts: readonly (ByteText | Uint8Array)[], length: number): Buffer {
  const joined = Buffer.allocUnsafe(length);
  let at = 0;
  for (const part of parts) {
    if (typeof part === 'string') joined.write(part, at, 'latin1');
    else joined.set(part, at);
    at += part.length;
  }
  return joined;
}
