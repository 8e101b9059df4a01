// The leader's part in an import. balsactl sends the files, and then takes the operation to `Install`.
import { once } from 'node:events';
import { operationOf } from '../../rules/operation.ts';
import { changeVolume, maxMessageLength, withOperation } from '../../rules/operation-writes.ts';
import { StepFailed } from '../node-jobs.ts';
import type { StepContext } from '../step-context.ts';
import type { DataSteps } from '../steps.ts';

async function fill({ operation, runJob, signal }: StepContext): Promise<undefined> {
  if (operation.isGivenUp) return void (await runJob(operation.target.node, 'fill-with-nothing'));
  if (!signal.aborted) await once(signal, 'abort');
  throw signal.reason;
}

/**
 * Installs the imported files. If that fails, as when a second balsactl has begun to send files meanwhile, the
 * operation returns to the step `Fill`, and the files have to be sent again.
 */
async function install({ client, operation: { id, target }, runJob }: StepContext): Promise<undefined> {
  try {
    await runJob(target.node, 'install');
  } catch (error) {
    if (!(error instanceof StepFailed)) throw error;
    const waitingFor = error.message.slice(0, maxMessageLength);
    await changeVolume(client, target.volume, (volume) => {
      const now = operationOf(volume);
      const isRepeatable = now?.id === id && now.step === 'Install' && !now.isGivenUp;
      return isRepeatable ? withOperation(volume, { ...now, step: 'Fill', waitingFor }) : undefined;
    });
    throw error;
  }
}

export const importSteps: DataSteps = { 'Import/Fill': fill, 'Import/Install': install };
