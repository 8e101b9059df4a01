export { seed } from '../../daemon/lib/testing/seed.ts';

/** Node's arguments for a test file whose property tests draw from the run's seed. */
export const seededTest = (file: string): string[] => ['--import=tsx', '--import=./scripts/property-seed.mjs', file];
