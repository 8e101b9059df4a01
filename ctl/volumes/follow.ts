import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { type VolumeOperation, VolumesService } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { withService } from '../client/connection.ts';
import { retrying } from '../client/outage.ts';
import type { VolumesClient } from '../client/services.ts';
import { formatBytes } from '../output/columns.ts';
import { progressLine, showLine } from '../output/progress.ts';

const pollIntervalMs = 200;
/** Between two lines of progress where no terminal redraws them. */
const lineIntervalMs = 10_000;

const stepTexts: Readonly<Record<string, string>> = {
  BackUp: 'backing up',
  Fill: 'copying',
  Filled: 'copied',
  Stop: 'stopping its pods',
  Sync: 'copying the rest',
  Install: 'putting the new files in place',
  Commit: 'putting the new files in place',
  CleanUp: 'cleaning up',
  Undo: 'undoing',
};

export const withVolumes = <T>(program: Command, work: (client: VolumesClient) => Promise<T>): Promise<T> =>
  withService(program, VolumesService, work);

export const describeStep = ({ step, waitingFor }: VolumeOperation): string =>
  `${stepTexts[step] ?? step}${waitingFor && ` (waiting: ${waitingFor})`}`;

const stateOf = (operation: VolumeOperation): string =>
  `${operation.namespace}/${operation.claim}: ${describeStep(operation)}`;

function lineOf(operation: VolumeOperation): string {
  const [done, total] = [Number(operation.doneBytes), Number(operation.totalBytes)];
  if (total > 0) return progressLine(stateOf(operation), done, total);
  return done > 0 ? `${stateOf(operation)}, ${formatBytes(done)}` : stateOf(operation);
}

export const readOperation = (
  client: VolumesClient,
  { namespace, claim, id }: VolumeOperation,
): Promise<VolumeOperation> => retrying(() => client.getOperation({ namespace, claim, id }));

/** Shows an operation's progress on standard error, and returns the operation when it has finished or failed. */
export async function follow(client: VolumesClient, ordered: VolumeOperation): Promise<VolumeOperation> {
  const interrupt = (): void => {
    const cancel = `balsactl volume cancel ${ordered.claim} -n ${ordered.namespace}`;
    process.stderr.write(`\nThe cluster goes on with it. To stop it: ${cancel}\n`);
    process.exit(130);
  };
  process.once('SIGINT', interrupt);
  let [operation, shown, shownAt] = [ordered, '', 0];
  try {
    while (operation.step !== '') {
      const isNews = stateOf(operation) !== shown || performance.now() - shownAt > lineIntervalMs;
      if (!showLine(lineOf(operation)) && isNews) {
        process.stderr.write(`${lineOf(operation)}\n`);
        [shown, shownAt] = [stateOf(operation), performance.now()];
      }
      await sleep(pollIntervalMs);
      operation = await readOperation(client, operation);
    }
    return operation;
  } finally {
    process.off('SIGINT', interrupt);
    showLine('');
  }
}
