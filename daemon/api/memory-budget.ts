import { heapBytes } from '../lib/heap-size.ts';

export const mebibyte = 2 ** 20;

/** Raising this lowers the default limit, which a cluster's stored objects may then no longer fit. */
const heapPerStoredByte = 7.64;

/** How the heap is shared out, in bytes. docs/reference/limits.md gives the shares that users can notice. */
export const memoryBudget = {
  /** The default of `--max-stored-bytes`. An object is in memory as text, decoded for the controllers, and in their indexes. */
  stored: Math.floor(heapBytes / heapPerStoredByte / mebibyte) * mebibyte,
  /** With more than this stored, further objects are kept compressed outside the heap, and controllers get no long lists. */
  overload: heapBytes / 4,
  /** Past versions, for watches that resume: of all resources together. */
  history: heapBytes / 12,
  /** Objects that are kept encoded as protobuf. */
  protobuf: Math.min(heapBytes / 24, 128 * mebibyte),
  /** Texts of packed objects that were just written or read. */
  unpacked: heapBytes / 64,
  /** Values that are read from the store at once, outside the heap. */
  storePage: heapBytes / 4,
  /** Buffers of responses that clients have not taken yet. They are outside the heap, which stands for the machine's size here. */
  responses: heapBytes / 8,
  /** Large request bodies, by their length. Decoded, a body of many tiny elements takes over twenty times that. */
  bodies: heapBytes / 64,
} as const;

/** `64Mi`, `1.5Mi`: as `--max-stored-bytes` takes it. */
export function formatMebibytes(bytes: number): string {
  return `${Number((bytes / mebibyte).toFixed(bytes < mebibyte ? 3 : 1))}Mi`;
}

/** The memory that an object costs besides its text: its entries in the caches, indexes and queues of the server and its controllers. */
export const objectOverheadBytes = 1024;
