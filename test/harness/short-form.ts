/** The full run tries all cases of each rig. Every other run tries the same few. */
export const isFullRun = process.env['BALSA_TEST_TIER'] === 'full';

/** Returns all cases in the full run. Otherwise, it returns the first and every `step`-th after it. */
export const sampleInCi = <T>(cases: readonly T[], step: number): T[] =>
  cases.filter((_, index) => isFullRun || index % step === 0);

/** Returns how many inputs a fuzzer generates: `count` in the full run, and otherwise half as many. */
export const halfInCi = (count: number): number => (isFullRun ? count : count / 2);
