// Takes the operation of one volume from step to step. All state is on the PersistentVolume, so the next leader goes on from there.
import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { EventRecorder } from '../../../client/event-recorder.ts';
import { backoffMs } from '../../../lib/backoff.ts';
import { sleepUnlessAborted } from '../../../lib/bounded-wait.ts';
import type { Clock } from '../../../lib/clock.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { makeRequestAnnotation } from '../../directories/rules/volume.ts';
import { whySourceIsNotPrimary } from '../../replication/rules/operations.ts';
import { isTrashId } from '../../trash/rules/trash.ts';
import { caseOf, committed, operationOf, participles, type VolumeOperation } from '../rules/operation.ts';
import { changeVolume, failed, finished, maxMessageLength, withOperation } from '../rules/operation-writes.ts';
import { nextStepOf, type OperationStep, ruleOf } from '../rules/step-table.ts';
import { type Kubelets, runJob, StepFailed } from './node-jobs.ts';
import type { StepAction, StepContext, StepResult } from './step-context.ts';
import { commonSteps, type DataSteps } from './steps.ts';
import { switchSteps } from './switch-steps.ts';

export interface RunOptions {
  readonly client: ApiClient;
  readonly kubelets: Kubelets;
  readonly dataSteps: DataSteps;
  /** The steps in which a restore from the trash differs from that of a backup. */
  readonly trashSteps?: Readonly<Partial<Record<OperationStep, StepAction>>>;
  readonly events: Pick<EventRecorder, 'event'>;
  readonly clock: Clock;
  /** Returns the `nextChange` of a step. */
  followChanges(signal: AbortSignal): StepContext['nextChange'];
}

const retryLimits = { initialMs: 500, maxMs: 5000 };
/**
 * The back-off after `StepFailed` in a step that may not fail. A new volume, for example, has no old files to return
 * to, so its failed step is repeated until the claim is deleted.
 */
const refillLimits = { initialMs: 5000, maxMs: 300_000 };
/** The interval between progress reports. Each report is a write to the API, so the interval grows as a step goes on. */
const reportLimits = { initialMs: 250, maxMs: 10_000 };

/**
 * Whether the volume has lost its claim. During an import that counts only with the reclaim policy Delete, because a
 * volume that the old cluster had retained is imported without a claim.
 */
const isReleased = (volume: PersistentVolume): boolean =>
  ['Released', 'Failed'].includes(volume.status?.phase ?? '') &&
  (operationOf(volume)?.type !== 'Import' || volume.spec.persistentVolumeReclaimPolicy === 'Delete');

/** One step of one operation, with its retries. */
class StepRun {
  readonly #options: RunOptions;
  readonly #volume: PersistentVolume;
  readonly #operation: VolumeOperation;
  readonly #signal: AbortSignal;
  #aliveAt: number;
  #reports = 0;
  #nextReportAt: number;

  constructor(options: RunOptions, volume: PersistentVolume, operation: VolumeOperation, signal: AbortSignal) {
    this.#options = options;
    this.#volume = volume;
    this.#operation = operation;
    this.#signal = signal;
    this.#aliveAt = options.clock.elapsed();
    this.#nextReportAt = this.#aliveAt + reportLimits.initialMs;
  }

  async run(): Promise<void> {
    const { dataSteps, trashSteps, clock } = this.#options;
    const { type, step, isSwitch } = this.#operation;
    if (isReleased(this.#volume) && ruleOf(this.#operation).needsClaim) return this.#fail('its claim was deleted');
    const failover = whySourceIsNotPrimary(this.#volume, this.#operation);
    if (failover !== undefined) return this.#fail(failover);

    const isFromTrash = type === 'Restore' && isTrashId(this.#operation.backup);
    const ownSteps = isSwitch ? switchSteps : isFromTrash ? trashSteps : undefined;
    const action = ownSteps?.[step] ?? dataSteps[`${type}/${step}`] ?? commonSteps[step];
    for (let failures = 0; ; failures++) {
      let result: StepResult;
      try {
        if (action === undefined) throw new StepFailed('no backup repository is set: see --backup-config');
        result = await action(this.#context());
      } catch (error) {
        this.#signal.throwIfAborted();
        if (this.#givesUp(error)) return this.#fail(errorMessage(error));
        const isRefused = error instanceof StepFailed;
        if (isRefused) this.#event('Warning', 'Failed', `${errorMessage(error)}; trying again`);
        await this.#write((volume, now) => withOperation(volume, { ...now, waitingFor: errorMessage(error) }));
        await sleepUnlessAborted(backoffMs(failures, isRefused ? refillLimits : retryLimits), this.#signal, { clock });
        this.#signal.throwIfAborted();
        continue;
      }
      return this.#advance(typeof result === 'object' ? result : { message: result });
    }
  }

  #givesUp(error: unknown): boolean {
    const { neverFails, timeoutMs } = ruleOf(this.#operation);
    if (neverFails.includes(caseOf(this.#operation)) && !isReleased(this.#volume)) return false;
    return error instanceof StepFailed || this.#options.clock.elapsed() - this.#aliveAt >= timeoutMs;
  }

  #context(): StepContext {
    const { client, kubelets, followChanges } = this.#options;
    const [volume, operation, signal] = [this.#volume, this.#operation, this.#signal];
    const request = { volume: operation.target.volume, operation: operation.id };
    return {
      client,
      kubelets,
      volume,
      operation,
      signal,
      runJob: (node, job, input) =>
        runJob(
          kubelets,
          node,
          { ...request, job, input },
          { signal, onAnswer: (progress, waitingFor) => this.#report({ progress, waitingFor }) },
        ),
      report: (state) => this.#report(state),
      warn: (reason, message) => this.#event('Warning', reason, message),
      nextChange: followChanges(signal),
    };
  }

  async #report({ progress, waitingFor }: Pick<VolumeOperation, 'progress' | 'waitingFor'>): Promise<void> {
    this.#aliveAt = this.#options.clock.elapsed();
    if (this.#aliveAt < this.#nextReportAt) return;
    this.#nextReportAt = this.#aliveAt + backoffMs(this.#reports++ / 4, reportLimits);
    await this.#write((volume, now) =>
      withOperation(volume, { ...now, progress: progress ?? now.progress, waitingFor }),
    );
  }

  /** Writes nothing once the operation is at another step, as after a cancellation. */
  async #write(change: (volume: PersistentVolume, now: VolumeOperation) => PersistentVolume): Promise<boolean> {
    const { id, step, target } = this.#operation;
    const written = await changeVolume(this.#options.client, target.volume, (volume) => {
      const now = operationOf(volume);
      return now?.id === id && now.step === step ? change(volume, now) : undefined;
    });
    return written !== undefined;
  }

  async #advance({ message, warning }: Extract<StepResult, object>): Promise<void> {
    const next = nextStepOf(this.#operation);
    if (next === undefined) return this.#finish(message ?? this.#operation.note, warning);
    await this.#write((volume, now) => {
      const failover = whySourceIsNotPrimary(volume, now);
      if (failover !== undefined) return withOperation(volume, failed(now, failover));

      const note = message?.slice(0, maxMessageLength) ?? now.note;
      const advanced = withOperation(volume, { ...now, step: next, note, progress: undefined, waitingFor: undefined });
      if (!ruleOf(now).commits) return advanced;
      // A pending request to create an empty directory is dropped: it predates the new files, and would replace them.
      delete advanced.metadata.annotations?.[makeRequestAnnotation];
      return committed(advanced, now);
    });
  }

  async #fail(error: string): Promise<void> {
    if (ruleOf(this.#operation).onFailure === 'End') return this.#finish(`files may be left behind: ${error}`);
    await this.#write((volume, now) => withOperation(volume, failed(now, error)));
  }

  async #finish(message: string | undefined, warning?: string): Promise<void> {
    if (!(await this.#write((volume, now) => finished(volume, now, message, warning)))) return;
    const { type, error, target } = this.#operation;
    const done = `The volume on node ${target.node} has been ${participles[type]}`;
    const text = [error ?? done, message ?? []].flat().join('; ');
    this.#event(error === undefined ? 'Normal' : 'Warning', error === undefined ? 'Succeeded' : 'Failed', text);
    if (warning !== undefined) this.#event('Warning', 'Inconsistent', message ?? warning);
  }

  #event(type: 'Normal' | 'Warning', result: string, message: string): void {
    if (this.#volume.spec.claimRef === undefined) return;
    const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', ...this.#volume.spec.claimRef };
    this.#options.events.event(claim, type, `${this.#operation.type}${result}`, message);
  }
}

/** Returns a key that changes when the running step is no longer wanted, as after a cancellation, a failover or the claim's deletion. */
export function stepKeyOf(volume: PersistentVolume): string | undefined {
  const operation = operationOf(volume);
  if (operation === undefined) return undefined;

  const { id, step, isGivenUp } = operation;
  return [id, step, isReleased(volume), isGivenUp, whySourceIsNotPrimary(volume, operation)].join('/');
}

/** Does the next step of a volume's operation. Returns false if there is none. `onRead` gets the volume as the step sees it. */
export async function runStep(
  options: RunOptions,
  name: string,
  signal: AbortSignal,
  onRead: (volume: PersistentVolume) => void,
): Promise<boolean> {
  const volume = await unlessNotFound(options.client.get(persistentvolumes, { name }));
  const operation = volume && operationOf(volume);
  if (volume === undefined || operation === undefined) return false;
  onRead(volume);
  await new StepRun(options, volume, operation, signal).run();
  return true;
}
