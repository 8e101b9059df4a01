import { isApiError } from '../../apimachinery/api-error.ts';
import { keyOf, splitKey } from '../../apimachinery/object-key.ts';
import { parseTime } from '../../apimachinery/time.ts';
import type { PodCertificateRequest } from '../../apimachinery/types/certificates-v1.ts';
import { podcertificaterequests } from '../../apimachinery/types/resources.ts';
import type { ControllerContext } from '../controller-context.ts';

const keptMs = 15 * 60_000;

/** Deletes PodCertificateRequests by their age, answered or not. A kubelet that still waits then makes a new one. */
export function startPodCertificateCleaner(context: ControllerContext, workers: number): void {
  const queue = context.reconciler('pod_certificate_cleaner', workers, async (key) => {
    const { uid, creationTimestamp, deletionTimestamp } = informer.lister.get(key)?.metadata ?? {};
    if (uid === undefined || deletionTimestamp !== undefined) return;
    const waitMs = (parseTime(creationTimestamp) ?? 0) + keptMs - context.now().getTime();
    if (waitMs > 0) {
      queue.addAfter(key, Math.min(waitMs, keptMs));
      return;
    }

    try {
      await context.client.delete(podcertificaterequests, splitKey(key), { preconditions: { uid } });
    } catch (error) {
      if (!isApiError(error, 'NotFound') && !isApiError(error, 'Conflict')) throw error;
    }
  });
  const onAdd = (request: PodCertificateRequest): void => queue.add(keyOf(request));
  const informer = context.watch(podcertificaterequests, { onAdd });
}
