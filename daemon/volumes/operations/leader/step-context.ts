import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { Outcome, Progress, VolumeOperation } from '../rules/operation.ts';
import type { JobName } from '../rules/step-table.ts';
import type { Kubelets } from './node-jobs.ts';

/** The input and the services of a step of a volume operation. */
export interface StepContext {
  readonly client: ApiClient;
  readonly kubelets: Kubelets;
  /** The volume as read when the step began. */
  readonly volume: PersistentVolume;
  readonly operation: VolumeOperation;
  /** Aborted when the operation is cancelled or this server stops leading. */
  readonly signal: AbortSignal;
  /** Runs a job on a node, and reports its progress. */
  runJob(node: string, job: JobName, input?: unknown): Promise<unknown>;
  /** Shows how far the step is, or what it waits for. A step that calls this is alive, so its timeout starts again. */
  report(state: { readonly progress?: Progress | undefined; readonly waitingFor?: string }): Promise<void>;
  /** Gives the claim a warning event, whose reason begins with the operation's type. */
  warn(reason: string, message: string): void;
  /** Resolves when a pod or a volume has changed since the last call, or after a second. */
  nextChange(): Promise<void>;
}

/** A message for the outcome. Only an operation's last step can add a warning. */
export type StepResult = string | undefined | Pick<Outcome, 'message' | 'warning'>;

/** Runs a step. It must be idempotent, because an earlier attempt may have begun or even completed the step. */
export type StepAction = (context: StepContext) => Promise<StepResult>;
