import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';

/** Input that cannot be read. The message starts with the file and, where one is to blame, the line. */
export class InputError extends Error {
  override readonly name = 'InputError';

  constructor(file: string, line: number | undefined, cause: string) {
    super(`${file}${line === undefined ? '' : `:${line}`}: ${cause}`);
  }
}

const encodingsByBom: Readonly<Record<string, string>> = { fffe: 'utf-16le', feff: 'utf-16be' };

/** Returns the text if `bytes` are UTF-16 with a BOM, as Windows tools write it. */
export function decodeUtf16(bytes: Buffer): string | undefined {
  const encoding = encodingsByBom[bytes.toString('hex', 0, 2)];
  return encoding === undefined || bytes.length % 2 !== 0 ? undefined : new TextDecoder(encoding).decode(bytes);
}

/** Removes BOMs from the starts of lines, where `cat` of several files leaves them, and ends every line with LF. */
export const normalizeText = (text: string): string => text.replace(/\r\n?/g, '\n').replace(/(^|\n)\uFEFF+/g, '$1');

/** Returns a user's file as clean text, however it was saved. Throws InputError rather than guess at another encoding. */
export function decodeText(bytes: Buffer, file: string): string {
  const wide = decodeUtf16(bytes);
  const text = normalizeText(wide ?? bytes.toString());
  const damaged = wide === undefined && !isUtf8(bytes) ? text.indexOf('\uFFFD') : text.indexOf('\0');
  if (damaged === -1) return text;
  const line = text.slice(0, damaged).split('\n').length;
  throw new InputError(file, line, 'not UTF-8 or UTF-16 with a byte order mark: save it as UTF-8');
}

export const readTextFile = (path: string): string => decodeText(readFileSync(path), path);
