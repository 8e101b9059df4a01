import { createEventRecorder } from '../../client/event-recorder.ts';
import type { KubeletSettings } from '../../config/kubelet-settings.ts';
import { within } from '../../lib/bounded-wait.ts';
import { type ComponentContext, type ComponentTable, componentsOf } from '../../lib/components/component.ts';
import { warnOf } from '../../lib/components/health-checks.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { startPeriodicCheck } from '../../lib/periodic.ts';
import type { WatchedDirectory } from '../../lib/watched-directory.ts';
import { interruptedBackupsOf } from '../../volumes/entries/node/index.ts';
import { QosTiers } from '../container/qos-tiers.ts';
import { servePodResources } from '../devices/pod-resources.ts';
import type { KubeletEvents } from '../events.ts';
import { createKubeletEvents } from '../events.ts';
import { Housekeeping } from '../housekeeping.ts';
import { watchImageDirectory } from '../images/image-directory.ts';
import type { KubeletOptions } from '../kubelet.ts';
import type { KubeletMetrics } from '../kubelet-metrics.ts';
import { GracefulShutdown } from '../node/graceful-shutdown.ts';
import { ShutdownHandover } from '../node/shutdown-handover.ts';
import { isContainerd2 } from '../runtime/runtime-traits.ts';
import type { KubeletServer } from '../server/server.ts';
import { startKubeletServer } from '../server/server.ts';
import { VolumeJobsRoute } from '../server/volume-jobs-route.ts';
import { createNodeParts, type NodeParts } from './node.ts';
import { eventsToLog } from './offline.ts';
import { createPodParts, type PodParts } from './pod-context.ts';
import { adoptOrphans, createPodSources, type PodSources, watchApiPods } from './pod-sources.ts';
import { openRuntime, type Runtime } from './runtime.ts';

/** How long a kubelet that stops waits for its last events to be written. */
const flushTimeoutMs = 1000;

export interface KubeletEnv {
  readonly options: KubeletOptions;
  readonly settings: KubeletSettings;
  readonly metrics: KubeletMetrics;
  /** Why the kubelet has started without its runtime. */
  readonly runtimeError?: unknown;
}

/** The values that the kubelet's components provide to the components that need them. */
export interface KubeletParts {
  runtime: Runtime;
  events: KubeletEvents;
  pods: PodParts;
  'volume-jobs': VolumeJobsRoute;
  server: KubeletServer | undefined;
  node: NodeParts;
  'pod-sources': PodSources;
  'qos-cgroups': QosTiers;
  housekeeping: Housekeeping;
  'shutdown-handover': ShutdownHandover;
  shutdown: GracefulShutdown | undefined;
  'image-directory': WatchedDirectory | undefined;
}

export type KubeletNeeds<Name extends keyof KubeletParts> = Pick<KubeletParts, Name>;
export type KubeletComponentContext = KubeletEnv & ComponentContext<KubeletParts>;

const row = componentsOf<KubeletParts, KubeletEnv>();
const isReal = ({ options }: KubeletEnv): boolean => options.simulation === undefined;

/** Returns the handler for the failure of something that a node can do without. */
const without =
  (logger: Logger, loss: string) =>
  (err: unknown): void => {
    logger.error({ err }, loss);
    warnOf(logger, `${loss}: ${errorMessage(err)}`);
  };

/** The parts of the kubelet. They share much state, so the node restarts them together. */
export const kubeletComponents: ComponentTable<KubeletParts, KubeletEnv> = {
  events: row({
    start(_, { options: { client, nodeName, offline, logger }, onStop }) {
      if (offline !== undefined) return createKubeletEvents(eventsToLog(logger), nodeName);
      const source = { component: 'kubelet', host: nodeName, logger };
      const [recorder, diagnoses] = [createEventRecorder(client, source), createEventRecorder(client, source)];
      const flush = () => Promise.all([recorder.flush(), diagnoses.flush()]);
      onStop(() => within(flushTimeoutMs, flush(), { ref: false }));
      return createKubeletEvents(recorder, nodeName, diagnoses);
    },
  }),
  runtime: row({ needs: ['events'], start: openRuntime }),
  pods: row({ needs: ['runtime', 'events'], start: createPodParts }),
  'volume-jobs': row({
    needs: ['pods'],
    start: ({ pods: { context, workers } }, { options: { nodeName, dataDir, openApiRelay } }) =>
      new VolumeJobsRoute({ kubelet: context, workers, nodeName, dataDir, openApiRelay }),
  }),
  // An interrupted backup may have left pods frozen, or a snapshot.
  'backup-leftovers': row({
    enabled: isReal,
    needs: ['pods'],
    async start({ pods: { context, workers } }, { options: { nodeName, dataDir }, signal }) {
      void (await interruptedBackupsOf(dataDir))?.undoLeftovers(
        { kubelet: context, workers, nodeName, dataDir },
        signal,
      );
    },
  }),
  server: row({
    needs: ['pods', 'volume-jobs'],
    start: (
      { pods: { context, workers }, 'volume-jobs': volumeJobs },
      { options: { serving, administratorRoutes, nodeName, logger } },
    ) =>
      serving === undefined
        ? undefined
        : startKubeletServer({ context, workers, serving, administratorRoutes, volumeJobs, nodeName, logger }),
  }),
  node: row({ needs: ['runtime', 'pods', 'server'], start: createNodeParts }),
  'pod-sources': row({ needs: ['pods', 'node'], start: createPodSources }),
  'qos-cgroups': row({
    needs: ['pods'],
    async start({ pods: { context, resources } }, { options: { hostProblems } }) {
      await context.cgroups
        .orderShutdown?.(context.runtimeName)
        .catch((err: unknown) => context.logger.warn({ err }, 'a shutdown may end pods before they are handed over'));
      const tiers = new QosTiers(resources.budget, context.cgroups, context.events);
      await tiers.update().catch(async (err: unknown) => {
        if (!(await hostProblems?.())?.length) throw err;
        // The node must come up to report what its host lacks, such as D-Bus. Housekeeping tries again.
        context.logger.warn({ err }, 'cannot create the QoS cgroups yet');
      });
      return tiers;
    },
  }),
  'lifecycle-events': row({
    needs: ['pod-sources', 'runtime'],
    async start({ 'pod-sources': { lifecycle }, runtime }, { options }) {
      await lifecycle.start({ followsEvents: isContainerd2(runtime.version) });
      options.simulation?.onExit(() => void lifecycle.relist());
      return lifecycle;
    },
  }),
  // Static pods need no API, and the API may depend on them.
  'static-pods': row({
    needs: ['pod-sources'],
    async start({ 'pod-sources': { staticPods } }) {
      await staticPods?.start();
      return staticPods;
    },
  }),
  registration: row({
    needs: ['node'],
    async start({ node: { registration } }, { signal }) {
      await registration.start(signal);
      return registration;
    },
  }),
  'image-directory': row({
    needs: ['pods'],
    start: ({ pods: { context } }, { options: { imageDirectory }, logger }) =>
      imageDirectory &&
      watchImageDirectory(imageDirectory, { images: context.importedImages, events: context.events, logger }),
  }),
  csi: row({
    enabled: isReal,
    needs: ['pods'],
    async start({ pods: { storage } }) {
      await storage.start();
      return storage;
    },
  }),
  'secret-memory': row({
    needs: ['pods'],
    start: ({ pods }, { options, logger }) =>
      options.host.mountMemory(pods.context.paths).catch(without(logger, 'secrets of pods will be on disk')),
  }),
  devices: row({
    enabled: isReal,
    needs: ['pods'],
    async start(
      {
        pods: {
          context: { devices },
        },
      },
      { logger },
    ) {
      // Such as a path too long for a socket: a node without device plug-ins is a node all the same.
      await devices.start().catch(without(logger, 'device plugins cannot register'));
      return devices;
    },
  }),
  'resource-slices': row({
    enabled: (env) => env.options.offline === undefined && isReal(env),
    needs: ['pods'],
    start({ pods: { draDrivers } }) {
      void draDrivers.start();
      return draDrivers;
    },
  }),
  lease: row({
    enabled: ({ options }) => options.offline === undefined,
    needs: ['node'],
    start({ node: { lease, registration } }) {
      // A node that was cut off may be marked Unknown, and gets no pods or traffic until it reports.
      lease.start(() => void registration.refresh());
      return lease;
    },
  }),
  'api-pods': row({ needs: ['pods', 'pod-sources'], start: watchApiPods }),
  'pod-resources': row({
    enabled: isReal,
    needs: ['pods'],
    start: ({ pods: { context, workers } }, { logger }) =>
      servePodResources(context, () => workers.all.filter(({ active }) => active).map(({ state }) => state.pod)).catch(
        without(logger, 'cannot serve the pod resources API'),
      ),
  }),
  housekeeping: row({
    needs: ['runtime', 'pods', 'node', 'pod-sources', 'qos-cgroups'],
    start(
      { runtime, pods, node, 'pod-sources': sources, 'qos-cgroups': tiers },
      { options: { nodeName, dataDir, offline } },
    ) {
      const { context, workers, health, storage } = pods;
      const housekeeping = new Housekeeping({
        context,
        workers,
        lifecycle: sources.lifecycle,
        health,
        tiers,
        podsMemoryBytes: pods.resources.budget.memoryBytes,
        nodeName,
        containerdStore: runtime.containerdStore,
        dataDir,
        isOffline: offline !== undefined,
        refreshNode: () => void node.registration.refresh(),
        adoptOrphans: () => adoptOrphans(sources, workers),
        releaseWatches: () => pods.objects.releaseUnused(),
        releaseVolumes: () => storage.volumes.releaseUnused(),
      });
      housekeeping.start();
      return housekeeping;
    },
  }),
  'shutdown-handover': row({
    needs: ['pods', 'node'],
    start({ pods: { context, workers, health }, node }, { options: { proxyClient, nodeName }, signal }) {
      const refreshNode = (): Promise<void> => node.registration.refresh();
      return new ShutdownHandover({ context, proxyClient, nodeName, workers, health, refreshNode, signal });
    },
  }),
  shutdown: row({
    needs: ['pods', 'node', 'shutdown-handover'],
    start({ pods: { context, workers, health }, node, 'shutdown-handover': handover }, { options, settings }) {
      if (settings.shutdown.gracePeriodMs === 0) return undefined;
      const refreshNode = (): Promise<void> => node.registration.refresh();
      return new GracefulShutdown({ logind: options.host.logind, context, workers, health, refreshNode, handover });
    },
  }),
  // After the host's clock was set, the tokens in pods' volumes may have expired.
  'clock-changes': row({
    needs: ['pods'],
    start: ({ pods }, { logger }) =>
      startPeriodicCheck(Number.POSITIVE_INFINITY, logger, async () => {
        pods.workers.renewVolumes();
        return true;
      }),
  }),
};
