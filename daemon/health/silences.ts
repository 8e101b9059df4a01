// Which problems an administrator has silenced. daemon/cluster/stored-silences.ts keeps the silences.
import type { Silence } from '../../proto/generated/balsa/control/v1/control.ts';
import type { Problem } from './problem.ts';

export const isActive = ({ untilUnixSeconds }: Silence, now: number): boolean => now < Number(untilUnixSeconds) * 1000;

/** Whoever has accepted a warning has not accepted the outage that it warns of. */
export const isSilenced = (
  { id, level }: Pick<Problem, 'id' | 'level'>,
  silences: readonly Silence[],
  now: number,
): boolean => silences.some((one) => one.id === id && isActive(one, now) && (one.coversDown || level !== 'down'));

export function splitSilenced<P extends Pick<Problem, 'id' | 'level'>>(
  all: readonly P[],
  silences: readonly Silence[],
  now: number,
): { problems: P[]; silenced: P[] } {
  const silenced = new Set(all.filter((problem) => isSilenced(problem, silences, now)));
  return { problems: all.filter((problem) => !silenced.has(problem)), silenced: [...silenced] };
}
