// Finds and prints the problems of `balsactl status`, which decide its exit code.
import { status } from '@grpc/grpc-js';
import { type Judgement, judgeCluster, judgeObjects, type ListSource } from '../../daemon/health/judge.ts';
import { lostNodeKind, nextText, type Problem, subjectText } from '../../daemon/health/problem.ts';
import type { ServerFacts } from '../../daemon/health/rule.ts';
import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { hasCode, isNotFound } from '../client/errors.ts';
import { list } from '../objects/objects.ts';
import { escapeControls } from '../output/terminal.ts';

const listWith =
  (client: ControlClient): ListSource =>
  ({ resource, group, fieldSelector = '', keep = (object) => object }) =>
    list(client, { resource: group ? `${resource}.${group}` : resource, allNamespaces: true, fieldSelector }).then(
      (objects) => objects.map(keep),
      (error: unknown) => {
        if (hasCode(error, status.PERMISSION_DENIED)) return undefined;
        if (isNotFound(error)) return [];
        throw error;
      },
    );

/** Takes the answers of `askCluster`. */
export async function findProblems(client: ControlClient, facts: ServerFacts): Promise<readonly Problem[]> {
  const { judgement, apiError } = facts.reply;
  // compat(0.5.0): A server of an earlier release does not run the rules.
  const ofObjects: Judgement | undefined = judgement
    ? JSON.parse(judgement)
    : apiError
      ? undefined
      : await judgeObjects(listWith(client), facts.now);
  return judgeCluster(facts, ofObjects).problems;
}

/** Scripts may pass a problem on, so it leaves out what is quoted. */
export const problemJson = ({ quoted: _, next, ...problem }: Problem): object => ({
  ...problem,
  next: nextText(next),
  command: next.command,
  isWarning: problem.level === 'will-break',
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
  return lines.length === 0 ? '' : `\n${lines.map((line) => `${escapeControls(line)}\n`).join('')}`;
}
