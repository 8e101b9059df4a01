import type { ExpectedFailure } from './expected-failures.ts';

/** The fields of Ginkgo's JSON report that are read. */
export interface SuiteReport {
  readonly SpecialSuiteFailureReasons: readonly string[] | null;
  readonly SpecReports:
    | readonly {
        readonly ContainerHierarchyTexts: readonly string[] | null;
        readonly LeafNodeType: string;
        readonly LeafNodeText: string;
        readonly State: string;
        readonly Failure?: { readonly Message: string };
      }[]
    | null;
}

/** The run has succeeded if there is no problem. `skipped` counts the chosen tests that have skipped themselves. */
export function judge(report: SuiteReport, expected: readonly ExpectedFailure[]) {
  const counts = { passed: 0, expected: 0, skipped: 0 };
  const problems = [...(report.SpecialSuiteFailureReasons ?? [])];
  for (const { ContainerHierarchyTexts, LeafNodeType, LeafNodeText, State, Failure } of report.SpecReports ?? []) {
    const name = [...(ContainerHierarchyTexts ?? []), LeafNodeText || LeafNodeType].join(' ');
    const isExpected = expected.some(({ test }) => test.test(name));
    if (['skipped', 'pending'].includes(State)) {
      if (Failure !== undefined && name.includes('[Conformance]')) problems.push(`SKIPPED ${name}: ${Failure.Message}`);
      else if (Failure !== undefined) counts.skipped++;
    } else if (State !== 'passed') {
      if (isExpected && State !== 'interrupted') counts.expected++;
      else problems.push(`FAILED ${name}: ${Failure?.Message.replace(/\s+/g, ' ').slice(0, 300)}`);
    } else if (LeafNodeType === 'It') {
      if (isExpected) problems.push(`PASSED, so take it out of test/rigs/e2e/expected-failures.ts: ${name}`);
      else counts.passed++;
    }
  }
  if (counts.passed + counts.expected + problems.length === 0) problems.push('no test has run');
  return { ...counts, problems };
}
