import t from 'tap';
import { matchesGoPattern, patternProblem } from './go-pattern.ts';

t.test('patterns are read as Go reads them', async (t) => {
  const cases: readonly (readonly [string, string, boolean])[] = [
    ['(?i)^ABC', 'abcd', true],
    ['^a(?i:B)c$', 'abc', true],
    ['^[[:alpha:]_]+$', 'ab_c', true],
    ['^[[:xdigit:]]{2}$', 'fg', false],
    ['^(?P<year>\\d{4})\\z', '2026', true],
    ['^\\Qa.b\\E$', 'axb', false],
    ['^\\pL+$', 'Grün', true],
  ];
  for (const [pattern, text, matches] of cases) t.equal(matchesGoPattern(pattern, text), matches, pattern);
});

t.test('what is no pattern of Go is told in its words', async (t) => {
  t.equal(patternProblem('^a+$'), undefined);
  t.equal(patternProblem('+'), 'error parsing regexp: missing argument to repetition operator: `+`');
  t.equal(patternProblem('(a'), 'error parsing regexp: missing closing ): `(a`');
  t.equal(patternProblem('a(?=b)'), 'error parsing regexp: invalid or unsupported Perl syntax: `(?=`');
  t.throws(() => matchesGoPattern('[', ''), /error parsing regexp: missing closing \]: `\[`/);
});

t.test('no text makes a pattern take for ever', async (t) => {
  // A backtracking engine would take 2^100 steps.
  t.equal(matchesGoPattern('^(a+)+$', `${'a'.repeat(100)}b`), false);
});
