import { bugFixes } from './bug-fixes.ts';
import { changedFiles } from './changed-files.ts';
import { conformanceTests, defaultRoles, fields, gates, resources } from './facts.ts';

const podSecurityFiles = ['staging/src/k8s.io/pod-security-admission/policy/*.go'];

/** Where upstream has what daemon/api/ ports for each kind. */
const ruleFiles = [
  'pkg/apis/*/validation/*.go',
  'pkg/apis/*/v*/{defaults,validation,zz_generated.validations}.go',
  'pkg/api/*/{util,warnings}.go',
  'pkg/registry/*/*/strategy.go',
  'pkg/printers/internalversion/printers.go',
  'plugin/pkg/admission/**/admission.go',
  'staging/src/k8s.io/apimachinery/pkg/{api,apis/meta/v1,util}/validation/*.go',
  'staging/src/k8s.io/{apiextensions-apiserver,apiserver,kube-aggregator}/pkg/apis/*/{validation,bootstrap}/*.go',
];

function changedLines(oldTree: string, newTree: string, read: (tree: string) => string[]): string[] {
  const [before, after] = [new Set(read(oldTree)), new Set(read(newTree))];
  return [
    ...[...after.difference(before)].sort().map((line) => `+ ${line}`),
    ...[...before.difference(after)].sort().map((line) => `- ${line}`),
  ];
}

/** A gate that is gone was locked before, so only those of the new tree count. */
function switchedGates(oldTree: string, newTree: string): string[] {
  const before = gates(oldTree);
  return [...gates(newTree)]
    .filter(([name, isOn]) => isOn !== (before.get(name) ?? false))
    .map(([name, isOn]) => `${isOn ? '+' : '-'} ${name}`);
}

/** The list of work for a new release, from the source trees of the release that Balsa follows and of the new one. */
export function describeChanges(oldTree: string, newTree: string): string {
  const sections: Readonly<Record<string, readonly string[]>> = {
    'Feature gates that are on by default': switchedGates(oldTree, newTree),
    'Stable resources': changedLines(oldTree, newTree, resources),
    'Fields of stable types': changedLines(oldTree, newTree, fields),
    'Conformance tests': changedLines(oldTree, newTree, conformanceTests),
    'Pod Security': changedFiles(oldTree, newTree, podSecurityFiles),
    'Default roles': changedLines(oldTree, newTree, defaultRoles),
    'Validation, defaults, warnings, columns and admission': changedFiles(oldTree, newTree, ruleFiles),
    'Bug or Regression': bugFixes(oldTree, newTree),
  };
  return Object.entries(sections)
    .map(([title, lines]) => [`== ${title}: ${lines.length}`, ...lines].join('\n'))
    .join('\n\n');
}
