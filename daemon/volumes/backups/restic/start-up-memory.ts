// Every restic begins by deriving its key, which takes 37 MiB for some seconds. That must not cost a pod its life, so the kubelet
// makes an allowance for it. If the host really runs out of memory, the kernel kills restic as readily as a BestEffort pod.

/** A long backup keeps its memory, and then counts like any other process. */
const startUpMs = 30_000;
/**
 * It is not restic's measured size, because MemAvailable can show the pages of a process as free only some seconds
 * after its end.
 */
const allowanceBytes = 64 << 20;

let lastStartAt = Number.NEGATIVE_INFINITY;

export function noteResticStart(now: number = performance.now()): void {
  lastStartAt = now;
}

/** Returns how much of the host's used memory is put down to a restic that has just started. */
export const resticStartUpBytes = (now: number = performance.now()): number =>
  now - lastStartAt < startUpMs ? allowanceBytes : 0;
