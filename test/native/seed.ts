/** The run's seed (scripts/test/runner.ts) as a positive number: libFuzzer takes 0 for "choose one". */
export const seed = (Number(process.env['BALSA_TEST_SEED'] ?? 0) >>> 2) + 1;

/** Node's arguments for a test file whose property tests draw from the run's seed. */
export const seededTest = (file: string): string[] => ['--import=tsx', '--import=./scripts/property-seed.mjs', file];
