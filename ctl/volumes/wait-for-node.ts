import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { pollUntil } from '../../daemon/lib/retry.ts';
import { type LocalPath, makeRequestOf } from '../../daemon/volumes/directories/rules/volume.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';

const pollIntervalMs = 500;

/** Polls a volume until `isDone`, or until it is gone. `what`: such as "removed". */
export async function waitForNode(
  client: ControlClient,
  { volume: name, node }: LocalPath,
  seconds: number,
  what: string,
  isDone: (volume: PersistentVolume) => boolean,
): Promise<void> {
  const request = { fieldSelector: `metadata.name=${name}` };
  const [volume] = await pollUntil(() => apiOf(client).items(resources.persistentvolumes, request), {
    intervalMs: pollIntervalMs,
    timeoutMs: seconds * 1000,
    isDone: ([found]) => found === undefined || isDone(found),
  });
  if (volume === undefined || isDone(volume)) return;
  const why = (makeRequestOf(volume) === 0 && volume.status?.message) || 'is it running?';
  throw new Error(`${node} has not ${what} ${name} yet, and the request stays pending: ${why}`);
}
