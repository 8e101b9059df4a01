import { setFlagsFromString } from 'node:v8';
import { hasTuningFlags } from './v8-flags.ts';

/**
 * Makes V8's Maglev compiler optimize a function only after 10,000 calls instead of 400. This is meant for agents,
 * where a few pod starts reach 400 calls, and the compilation costs more than it saves. Over 30 pod starts, the
 * compiler's thread took 6 ms per pod by default, and 1 ms with this setting. Loops over a large cluster's objects
 * still reach the higher count.
 */
export function optimizeOnlyHotCode(): void {
  if (hasTuningFlags) setFlagsFromString('--invocation-count-for-maglev=10000');
}
