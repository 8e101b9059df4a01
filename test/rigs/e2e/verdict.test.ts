import { readFileSync } from 'node:fs';
import t from 'tap';
import { pagePath } from '../../../scripts/generate-limits-docs.ts';
import { expectedFailures } from './expected-failures.ts';
import { judge } from './verdict.ts';

function problemsOf(LeafNodeText, State, SpecialSuiteFailureReasons = null) {
  const spec = { ContainerHierarchyTexts: null, LeafNodeType: 'It', LeafNodeText, State, Failure: { Message: 'why' } };
  return judge({ SpecialSuiteFailureReasons, SpecReports: [spec] }, [{ test: /known/ }]).problems.join();
}

t.test('a run succeeds only if its tests have run, and ended as the table says', async (t) => {
  t.equal(problemsOf('other', 'passed'), '');
  t.equal(problemsOf('known', 'failed'), '');
  t.equal(problemsOf('other', 'timedout'), 'FAILED other: why');
  t.match(problemsOf('known', 'passed'), /^PASSED, so take it out/);
  t.equal(problemsOf('other [Conformance]', 'skipped'), 'SKIPPED other [Conformance]: why');
  t.equal(problemsOf('other', 'skipped'), 'no test has run');
  t.equal(problemsOf('other', 'passed', ['Suite Timeout Elapsed']), 'Suite Timeout Elapsed');
});

t.test('limits.md names the missing feature of each expected failure', async (t) => {
  const page = readFileSync(pagePath, 'utf8');
  for (const { limit } of expectedFailures) if (limit !== undefined) t.ok(page.includes(limit), limit);
});
