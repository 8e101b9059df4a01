// Loaded before each test file: all property tests of a run draw from one seed, which the run prints (scripts/test/runner.ts).
import fc from 'fast-check';

const seed = process.env.BALSA_TEST_SEED;
if (seed !== undefined) fc.configureGlobal({ seed: Number(seed) });
