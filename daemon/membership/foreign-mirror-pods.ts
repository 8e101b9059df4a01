import { isApiError } from '../apimachinery/api-error.ts';
import { isForeignMirrorPod } from '../apimachinery/mirror-pod.ts';
import { keyOf, splitKey } from '../apimachinery/object-key.ts';
import type { Pod } from '../apimachinery/types/core-v1.ts';
import { pods } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Informer } from '../client/informer.ts';
import { createWorkQueue } from '../client/work-queue.ts';
import type { Stoppable } from '../lib/components/component.ts';
import type { Logger } from '../lib/logger.ts';

/**
 * Deletes the mirror pods outside kube-system that were created before `--strict-namespaces` refused them. The leader
 * does it, because a stolen agent would keep its own. The static pods go on running.
 */
export function deleteForeignMirrorPods(client: ApiClient, informer: Informer<Pod>, logger: Logger): Stoppable {
  const queue = createWorkQueue('foreign_mirror_pods', { logger });
  const check = (pod: Pod): void => {
    if (isForeignMirrorPod(pod)) queue.add(keyOf(pod));
  };
  const unsubscribe = informer.addHandler({ logger, onAdd: check, onUpdate: check });

  queue.run(async (key) => {
    const pod = informer.lister.get(key);
    if (pod === undefined || !isForeignMirrorPod(pod)) return;

    try {
      await client.delete(pods, splitKey(key), {
        gracePeriodSeconds: 0,
        preconditions: { uid: pod.metadata.uid ?? '' },
      });
      logger.warn({ pod: key }, 'deleted a mirror pod outside kube-system, as --strict-namespaces asks');
    } catch (error) {
      if (!isApiError(error, 'NotFound') && !isApiError(error, 'Conflict')) throw error;
    }
  }, 1);

  return {
    stop() {
      unsubscribe();
      return queue.shutDown();
    },
  };
}
