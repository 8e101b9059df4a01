// The one record of what is wrong. A rule reports it as a `Problem`, and `balsactl why` as a `Cause`, with evidence and a remedy.

/**
 * | level | the object that it is about |
 * |---|---|
 * | `down` | does not work, and someone has to act |
 * | `will-break` | works, but may not go on working |
 * | `waiting` | does not work yet, which should pass by itself |
 * | `note` | is as it may be meant to be |
 */
export type Level = ProblemLevel | 'waiting' | 'note';

/** The levels that `balsactl status` and the notifications report. */
export type ProblemLevel = 'down' | 'will-break';

export interface Finding {
  /** What scripts know it by. */
  readonly id: string;
  readonly level: Level;
  /** One line. */
  readonly summary: string;
  /** Of a wait: it does harm meanwhile, which the objects that depend on it may not show. */
  readonly warns?: true | undefined;
}

/** How an object or an application stands as a whole. */
export interface Standing extends Pick<Finding, 'level'> {
  /** Of a warning: something has failed already, although nothing is down. */
  readonly hasFailed?: boolean | undefined;
}

export const isFault = ({ level }: Standing): boolean => level === 'down';

export const isTrouble = ({ level, warns }: Pick<Finding, 'level' | 'warns'>): boolean =>
  level === 'down' || level === 'will-break' || warns === true;

/** The object works in spite of it. */
export const isMild = ({ level }: Standing): boolean => level === 'will-break' || level === 'note';

/** Makes `balsactl status` and `balsactl why` exit with 1. Scripts rely on that after a rollout or a Job. */
export const fails = ({ level, hasFailed }: Standing): boolean => level === 'down' || hasFailed === true;
