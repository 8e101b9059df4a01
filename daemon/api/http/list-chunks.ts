import { TimeSlices } from '../../lib/time-slices.ts';
import type { ByteText } from '../codec/byte-text.ts';
import type { ResponseBody } from './response.ts';

/** The size of a response chunk, in bytes: joining many small texts costs less than sending them. */
export const chunkBytes = 128 * 1024;

/** The items of a list, to be written one after the other. */
export interface ListItems {
  readonly objects: readonly object[];
  textAt(index: number): ByteText;
  readonly separator: string;
  /** Lists of one form have the same separator, and the same text for the same object. Absent: nothing of this one is kept. */
  readonly form?: string | undefined;
}

interface Chunk {
  readonly form: string;
  readonly objects: readonly object[];
  /** The text of each, behind a separator. */
  readonly bytes: Buffer;
}

/**
 * Pieces of recent lists, by their first object. Clients come in crowds (every node asks for all services when a server is back), and from
 * one to the next few objects change. No more than `maxKeptBytes` are made in `keptMs`: each 64 MiB of new buffers make V8 mark its whole heap.
 * Keeping them gained about a fifth in the rate of a list of 3,000 unchanged objects.
 */
const kept = new Map<object, Chunk>();
let keptBytes = 0;
const maxKeptBytes = 16 * 1024 * 1024;
const keptMs = 10_000;

function keep(form: string, objects: readonly object[], bytes: Buffer): void {
  if (keptBytes + bytes.length > maxKeptBytes) return;
  if (kept.size === 0) setTimeout(dropChunks, keptMs).unref();
  keptBytes += bytes.length;
  kept.set(objects[0]!, { form, objects, bytes: Buffer.from(bytes) });
}

export function dropChunks(): void {
  kept.clear();
  keptBytes = 0;
}

function keptAt({ form, objects }: ListItems, index: number): Chunk | undefined {
  const chunk = form === undefined ? undefined : kept.get(objects[index]!);
  if (chunk === undefined || chunk.form !== form) return undefined;
  return chunk.objects.every((object, offset) => object === objects[index + offset]) ? chunk : undefined;
}

/** Writes the items in chunks, none of which takes long to make. One buffer serves for all of them where it can. */
export async function writeInChunks(
  body: Pick<ResponseBody, 'write'>,
  items: ListItems,
  isClosed: () => boolean,
): Promise<void> {
  const { objects, separator, form } = items;
  const slices = new TimeSlices();
  let buffer: Buffer | undefined;
  for (let next = 0; next < objects.length && !isClosed();) {
    const first = next;
    const skipped = first === 0 ? separator.length : 0;
    const chunk = keptAt(items, first);
    if (chunk !== undefined) {
      next += chunk.objects.length;
      await body.write(chunk.bytes.subarray(skipped));
    } else {
      let size = 0;
      buffer ??= Buffer.allocUnsafeSlow(chunkBytes);
      do {
        if (slices.isOver()) await slices.yield();
        const text = items.textAt(next);
        const needed = separator.length + text.length;
        if (size + needed > buffer.length) {
          if (size > 0) break;
          buffer = Buffer.allocUnsafeSlow(needed);
        }
        for (let at = 0; at < separator.length; at++) buffer[size++] = separator.charCodeAt(at);
        size += buffer.write(text, size, text.length, 'latin1');
      } while (++next < objects.length && keptAt(items, next) === undefined);
      if (form !== undefined && keptAt(items, first) === undefined) {
        keep(form, objects.slice(first, next), buffer.subarray(0, size));
      }
      if (!(await body.write(buffer.subarray(skipped, size)))) buffer = undefined;
    }
    if (next < objects.length) await slices.yield();
  }
}
