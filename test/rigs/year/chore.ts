// What a chore is.
import type { Random } from '../simulation/random.ts';
import type { Balsa } from './balsa.ts';
import type { Expectations, Rollback } from './judge.ts';
import type { Stack } from './stack.ts';

interface Common extends Expectations {
  readonly title: string;
  /** The place of the only host that it affects. */
  readonly hostIndex?: number;
  /** Runs once, before the chore begins on either system. */
  prepare?(): Promise<void>;
}

export type Chore = Common &
  (
    | { run(stack: Stack): Promise<unknown> }
    /** Kubernetes has no such chore. */
    | { runOnBalsa(stack: Stack<Balsa>): Promise<Rollback | undefined> }
  );

export interface Setting {
  readonly hostCount: number;
  readonly serverCount: number;
  readonly hasOwnKernels: boolean;
  /** Whether the cluster begins on the last release. */
  readonly beginsWithUpgrade: boolean;
  /** The short form fills no disk so far that pods are evicted, because the recovery takes ten minutes. */
  readonly isShort?: boolean;
}

export type Draw = (random: Random, setting: Setting) => Chore;
