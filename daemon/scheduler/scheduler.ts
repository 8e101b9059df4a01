import { hostname } from 'node:os';
import type { LoadedPlugins } from '../apimachinery/balsa/plugin-hooks.ts';
import { nodes, pods } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import type { SharedInformers } from '../client/informer.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { schedulerName, watchCluster } from './cluster-watcher.ts';
import { NominatedPods } from './nominated-pods.ts';
import type { SchedulerPlugin } from './plugin.ts';
import { defaultPlugins } from './plugins.ts';
import { ResizePreemption } from './resize-preemption.ts';
import { PodPlacer } from './schedule-pod.ts';
import { SchedulerCache } from './scheduler-cache.ts';
import { schedulerListers } from './scheduler-listers.ts';
import { SchedulingLoop } from './scheduling-loop.ts';

export interface SchedulerOptions {
  /** Acts as `system:kube-scheduler`. */
  readonly client: ApiClient;
  readonly informers: SharedInformers;
  readonly logger: Logger;
  readonly plugins?: readonly SchedulerPlugin[];
  /** The plugins of `--plugin-dir`. */
  readonly loadedPlugins?: LoadedPlugins | undefined;
  readonly clock?: Clock;
  /** Breaks ties between equal nodes. */
  readonly random?: () => number;
}

export interface Scheduler {
  /** Decides no more and resolves once what was decided has been written. */
  stop(): Promise<void>;
}

/**
 * Gives each pod without a node the node that suits it best, by the rules and weights of kube-scheduler's default profile.
 * Resolves once the informers it needs have synced and pods are being scheduled. Run one per cluster: the leader's.
 */
export async function startScheduler(options: SchedulerOptions): Promise<Scheduler> {
  const { client, informers, logger, plugins = defaultPlugins, clock = systemClock, random = Math.random } = options;
  const listers = schedulerListers(informers);
  const nodeInformer = informers.informer(nodes);
  const podInformer = informers.informer(pods);
  const cache = new SchedulerCache();
  const nominated = new NominatedPods();
  const recorder = createEventRecorder(client, {
    component: schedulerName,
    host: `${schedulerName}-${hostname()}`,
    series: true,
    logger,
    clock,
  });
  const loop = new SchedulingLoop({
    client,
    cache,
    listers,
    nominated,
    placer: new PodPlacer({ plugins, nominated, random }),
    plugins,
    loadedPlugins: options.loadedPlugins,
    recorder,
    logger,
    clock,
    random,
  });
  // Before the informers start: they deliver a long list in time slices, but what they already have at once.
  const unsubscribe = watchCluster({ cache, nominated, listers, queue: loop.queue, nodeInformer, podInformer });
  await informers.start();
  loop.start();
  const resizes = new ResizePreemption({ client, cache, listers, nominated, loop, logger, clock });
  resizes.start(podInformer, nodeInformer);
  return {
    async stop() {
      unsubscribe();
      await Promise.all([resizes.stop(), loop.stop()]);
      await recorder.flush();
    },
  };
}
