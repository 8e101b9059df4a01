import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Container, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { levelOfDoubt, type Weight } from '../../../daemon/health/rules/levels.ts';
import { type Cause, type CauseId, rated } from '../explanation.ts';
import type { Setting } from '../settings/settings.ts';
import type { Suspicion, Walk } from '../walk.ts';

/** Something in a spec that does not fit what the cluster holds. */
export interface Doubt {
  readonly weight: Weight;
  /** Default: `Implausible`. */
  readonly id?: CauseId;
  readonly summary: string;
  readonly evidence?: readonly (string | undefined)[];
  readonly next: string;
  readonly missing?: Cause['missing'];
  /** The object to correct. Default: the one that is checked, or its workload. Null: no editor is offered. */
  readonly object?: KubernetesObject | null | undefined;
}

export interface Inspected {
  readonly pod: Pod;
  readonly container: Container;
  readonly settings: readonly Setting[];
  /** The lines of its log that complain, the last first. */
  readonly complaints: readonly string[];
  /** The container, or the application around it, shows a failure that nothing has explained. */
  readonly suspicion: Suspicion | undefined;
  readonly walk: Walk;
}

export type Doubts = Doubt | readonly Doubt[];
export type Inspection = (inspected: Inspected) => Doubts;

export const logged = (line: string | undefined): string | undefined => line && `it logged: ${line}`;

const maxCandidates = 6;

/** `stepFor` gives the command for a doubt's next step. */
export function findingsFor(
  doubts: readonly Doubt[],
  suspicion: Suspicion | undefined,
  stepFor: (doubt: Doubt) => Pick<Cause, 'next' | 'command'>,
): Cause[] {
  const findings = doubts.flatMap((doubt): Cause[] => {
    const { id = 'Implausible', summary, missing, evidence = [] } = doubt;
    const level = levelOfDoubt(doubt.weight, suspicion);
    return level
      ? [{ id, level, summary, missing, evidence: evidence.flatMap((line) => line ?? []), ...stepFor(doubt) }]
      : [];
  });
  const candidates = [...new Set(doubts.filter(({ weight }) => weight === 'possible').map(({ summary }) => summary))];
  if (suspicion === undefined || candidates.length === 0) return findings;
  const summary = 'these settings may have a part in the failure';
  return [...findings, { ...rated('Candidates'), summary, evidence: candidates.slice(0, maxCandidates) }];
}
