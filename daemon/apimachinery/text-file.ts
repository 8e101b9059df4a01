import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';

/** Input that cannot be read. The message starts with the file and, where one is to blame, the line. */
export class InputError extends Error {
  override readonly name = 'InputError';

  constructor(file: string, line: number | undefined, cause: string) {
    super(`${file}${line === undefined ? '' : `:${line}`}: ${cause}`);
  }
}

/** Returns the text if `bytes` are UTF-16, known by the BOM or by an ASCII first character, as Windows tools write it. */
export function decodeUtf16(bytes: Uint8Array): string | undefined {
  const [first, second] = bytes;
  if (first === undefined || second === undefined || bytes.length % 2 !== 0) return undefined;
  const littleEndian = (first === 0xff && second === 0xfe) || (first !== 0 && second === 0);
  const bigEndian = (first === 0xfe && second === 0xff) || (first === 0 && second !== 0);
  if (!littleEndian && !bigEndian) return undefined;
  const copy = Buffer.from(bytes);
  return (bigEndian ? copy.swap16() : copy).toString('utf16le');
}

/** Removes BOMs from the starts of lines, where `cat` of several files leaves them, and ends every line with LF. */
export const normalizeText = (text: string): string => text.replace(/\r\n?/g, '\n').replace(/(^|\n)\uFEFF+/g, '$1');

/** Returns a user's file as clean text, however it was saved. Throws InputError rather than guess at another encoding. */
export function decodeText(bytes: Buffer, file: string): string {
  const wide = decodeUtf16(bytes);
  const text = normalizeText(wide ?? bytes.toString());
  const damaged = wide === undefined && !isUtf8(bytes) ? text.indexOf('\uFFFD') : text.indexOf('\0');
  if (damaged === -1) return text;
  throw new InputError(file, text.slice(0, damaged).split('\n').length, 'not UTF-8 or UTF-16 text: save it as UTF-8');
}

export const readTextFile = (path: string): string => decodeText(readFileSync(path), path);
