import fc from 'fast-check';
import t from 'tap';
import { sampleInCi } from '../../test/harness/short-form.ts';

t.test('outside CI, all cases run', async (t) => {
  t.strictSame(sampleInCi([1, 2, 3], 2, { BALSA_TEST_SEED: '1' }), [1, 2, 3]);
});

t.test("CI's sample is never empty, and every case has a seed that picks it", async (t) => {
  const small = fc.integer({ min: 1, max: 12 });
  const property = fc.property(small, small, fc.integer(), (length, parts, seed) => {
    const cases = Array.from({ length }, (_, index) => index);
    const samples = Array.from({ length: 2 * parts }, (_, index) =>
      sampleInCi(cases, parts, { BALSA_TEST_SHORT_FORM: '1', BALSA_TEST_SEED: `${seed + index}` }),
    );
    const fits = (sample) => sample.length > 0 && sample.length <= Math.ceil(length / parts);
    return samples.every(fits) && new Set(samples.flat()).size === length;
  });
  t.doesNotThrow(() => fc.assert(property));
});
