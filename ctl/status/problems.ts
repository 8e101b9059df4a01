// Finds and prints the problems of `balsactl status`, which decide its exit code.

import { formatTime } from '../../daemon/apimachinery/time.ts';
import { fails } from '../../daemon/health/finding.ts';
import {
  type Judgement,
  judgeCluster,
  judgeObjects,
  type ListSource,
  type Verdict,
} from '../../daemon/health/judge.ts';
import { lostNodeKind, nextText, type Problem, subjectText } from '../../daemon/health/problem.ts';
import type { ServerFacts } from '../../daemon/health/rule.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import type { Silence } from '../../proto/generated/balsa/control/v1/control.ts';
import { isNotFound } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { list } from '../objects/objects.ts';
import { formatColumns } from '../output/columns.ts';
import { oneLine } from '../output/terminal.ts';

const listWith =
  (client: ControlClient): ListSource =>
  ({ resource, group, fieldSelector = '', keep = (object) => object }) =>
    list(client, { resource: group ? `${resource}.${group}` : resource, allNamespaces: true, fieldSelector }).then(
      (objects) => objects.map(keep),
      (error: unknown) => {
        if (hasStatus(error, grpcStatus.permissionDenied)) return undefined;
        if (isNotFound(error)) return [];
        throw error;
      },
    );

/** Takes the answers of `askCluster`. */
export async function findProblems(client: ControlClient, facts: ServerFacts): Promise<Verdict> {
  const { judgement, apiError } = facts.reply;
  // compat(0.5.0): A server of an earlier release does not run the rules.
  const ofObjects: Judgement | undefined = judgement
    ? JSON.parse(judgement)
    : apiError
      ? undefined
      : await judgeObjects(listWith(client), facts.now);
  return judgeCluster(facts, ofObjects);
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
