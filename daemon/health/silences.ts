// Which problems an administrator has silenced. daemon/health/stored-silences.ts keeps the silences, and ends them.
import type { Silence } from '../../proto/generated/balsa/control/v1/control.ts';
import { type Problem, subjectText } from './problem.ts';

/** Whoever has accepted a warning has not accepted the outage that it warns of. */
export const isSilenced = ({ id, level }: Problem, silences: readonly Silence[]): boolean =>
  silences.some((one) => one.id === id && (one.coversDown || level !== 'down'));

/** A lost node's message stands for the applications that it names, and so does its silence. */
export function splitSilenced(
  all: readonly Problem[],
  silences: readonly Silence[],
): { problems: Problem[]; silenced: Problem[] } {
  const named = all.filter((problem) => isSilenced(problem, silences));
  const downWithNode = new Set(named.flatMap(({ staysDown = [] }) => staysDown.map(subjectText)));
  const followers = all.filter(
    (one) => one.mayFollowLostNode && !one.needsDecision && downWithNode.has(subjectText(one.object)),
  );
  const silenced = new Set([...named, ...followers]);
  return { problems: all.filter((problem) => !silenced.has(problem)), silenced: [...silenced] };
}
