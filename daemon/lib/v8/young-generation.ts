import { PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

/** A semi-space doubles when it grows, so it ends at 16 MiB. */
const growsBelowBytes = 12 << 20;
/** Beside a large old generation it may grow further: there, full collections cost more than the memory does. */
const growsBelowShareOfOld = 1 / 12;

let isLimited = false;

/**
 * For an agent. One long list would grow V8's young generation to as much as 128 MiB, which pays only at a server's rate of requests.
 * `--max-semi-space-size` cannot be set once the role is known.
 */
export function keepYoungGenerationSmall(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
}

/**
 * For a server. Keeps V8's young generation in proportion to the heap. V8 grows it to 128 MiB in any burst. `--max-semi-space-size` would
 * also raise the limit on small machines, and change the heap size that the API's memory budget follows.
 */
export function limitYoungGeneration(): void {
  // A node starts again within its process when its address changes.
  if (isLimited) return;
  isLimited = true;
  let isGrowing = true;
  new PerformanceObserver(() => {
    const spaces = getHeapSpaceStatistics();
    const young = spaces.find(({ space_name }) => space_name === 'new_space');
    const old = spaces.find(({ space_name }) => space_name === 'old_space');
    if (young === undefined || old === undefined) return;
    const semiSpaceBytes = young.space_used_size + young.space_available_size;
    const mayGrow = semiSpaceBytes < Math.max(growsBelowBytes, old.space_used_size * growsBelowShareOfOld);
    if (mayGrow !== isGrowing) setFlagsFromString(`--semi-space-growth-factor=${mayGrow ? 2 : 1}`);
    isGrowing = mayGrow;
  }).observe({ entryTypes: ['gc'] });
}
