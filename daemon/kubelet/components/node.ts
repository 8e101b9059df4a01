import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { findFileSystems } from '../../host/file-systems.ts';
import { kubernetesVersion } from '../../lib/version.ts';
import { defaultVolumesDirectory, FreeSpaceReport, whyHostHoldsNoCopy } from '../../volumes/entries/node/index.ts';
import { DuplicateMachineGuard } from '../node/duplicate-machine.ts';
import { bootId, systemInfo } from '../node/host-facts.ts';
import { orLastKnown } from '../node/last-known.ts';
import { NodeLease } from '../node/node-lease.ts';
import { NodeRegistration } from '../node/node-registration.ts';
import type { NodeFacts } from '../node/node-status.ts';
import type { Image } from '../runtime/runtime.ts';
import { noFeatures } from '../runtime/runtime-features.ts';

import type { KubeletComponentContext, KubeletNeeds } from './table.ts';

export interface NodeParts {
  readonly registration: NodeRegistration;
  /** Measures the free space for volumes again, and reports it. */
  reportFreeSpace(): Promise<void>;
  readonly lease: NodeLease;
  /** The port of the kubelet's HTTPS server, as the Node reports it. */
  readonly port: number;
}

/** The Node object and its Lease; rows further down start them. */
export function createNodeParts(
  needs: KubeletNeeds<'runtime' | 'pods' | 'server'>,
  { options }: KubeletComponentContext,
): NodeParts {
  const { cri: runtime, version } = needs.runtime;
  const { context, health, storage, resources, objects } = needs.pods;
  const { events, devices, hostIps } = context;
  const { client, nodeName, logger } = options;
  const port = needs.server?.port ?? 10250;
  const runtimeVersion = version.runtimeName === '' ? 'Unknown' : `${version.runtimeName}://${version.runtimeVersion}`;
  let images: readonly Image[] = [];
  let features = noFeatures;
  const duplicates = new DuplicateMachineGuard({
    client,
    nodeName,
    nodeIp: options.nodeIp,
    bootId: bootId(),
    now: () => Date.now(),
    sleep: (ms, signal) => delay(ms, undefined, { signal }),
    logger,
  });
  const isOnDisk = options.simulation === undefined && options.offline === undefined;
  const { thresholds } = context.settings.eviction;
  const askRuntime = findFileSystems(context);
  // A runtime that hangs must not hold up the report that says so.
  const fileSystems = async () => (health.runtimeAnswers ? askRuntime() : { node: context.paths.root });
  const room = isOnDisk
    ? new FreeSpaceReport({ dataDir: resolve(options.dataDir), thresholds, fileSystems, logger })
    : undefined;
  const mayHang = (): boolean => options.diskProblem?.() !== undefined;
  const readFacts = orLastKnown(async (): Promise<NodeFacts> => {
    health.hostProblems = (await options.hostProblems?.()) ?? [];
    const problem = await health.check();
    // A runtime that is down has not lost its images.
    if (health.runtimeAnswers) images = await runtime.listImages().catch(() => images);
    if (health.runtimeAnswers) features = await context.runtimeFeatures(true).catch(() => features);
    return {
      addresses: [
        ...hostIps.map((address) => ({ type: 'InternalIP', address })),
        ...(options.externalIps ?? []).map((address) => ({ type: 'ExternalIP', address })),
        { type: 'Hostname', address: nodeName },
      ],
      port,
      info: systemInfo(runtimeVersion, kubernetesVersion),
      resources: {
        ...resources,
        capacity: { ...resources.capacity, ...devices.count('all') },
        allocatable: context.allocatable(),
      },
      images,
      features: features.node,
      pressures: health.pressures,
      pressureCauses: health.pressureCauses,
      volumesInUse: await storage.volumes.inUse(),
      problem,
    };
  }, mayHang);
  const drbd = async (): Promise<string> =>
    isOnDisk
      ? ((await whyHostHoldsNoCopy()) ?? 'true')
      : 'it is simulated, and has no disk: use a class without replicas';
  const { statusIntervalMs } = context.settings;
  const registration = new NodeRegistration({
    client,
    objects,
    nodeName,
    checkMs: statusIntervalMs,
    labels: options.nodeLabels ?? {},
    localPathRoot: defaultVolumesDirectory(resolve(options.dataDir)),
    room: room && { annotationFor: orLastKnown(room.annotationFor.bind(room), mayHang) },
    drbd: options.offline === undefined ? orLastKnown(drbd, mayHang) : undefined,
    annotations: options.nodeAnnotations ?? {},
    settingOverrides: options.settingOverrides,
    componentReport: options.componentReport,
    cloud: options.cloud ?? {},
    taints: options.taints ?? [],
    events,
    logger,
    podRanges: context.podRanges,
    duplicates: options.offline === undefined ? duplicates : undefined,
    onNew: () => storage.renew(),
    facts: async () => ({ ...(await readFacts()), diskProblem: options.diskProblem?.() }),
  });
  const lease = new NodeLease(
    client,
    nodeName,
    () => registration.node?.metadata.uid,
    logger,
    statusIntervalMs,
    options.isLoneNode,
  );
  const reportFreeSpace = (): Promise<void> => {
    room?.expire();
    return registration.refresh();
  };
  return { registration, reportFreeSpace, lease, port };
}
