/**
 * Returns the cases of a rig that this run tries. CI sets BALSA_TEST_SHORT_FORM=1, and tries every `parts`-th case, from an offset that
 * the run's seed chooses. Any other run tries all cases.
 */
export function sampleInCi<T>(cases: readonly T[], parts: number, env = process.env): T[] {
  if (env['BALSA_TEST_SHORT_FORM'] !== '1') return [...cases];
  const offset = Math.abs(Number(env['BALSA_TEST_SEED'] ?? 0)) % Math.min(parts, cases.length);
  return cases.filter((_, index) => index % parts === offset);
}

/** Returns how many inputs a fuzzer generates from the run's seed: `count`, or half as many in CI. */
export const halfInCi = (count: number): number => (process.env['BALSA_TEST_SHORT_FORM'] === '1' ? count / 2 : count);
