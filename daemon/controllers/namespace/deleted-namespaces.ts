import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { namespaces } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import type { ControllerContext } from '../controller-context.ts';

const maxDelayMs = 10_000;

/**
 * Lets controllers on an overloaded server postpone work on objects in a terminating namespace, which
 * are about to be deleted anyway.
 */
export class DeletedNamespaces {
  readonly #namespaces: Informer<KubernetesObject>;

  constructor(context: ControllerContext) {
    this.#namespaces = context.informer(namespaces);
  }

  /**
   * Returns true if the key was queued again for later, which happens only if `namespace` is being deleted and the
   * server is overloaded. The work is delayed and not dropped, because a finalizer may keep the namespace for days.
   */
  postpone(queue: WorkQueue, key: string, namespace = ''): boolean {
    const isDeleted = this.#namespaces.lister.get(namespace)?.metadata?.deletionTimestamp !== undefined;
    return isDeleted && queue.postpone(key, maxDelayMs);
  }
}
