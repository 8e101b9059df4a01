import { getHeapStatistics } from 'node:v8';

export const mebibyte = 2 ** 20;

/**
 * What long-lived objects may take. Node sizes the heap from the machine's memory or the cgroup's limit. V8's figure includes the
 * young generation, which does not shrink with `--max-old-space-size`.
 */
function heapSize(): number {
  const flags = [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' ');
  const asked = Number([...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1]) * mebibyte;
  return Math.min(getHeapStatistics().heap_size_limit, asked || Number.POSITIVE_INFINITY);
}

export const heapBytes: number = heapSize();

/** How the heap is shared out, in bytes. docs/reference/limits.md has the same table. */
export const memoryBudget = {
  /** The default of `--max-stored-bytes`. An object is in memory as text, decoded for the controllers, and in their indexes. */
  stored: Math.floor(heapBytes / 8 / mebibyte) * mebibyte,
  /** With more than this stored, further objects are kept compressed outside the heap, and controllers get no long lists. */
  overload: heapBytes / 4,
  /** Past versions, for watches that resume: of all resources together. */
  history: heapBytes / 12,
  /** Objects that are kept encoded as protobuf. */
  protobuf: Math.min(heapBytes / 24, 128 * mebibyte),
  /** Buffers of responses that clients have not taken yet. They are outside the heap, which stands for the machine's size here. */
  responses: heapBytes / 8,
  /** Large request bodies, by their length. Decoded, a body of many tiny elements takes over twenty times that. */
  bodies: heapBytes / 64,
} as const;

/** `64Mi`, `1.5Mi`: as `--max-stored-bytes` takes it. */
export function formatMebibytes(bytes: number): string {
  return `${Number((bytes / mebibyte).toFixed(bytes < mebibyte ? 3 : 1))}Mi`;
}
