// Loaded before each test file: all property tests of a run draw from one seed, which the run prints (scripts/test/runner.ts).
import * as fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env.BALSA_TEST_SEED ?? 1) });
