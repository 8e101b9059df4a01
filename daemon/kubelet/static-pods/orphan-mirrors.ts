import { isApiError } from '../../apimachinery/api-error.ts';
import { keyOf, splitKey } from '../../apimachinery/object-key.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Informer } from '../../client/informer.ts';
import { createWorkQueue } from '../../client/work-queue.ts';
import type { Logger } from '../../lib/logger.ts';
import { uidOf } from '../container/labels.ts';
import { isMirror } from './manifest.ts';

export async function deleteMirror(client: ApiClient, mirror: Pod): Promise<void> {
  const { namespace = '', name } = splitKey(keyOf(mirror));
  try {
    const preconditions = { uid: uidOf(mirror) };
    await client.delete(pods, { namespace, name }, { gracePeriodSeconds: 0, preconditions });
  } catch (error) {
    if (!isApiError(error, 'NotFound') && !isApiError(error, 'Conflict')) throw error;
  }
}

/**
 * Deletes all mirror pods of a node that has no manifest directory, and so no static pods. Mirror pods skip the
 * kubelet's admission, so a user could create one that makes the scheduler count any amount of the node's resources as
 * used. Returns a function that stops the deleting.
 */
export function deleteAllMirrors(client: ApiClient, informer: Informer<Pod>, logger: Logger): () => Promise<void> {
  const queue = createWorkQueue('orphan-mirror', { logger, baseDelayMs: 500, maxDelayMs: 30_000 });
  const check = (pod: Pod): void => {
    if (isMirror(pod)) queue.add(keyOf(pod));
  };
  informer.addHandler({ onAdd: check, onUpdate: check });
  queue.run(async (key) => {
    const pod = informer.lister.get(key);
    if (pod !== undefined && isMirror(pod)) await deleteMirror(client, pod);
  }, 1);
  return () => queue.shutDown();
}
