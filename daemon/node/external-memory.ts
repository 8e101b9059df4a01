import { setFlagsFromString } from 'node:v8';

/**
 * For a server. V8 marks the whole heap whenever buffers have grown by 64 MiB, however large the heap is: every few seconds
 * among thousands of nodes. With this flag, buffers count towards the heap's own limit. The V8 of Node 20 and 22 does not have it.
 */
export function countBuffersWithHeap(): void {
  if (process.versions.v8.startsWith('13.6.')) setFlagsFromString('--external-memory-accounted-in-global-limit');
}
