import type { Container, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { Cause, Step } from '../explanation.ts';
import type { Walk } from '../walk.ts';

export interface OutputLine {
  readonly pod: Pod;
  readonly container: Container;
  /** A line of the container's log, or the runtime's error. Any client of the program may have chosen it. */
  readonly line: string;
}

export interface Reason extends Step, Pick<Cause, 'missing'> {
  /** The fact in the pod's spec or in the cluster that leads to that line. */
  readonly reason: string;
  /** The reason says where to look, and not what is wrong there. */
  readonly isVague?: true;
}

export type Rule = (output: OutputLine, walk: Walk) => Reason | undefined;
