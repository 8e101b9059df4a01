import * as fc from 'fast-check';
import t from 'tap';
import { parseDuration } from '../../daemon/apimachinery/duration.ts';
import { timeoutOf } from '../../daemon/gateway/filters.ts';
import { flagSeconds } from './durations.ts';

/** Up to four counts with units, in any order and with leading zeros, and their sum. */
const durations = (units: Record<string, number>) =>
  fc
    .array(fc.tuple(fc.stringMatching(/^[0-9]{1,5}$/), fc.constantFrom(...Object.keys(units))), {
      minLength: 1,
      maxLength: 4,
    })
    .map((parts) => ({
      text: parts.flat().join(''),
      sum: parts.reduce((sum, [count, unit]) => sum + Number(count) * units[unit], 0),
    }));

t.test('a flag takes any sum of seconds, minutes, hours and days', async (t) => {
  const positive = durations({ s: 1, m: 60, h: 3600, d: 86_400 }).filter(({ sum }) => sum > 0);
  await fc.assert(
    fc.property(positive, ({ text, sum }) => flagSeconds('--ttl', text) === sum),
    { numRuns: 1000 },
  );
  t.equal(flagSeconds('--ttl', '1.5h'), 5400);
  for (const text of ['', '0', '0s', '5', '-1h', '500ms', '1w', '1h ', 'd'])
    t.throws(() => flagSeconds('--ttl', text), /^--ttl .*: expected a duration/, text);
});

t.test("the same parser reads Gateway API's durations, and the API takes no days", async (t) => {
  await fc.assert(
    fc.property(
      durations({ ms: 1, s: 1000, m: 60_000, h: 3_600_000 }),
      ({ text, sum }) => timeoutOf({ timeouts: { request: text } }).responseTimeoutMs === (sum < 2 ** 31 ? sum : 0),
    ),
    { numRuns: 1000 },
  );
  t.equal(parseDuration('1d'), undefined);
});
