import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import { pollUntil } from '../../daemon/lib/retry.ts';
import { type LocalPath, makeRequestOf } from '../../daemon/volumes/directories/rules/volume.ts';
import type { ControlClient } from '../client/services.ts';
import { list } from '../objects/objects.ts';

const pollIntervalMs = 500;

/** Polls a volume until `isDone`, or until it is gone. `what`: such as "removed". */
export async function waitForNode(
  client: ControlClient,
  { volume: name, node }: LocalPath,
  seconds: number,
  what: string,
  isDone: (volume: PersistentVolume) => boolean,
): Promise<void> {
  const request = { resource: 'persistentvolumes', fieldSelector: `metadata.name=${name}` };
  const [volume] = await pollUntil(() => list<PersistentVolume>(client, request), {
    intervalMs: pollIntervalMs,
    timeoutMs: seconds * 1000,
    isDone: ([found]) => found === undefined || isDone(found),
  });
  if (volume === undefined || isDone(volume)) return;
  const why = (makeRequestOf(volume) === 0 && volume.status?.message) || 'is it running?';
  throw new Error(`${node} has not ${what} ${name} yet, and the request stays pending: ${why}`);
}
