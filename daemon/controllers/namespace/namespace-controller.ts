import { unlessNotFound } from '../../apimachinery/api-error.ts';
import type { Namespace } from '../../apimachinery/types/core-v1.ts';
import { namespaces, pods } from '../../apimachinery/types/resources.ts';
import type { ControllerContext } from '../controller-context.ts';
import { deletionConditions } from './namespace-conditions.ts';
import { deleteAllContent } from './namespace-content.ts';

const finalizer = 'kubernetes';
/** Between a deletion and the first check: time for other API servers to stop letting things in. */
const graceMs = 500;
/** No event tells that an API or a webhook is back. */
const maxRetryMs = 10_000;

/** Empties namespaces that are being deleted, then lets them go by taking the `kubernetes` finalizer off their spec. */
export function startNamespaceController(context: ControllerContext, workers: number): void {
  const queue = context.reconciler('namespace', workers, reconcile);
  const changed = (namespace: Namespace): void => {
    if (namespace.metadata.deletionTimestamp !== undefined) queue.addAfter(namespace.metadata.name ?? '', graceMs);
  };
  /** The UIDs of the namespaces that have had their first check. */
  const pastGrace = new Set<string | undefined>();
  const informer = context.watch(namespaces, {
    onAdd: changed,
    onUpdate: changed,
    onDelete: ({ metadata }) => pastGrace.delete(metadata.uid),
  });
  // The rest of a namespace waits for its pods: go on as soon as the last is gone, not when their grace period would end.
  const podInformer = context.watch(pods, {
    onDelete({ metadata: { namespace = '' } }) {
      const cached = informer.lister.get(namespace);
      if (cached?.metadata.deletionTimestamp === undefined || podInformer.lister.countIn(namespace) > 0) return;
      queue.addAfter(namespace, pastGrace.has(cached.metadata.uid) ? 0 : graceMs);
    },
  });

  async function reconcile(name: string): Promise<void> {
    const cached = informer.lister.get(name);
    if (cached?.metadata.deletionTimestamp === undefined) return;
    pastGrace.add(cached.metadata.uid);
    // If it is gone, or written by somebody else, its event brings it back.
    await unlessNotFound(context.client.get(namespaces, { name }).then(terminating).then(finish));
  }

  async function terminating(namespace: Namespace): Promise<Namespace> {
    if (namespace.metadata.deletionTimestamp === undefined || namespace.status?.phase === 'Terminating')
      return namespace;
    const status = { ...namespace.status, phase: 'Terminating' };
    return context.client.update(namespaces, { ...namespace, status }, { subresource: 'status' });
  }

  async function finish(namespace: Namespace): Promise<void> {
    const { name = '', deletionTimestamp } = namespace.metadata;
    const finalizers = namespace.spec?.finalizers ?? [];
    if (deletionTimestamp === undefined || finalizers.length === 0) return;
    const content = await deleteAllContent(context, namespace);
    const conditions = deletionConditions(namespace.status?.conditions, content, context.now());
    let current = namespace;
    if (conditions !== namespace.status?.conditions) {
      const status = { ...namespace.status, conditions };
      current = await context.client.update(namespaces, { ...namespace, status }, { subresource: 'status' });
    }
    const isIncomplete = content.errors.length + content.unavailableApis.length > 0;
    if (isIncomplete) queue.addAfter(name, maxRetryMs);
    if (content.errors.length > 0) throw new Error(content.errors.join('; '));
    if (content.counts.size > 0) {
      // Pods take their grace period, other objects as long as their finalizers: check again in a while.
      queue.addAfter(name, (Math.floor(content.estimateSeconds / 2) + 1) * 1000);
      return;
    }
    if (isIncomplete || !finalizers.includes(finalizer)) return;
    const spec = { ...current.spec, finalizers: finalizers.filter((entry) => entry !== finalizer) };
    await context.client.update(namespaces, { ...current, spec }, { subresource: 'finalize' });
  }
}
