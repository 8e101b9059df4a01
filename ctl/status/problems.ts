// Finds and prints the problems of `balsactl status`, which decide its exit code.
import { formatTime } from '../../daemon/apimachinery/time.ts';
import { fails } from '../../daemon/health/finding.ts';
import { judgeCluster, type Verdict } from '../../daemon/health/judge.ts';
import { lostNodeKind, nextText, type Problem, subjectText } from '../../daemon/health/problem.ts';
import type { ServerFacts } from '../../daemon/health/rule.ts';
import type { Silence } from '../../proto/generated/balsa/control/v1/control.ts';
import { formatColumns } from '../output/columns.ts';
import { oneLine } from '../output/terminal.ts';

/** Takes the answers of `askCluster`. */
export function findProblems(facts: ServerFacts): Verdict {
  const { judgement } = facts.reply;
  return judgeCluster(facts, judgement ? JSON.parse(judgement) : undefined);
}

/** Scripts may pass a problem on, so it leaves out what is quoted. */
export const problemJson = ({ quoted: _, next, ...problem }: Problem): object => ({
  ...problem,
  next: nextText(next),
  command: next.command,
  isWarning: !fails(problem),
  isLostNode: problem.kind === lostNodeKind,
});

export function problemsText(problems: readonly Problem[]): string {
  const lines = problems.flatMap(({ id, level, summary, cause, staysDown = [], next }) => [
    `${level === 'down' ? 'Down' : 'Will break'}: ${summary} [${id}]`,
    `  ${cause}`,
    ...(staysDown.length > 0 ? [`  No ready pod elsewhere: ${staysDown.map(subjectText).join(', ')}`] : []),
    // The tables above have all that `balsactl status` can add.
    ...(next.command?.[1] === 'status' && !next.advice ? [] : [`  To do: ${nextText(next)}`]),
  ]);
  return lines.length === 0 ? '' : `\n${lines.map((line) => `${oneLine(line)}\n`).join('')}`;
}

export const silenceJson = ({ id, coversDown, untilUnixSeconds, by }: Silence) => ({
  id,
  level: coversDown ? 'down' : 'will-break',
  until: formatTime(new Date(Number(untilUnixSeconds) * 1000)),
  by,
});

/** Lists every silence, and the problems that are silenced with a lost node. */
export function silencesText(silences: readonly Silence[], { problems, silenced }: Verdict): string {
  const stateOf = (id: string): string =>
    problems.some((one) => one.id === id)
      ? 'is down now, which this silence does not cover'
      : (silenced.find((one) => one.id === id)?.summary ?? 'no problem now');
  const rows = [
    ...silences.map(silenceJson).map(({ id, until, by }) => [id, until, by, stateOf(id)]),
    ...silenced
      .filter(({ id }) => !silences.some((one) => one.id === id))
      .map(({ id, summary }) => [id, 'with its node', '-', summary]),
  ];
  return rows.length === 0 ? '' : `\nSilenced:\n${formatColumns(['id', 'until', 'by', 'problem'], rows)}`;
}
