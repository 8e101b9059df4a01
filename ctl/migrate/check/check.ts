import { kebab } from '../../../daemon/config/options.ts';
import { exitCodes } from '../../command-line/exit-codes.ts';
import { type OutputFlags, printResult } from '../../output/output.ts';
import { escapeControls } from '../../output/terminal.ts';
import type { ReadCluster } from '../export/read-cluster.ts';
import type { Finding } from './finding.ts';
import { hostFindings } from './host-findings.ts';
import { type Report, reportOf } from './report.ts';

const maxSubjects = 10;

const oneLine = (text: string): string => escapeControls(text).replaceAll('\n', ' ');

function shortened(subjects: readonly string[]): string[] {
  const rest = subjects.length - maxSubjects;
  return [...subjects.slice(0, maxSubjects), ...(rest > 0 ? [`and ${rest} more, which -o json lists`] : [])];
}

const section = (heading: string, lines: readonly string[]): string[] =>
  lines.length === 0 ? [] : [[heading, ...lines.map((line) => `  ${oneLine(line)}`)].join('\n')];

const findingLines = (findings: readonly Finding[], wanted: Finding['severity']): string[] =>
  findings
    .filter(({ severity }) => severity === wanted)
    .flatMap(({ what, subjects, wayOut }) => [
      `${what}:`,
      ...subjects.map((subject) => `  ${subject}`),
      `  way out: ${wayOut}`,
    ]);

export function formatReport({
  source,
  settings,
  moves,
  copied,
  replaced,
  needingTraefik,
  ownParts,
  findings,
  plan,
}: Report): string {
  const flags = Object.entries(settings).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${kebab(name)} ${value}`],
  );
  // The import cannot turn off the network of a running cluster.
  if (ownParts.some(({ part }) => part === 'network')) flags.push('--disable network');
  const width = Math.max(0, ...Object.values(moves).map((count) => String(count).length));
  const fails = findings.some(({ severity }) => severity === 'fails');
  const parts = [
    oneLine(`${source.distribution} ${source.version} at ${source.server}`),
    ...section(
      'Moves, and pods start again:',
      Object.entries(moves).map(([resource, count]) => `${String(count).padStart(width)} ${resource}`),
    ),
    'Events and Leases stay behind. The new cluster has its own CA, so users need new kubeconfigs: see balsactl kubeconfig.',
    ...section('The files of these volumes are copied:', shortened(copied)),
    ...section(
      'Balsa replaces:',
      replaced.map(({ name, by }) => `${name}, by ${by}`),
    ),
    ...section('The real Traefik moves too, for:', shortened(needingTraefik)),
    ...section(
      'These built-in parts will be off:',
      ownParts.map(({ part, object }) => `${part}, for ${object}`),
    ),
    ...section('Needs attention:', findingLines(findings, 'attention')),
    ...section('Will not work:', findingLines(findings, 'fails')),
    ...section("The new cluster's first server needs:", [flags.join(' ')]),
    ...(plan.length === 0
      ? []
      : [
          "Only this machine's files were read. On each other node, sudo balsactl doctor names what will not be taken over.",
        ]),
    ...section(
      'To move on the same machines, install the archive on each with --no-start, and then:',
      plan.flatMap(({ what, nodes, commands }, index) => [
        `${index + 1}. On ${nodes.join(', ')}. ${what}:`,
        ...commands.map((command) => `     ${command}`),
      ]),
    ),
    `${fails ? 'Some things will not work as they are.' : 'Nothing was found that will not work.'} Next: balsactl migrate export <file>`,
  ];
  return `${parts.join('\n\n')}\n`;
}

/** `balsactl migrate check`. Exits with 1 if something will not work. */
export function checkCluster(read: ReadCluster, flags: OutputFlags): void {
  const report = reportOf(read, read.exported.source.distribution === 'k3s' ? hostFindings() : []);
  printResult(flags, report, () => formatReport(report));
  if (report.findings.some(({ severity }) => severity === 'fails')) process.exitCode = exitCodes.refused;
}
