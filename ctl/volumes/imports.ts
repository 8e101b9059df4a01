// Takes the import of a volume on, once its files have been sent or given up.

import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { pollUntil } from '../../daemon/lib/retry.ts';
import {
  awaitedDirectoryOf,
  blockingOperationOf,
  operationAnnotation,
  operationOf,
  outcomesOf,
  type VolumeOperation,
} from '../../daemon/volumes/operations/rules/operation.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';

const pollIntervalMs = 100;

const read = (client: ControlClient, name: string): Promise<PersistentVolume> =>
  apiOf(client).get(resources.persistentvolumes, { name });

/** Changes nothing unless the volume still waits for its files. */
export async function changeImport(
  client: ControlClient,
  name: string,
  change: Partial<Pick<VolumeOperation, 'step' | 'isGivenUp'>>,
): Promise<void> {
  const volume = await read(client, name);
  const operation = operationOf(volume);
  if (awaitedDirectoryOf(operation) === undefined) return;
  const path = `/metadata/annotations/${operationAnnotation.replace('/', '~1')}`;
  const steps = [
    { op: 'test', path, value: volume.metadata.annotations?.[operationAnnotation] },
    { op: 'replace', path, value: JSON.stringify({ ...operation, waitingFor: undefined, ...change }) },
  ];
  await apiOf(client).patch(resources.persistentvolumes, { name }, steps, { type: 'json' });
}

/** Resolves when pods may use the volume. */
export async function waitForImport(client: ControlClient, name: string, seconds = 120): Promise<void> {
  const deadline = performance.now() + seconds * 1000;
  const isImported = async (): Promise<boolean> => {
    const volume = await read(client, name);
    const blocking = blockingOperationOf(volume);
    const error = blocking?.error ?? outcomesOf(volume).find(({ type }) => type === 'Import')?.error;
    if (error !== undefined) throw new Error(error);
    if (blocking?.type !== 'Import') return true;
    if (awaitedDirectoryOf(blocking) !== undefined)
      throw new Error(blocking.waitingFor ?? 'its files have to be sent again');
    if (performance.now() > deadline)
      throw new Error(
        `the import of the volume continues, but is not done yet: ${blocking.waitingFor ?? 'see balsactl status'}`,
      );
    return false;
  };
  await pollUntil(isImported, { intervalMs: pollIntervalMs });
}
