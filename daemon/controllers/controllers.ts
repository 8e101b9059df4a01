import type { Resource } from '../apimachinery/resource.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { SharedInformers } from '../client/informer.ts';
import type { QueueBackground } from '../client/work-queue.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { SuspectedNodes } from '../node-loss/rules/suspected-nodes.ts';
import type { ControllerRow, ControllerSettings } from './controller-context.ts';
import { controllerRows } from './controller-table.ts';
import { defaultEvictionLimits, type EvictionLimits } from './node/zone-disruption.ts';
import { RunningController } from './running-controller.ts';
import { builtInResources } from './served-resources.ts';

export interface ControllersOptions
  extends Pick<ControllerSettings, 'rootCa' | 'signingCa' | 'signToken' | 'withoutLocalPath' | 'k3sNames'> {
  /** A client that acts as `system:serviceaccount:kube-system:<controller>`. */
  readonly clientFor: (controller: string) => ApiClient;
  /** Shared by all controllers; started here, stopped by whoever made them. */
  readonly informers: SharedInformers;
  readonly logger: Logger;
  /** Pod network: one CIDR, or one of each IP family separated by a comma. */
  readonly clusterPodCidr: string;
  /** Prefix length of a node's share of an IPv4 pod network; 24 unless told. */
  readonly nodeCidrMaskSize?: number;
  /** 64 unless told. */
  readonly nodeCidrMaskSizeIpv6?: number;
  /** How long a silent node stays Ready, in milliseconds; 50 s unless told. */
  readonly nodeMonitorGraceMs?: number;
  /** How long a new node may be silent, in milliseconds; 60 s unless told. */
  readonly nodeStartupGraceMs?: number;
  /** 5 s unless told. */
  readonly nodeMonitorPeriodMs?: number;
  readonly fastFailover?: boolean;
  readonly evictionLimits?: EvictionLimits;
  /** Finished pods kept in the cluster. Default: 12500, within a quarter of `maxStoredBytes`. */
  readonly terminatedPodThreshold?: number | undefined;
  /** The API's storage limit. Default: none. */
  readonly maxStoredBytes?: number;
  readonly localPathDirectory?: string;
  /** Returns the served resources, including custom resources. Default: the built-in ones. */
  readonly resources?: () => readonly Resource[];
  readonly unavailableApis?: ControllerSettings['unavailableApis'];
  readonly clock?: Clock;
  /** Where reconciles wait for their time slice; absent: they start at once. */
  readonly background?: QueueBackground;
  /** Which controllers run; all of the table unless told. */
  readonly rows?: readonly ControllerRow[];
}

export interface Controllers {
  readonly suspectedNodes: SuspectedNodes;
  /** Resolves once every reconcile in flight has ended. */
  stop(): Promise<void>;
}

/**
 * Starts every controller of the table: registers what it watches, waits for the caches to fill, then lets its queues run. To be
 * run by one process of the cluster at a time, the leader. Nothing of what they know outlives them: a controller started
 * elsewhere goes on from what the API holds.
 */
export async function startControllers(options: ControllersOptions): Promise<Controllers> {
  const clock = options.clock ?? systemClock;
  const settings = settingsOf(options);
  const running = (options.rows ?? controllerRows).map((row) => {
    const controller = new RunningController({
      name: row.identity,
      eventSource: row.eventSource ?? row.identity,
      client: options.clientFor(row.identity),
      informers: options.informers,
      logger: options.logger.child({ controller: row.name }),
      settings,
      clock,
      background: options.background,
    });
    row.start(controller, row.workers);
    return controller;
  });
  const stop = async (): Promise<void> => {
    await Promise.all(running.map((controller) => controller.stop()));
  };
  try {
    await options.informers.start();
  } catch (error) {
    await stop();
    throw error;
  }
  for (const controller of running) controller.run();
  return { stop, suspectedNodes: settings.suspectedNodes };
}

function settingsOf(options: ControllersOptions): ControllerSettings {
  return {
    rootCa: options.rootCa,
    signToken: options.signToken,
    ...(options.signingCa === undefined ? {} : { signingCa: options.signingCa }),
    clusterPodCidrs: options.clusterPodCidr.split(',').filter((cidr) => cidr !== ''),
    nodeCidrMaskSizeIpv4: options.nodeCidrMaskSize ?? 24,
    nodeCidrMaskSizeIpv6: options.nodeCidrMaskSizeIpv6 ?? 64,
    nodeMonitorGraceMs: options.nodeMonitorGraceMs ?? 50_000,
    nodeStartupGraceMs: options.nodeStartupGraceMs ?? 60_000,
    nodeMonitorPeriodMs: options.nodeMonitorPeriodMs ?? 5000,
    fastFailover: options.fastFailover ?? false,
    suspectedNodes: new SuspectedNodes(),
    evictionLimits: options.evictionLimits ?? defaultEvictionLimits,
    terminatedPodThreshold: options.terminatedPodThreshold ?? 12_500,
    terminatedPodBytes:
      options.terminatedPodThreshold === undefined && options.maxStoredBytes !== undefined
        ? options.maxStoredBytes / 4
        : Number.POSITIVE_INFINITY,
    k3sNames: options.k3sNames,
    withoutLocalPath: options.withoutLocalPath,
    localPathDirectory: options.localPathDirectory ?? '/var/lib/balsa/local-path',
    resources: options.resources ?? (() => builtInResources),
    unavailableApis: options.unavailableApis ?? (() => []),
  };
}
