import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { PodLifecycleEvents } from '../pods/lifecycle-events.ts';
import type { PodWorkers } from '../pods/pod-workers.ts';
import { isMirror } from '../static-pods/manifest.ts';
import { deleteAllMirrors } from '../static-pods/orphan-mirrors.ts';
import { StaticPods } from '../static-pods/static-pods.ts';

import type { KubeletComponentContext, KubeletNeeds } from './table.ts';

/** Where the kubelet learns of pods, besides the API: the runtime and the manifest directory. */
export interface PodSources {
  readonly lifecycle: PodLifecycleEvents;
  readonly staticPods: StaticPods | undefined;
  /** Set once the API's pods are known: until then no pod of the runtime counts as an orphan. */
  isSynced: boolean;
}

export function createPodSources(
  { pods: { context, workers, podInformer }, node: { registration } }: KubeletNeeds<'pods' | 'node'>,
  { options }: KubeletComponentContext,
): PodSources {
  const { client, nodeName, logger } = options;
  const { runtime, metrics } = context;
  const lifecycle = new PodLifecycleEvents(
    { runtime, logger, metrics },
    (pod) => {
      const worker = workers.get(pod.uid);
      if (worker !== undefined) worker.runtimeChanged(pod.states);
      else if (sources.isSynced && pod.states.size > 0 && !staticPods?.mayOwn(pod.uid)) workers.adoptOrphan(pod);
    },
    () => workers.all.length > 0,
  );
  const staticPods =
    options.manifests === undefined
      ? undefined
      : new StaticPods({
          ...options.manifests,
          nodeName,
          client,
          workers,
          status: context.status,
          probes: context.probes,
          informer: podInformer,
          node: () => registration.node,
          logger,
        });
  const sources: PodSources = { lifecycle, staticPods, isSynced: false };
  return sources;
}

/** Starts to take down what the runtime has and the API does not know: it was deleted while no kubelet ran. */
export function adoptOrphans({ lifecycle, staticPods }: PodSources, workers: PodWorkers): void {
  for (const pod of lifecycle.pods.values()) if (!staticPods?.mayOwn(pod.uid)) workers.adoptOrphan(pod);
}

/** Hands the API's pods of this node to their workers. Resolves when they are known. */
export async function watchApiPods(
  { pods: { context, workers, informers, podInformer }, 'pod-sources': sources }: KubeletNeeds<'pods' | 'pod-sources'>,
  { onStop, options }: KubeletComponentContext,
): Promise<void> {
  const update = (pod: Pod): void => workers.update(options.simulation?.podToRun(pod) ?? pod);
  const remove = (pod: Pod): void => {
    workers.remove(pod);
    options.simulation?.forget(pod.metadata.uid ?? '');
  };
  podInformer.addHandler({
    onAdd: (pod: Pod) => {
      if (!isMirror(pod)) update(pod);
    },
    onUpdate: (pod: Pod, old: Pod) => {
      context.status.observe(pod);
      if (isMirror(pod)) return;
      // Deleted and created again between two events: another pod of the same name.
      if (old.metadata?.uid !== pod.metadata?.uid) remove(old);
      update(pod);
    },
    onDelete: remove,
  });
  onStop(() => informers.stop());
  await informers.start();
  sources.staticPods?.mirror();
  // A pod that the checkpoint lacks is not known to be deleted.
  if (options.offline === undefined) {
    if (sources.staticPods === undefined && options.simulation === undefined)
      onStop(deleteAllMirrors(options.client, podInformer, options.logger));
    sources.isSynced = true;
    adoptOrphans(sources, workers);
  }
  workers.knowsAllPods = true;
}
