import { setFlagsFromString } from 'node:v8';
import { hasTuningFlags } from './v8-flags.ts';

/**
 * For a server. V8 marks the whole heap whenever buffers have grown by 64 MiB, however large the heap is. With this flag, buffers
 * count towards the heap's own limit. With 2,000 simulated nodes, a full collection comes
 * about every 25 s, against every 2 to 6 s without the flag.
 */
export function countBuffersWithHeap(): void {
  if (hasTuningFlags) setFlagsFromString('--external-memory-accounted-in-global-limit');
}
