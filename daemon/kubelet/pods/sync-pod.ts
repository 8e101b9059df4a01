import { mkdir } from 'node:fs/promises';
import { isApiError } from '../../apimachinery/api-error.ts';
import { k3sRuntimeClasses } from '../../apimachinery/balsa/k3s-runtimes.ts';
import { type Diagnosis, startedAfterMs } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { formatDuration } from '../../apimachinery/duration.ts';
import type { Container, Pod, Volume } from '../../apimachinery/types/core-v1.ts';
import { runtimeclasses } from '../../apimachinery/types/resources.ts';
import { longWaitMs, waitingReason } from '../../client/wait-events.ts';
import { errorMessage } from '../../lib/errors.ts';
import { inheritedDns, podDns } from '../container/dns.ts';
import { checkHostname } from '../container/hosts-file.ts';
import { containerHash, formatPod, uidOf } from '../container/labels.ts';
import { sandboxConfig } from '../container/sandbox-config.ts';
import { unmappedIdAdvice } from '../container/unmapped-ids.ts';
import { userNamespaceOf } from '../container/user-namespace.ts';
import type { KubeletContext } from '../context.ts';
import { hasUnprovenStart, noteFailedStart, noteKill, noteStart, reviewRuns } from '../diagnosis/container-runs.ts';
import { diagnosed, diagnosisIn } from '../diagnosis/diagnosed-error.ts';
import { diagnoseSandbox } from '../diagnosis/sandbox.ts';
import { diagnoseVolume } from '../diagnosis/volumes.ts';
import { waitFor } from '../events.ts';
import { ImageError } from '../images/image-manager.ts';
import { podLogDirectory, volumesDirectory } from '../paths.ts';
import { mayShareShim } from '../runtime/containerd/shims/may-share-shim.ts';
import type { PodSandboxConfig } from '../runtime/runtime.ts';
import { withNamespaceLevel } from '../security-modules/selinux-level.ts';
import { type MountedVolume, VolumePending } from '../volumes/plugin.ts';
import { withVolumeGroups } from '../volumes/volume-groups.ts';
import { computeActions, type PodActions } from './actions.ts';
import { limitBandwidth } from './bandwidth.ts';
import { removeContainer } from './clean-up.ts';
import { GracePeriod } from './grace-period.ts';
import { killContainer, killContainers, killPod } from './kill.ts';
import { removeOldRuns } from './old-runs.ts';
import {
  isExited,
  newestContainer,
  type PodRuntime,
  readFirstSandbox,
  readPodRuntime,
  readySandbox,
  sandboxIps,
} from './pod-runtime.ts';
import { type PodState, podVersion } from './pod-state.ts';
import { reportDuring, reportStatus } from './report.ts';
import { preparePodCgroup, resizeContainers } from './resize.ts';
import { containerType, StartError, startContainer } from './start-container.ts';
import { defaultSysctlsFor } from './sysctls.ts';
import { reportIgnoredFields, requireUserNamespace } from './unsupported-fields.ts';
import { withUsedVolumes } from './used-volumes.ts';

/** How long the content of volumes may be behind a source that is not watched, such as a token. */
const volumeRefreshMs = 60_000;
/** How often a pod checks whether its volumes have been attached, and after how long an event says that they have not. */
const pendingVolume = { retryMs: 500, timeoutMs: 123_000 };
/** Containers that start within this time share one status write with their sandbox. */
const sandboxStatusDelayMs = 2000;

/** A step failed in a way that was reported; try again after the pod's back-off, or at a certain time. */
export class SyncError extends Error {
  override readonly name = 'SyncError';
  readonly retryMs: number | undefined;

  constructor(message: string, retryMs?: number) {
    super(message);
    this.retryMs = retryMs;
  }
}

export interface SyncResult {
  /** Nothing of the pod will start again, and what still runs has to be stopped. */
  readonly finished: boolean;
  /** Something was done: check again at once. */
  readonly acted: boolean;
  /** When there is something to do again, in milliseconds from now, whether or not anything happens. */
  readonly retryMs?: number;
}

const podIpsOf = (context: KubeletContext, pod: Pod, runtime: PodRuntime): readonly string[] =>
  pod.spec?.hostNetwork === true ? context.hostIps : sandboxIps(runtime);

/** Reports why no container of the pod can start. */
async function setUpFailure(
  context: KubeletContext,
  state: PodState,
  reason: string,
  message: string,
  diagnosis: Diagnosis | undefined,
): Promise<SyncError> {
  context.events.pod(state.pod, 'Warning', reason, message);
  state.diagnoses.set(context.events, state.pod, 'SetUpFailed', diagnosis);
  await reportStatus(context, state, false);
  return new SyncError(message);
}

/** Sets up the volumes that containers use, or only the `wanted` ones. Rejects with a SyncError. */
export async function mountVolumes(
  context: KubeletContext,
  state: PodState,
  wanted: (volume: Volume) => boolean = () => true,
): Promise<ReadonlyMap<string, MountedVolume>> {
  const { pod } = state;
  const facts = {
    podIps: podIpsOf(context, pod, state.runtime),
    hostIps: context.hostIps,
    nodeAllocatable: context.allocatable(),
  };
  const volumes = (withUsedVolumes(pod).spec.volumes ?? []).filter(wanted);
  try {
    const hasSandbox = readySandbox(state.runtime) !== undefined;
    return await context.volumes.setUp(
      { ...pod, spec: { ...pod.spec, volumes } },
      facts,
      state.ending.signal,
      hasSandbox,
    );
  } catch (error) {
    state.volumesAt = Number.NEGATIVE_INFINITY;
    state.ending.signal.throwIfAborted();
    if (error instanceof VolumePending) {
      state.diagnoses.clear('SetUpFailed');
      throw stillPending(context, state, error);
    }
    const { cause } = error as Error;
    if (cause instanceof ImageError) throw await withoutImage(context, state, cause);
    const message = errorMessage(error) + unmappedIdAdvice(pod);
    throw await setUpFailure(context, state, 'FailedMount', message, diagnoseVolume(pod, error));
  }
}

/** With `force`, even volumes that were checked a moment ago are set up again. */
async function setUpVolumes(
  context: KubeletContext,
  state: PodState,
  force = false,
): Promise<ReadonlyMap<string, MountedVolume>> {
  const { pod } = state;
  const fresh = !force && performance.now() - state.volumesAt < volumeRefreshMs && state.volumesFor === podVersion(pod);
  if (state.volumes !== undefined && fresh) return state.volumes;
  // Before the reads: a change that comes during them resets it.
  state.volumesAt = performance.now();
  state.volumes = await mountVolumes(context, state);
  if (readySandbox(state.runtime) !== undefined) state.diagnoses.clear('SetUpFailed');
  state.volumesPending = undefined;
  state.volumesFor = podVersion(pod);
  return state.volumes;
}

/** The image that a volume consists of is not there: the containers that mount it say so, like those whose own is missing. */
async function withoutImage(context: KubeletContext, state: PodState, { reason, message, retryMs }: ImageError) {
  const { volumes = [], containers, initContainers = [] } = state.pod.spec;
  const ofImages = new Set(volumes.filter(({ image }) => image !== undefined).map(({ name }) => name));
  for (const { name, volumeMounts } of [...initContainers, ...containers])
    if (volumeMounts?.some((mount) => ofImages.has(mount.name))) state.failures.set(name, { reason, message });
  await reportStatus(context, state, false);
  return new SyncError(message, retryMs);
}

function stillPending(
  context: KubeletContext,
  state: PodState,
  { message, volumes, isAtAttachLimit }: VolumePending,
): SyncError {
  state.volumesPending ??= { since: performance.now(), isReported: false };
  const waitedMs = performance.now() - state.volumesPending.since;
  if (waitedMs >= longWaitMs && !state.volumesPending.isReported) {
    state.volumesPending.isReported = true;
    context.events.pod(
      state.pod,
      'Normal',
      waitingReason,
      `Waiting for the CSI driver to attach volume ${volumes.join(', ')} to the node`,
    );
  }
  if (waitedMs >= pendingVolume.timeoutMs) {
    const names = `unmounted volumes=[${volumes.join(' ')}], unattached volumes=[], failed to process volumes=[]`;
    const text = `Unable to attach or mount volumes: ${names}: context deadline exceeded`;
    context.events.pod(state.pod, 'Warning', 'FailedMount', text);
    // The pod is failed, so that its controller creates a pod for another node.
    if (isAtAttachLimit && state.runtime.containers.length === 0) {
      const why = `Pod was rejected: Node has reached its volume attachment limit: ${names}`;
      state.verdict ??= { reason: 'VolumeAttachmentLimitExceeded', message: why };
    }
    state.volumesPending.since = performance.now();
  }
  return new SyncError(message, pendingVolume.retryMs);
}

async function prepareClaims(context: KubeletContext, { pod, ending }: PodState): Promise<void> {
  try {
    await waitFor(context.events, pod, 'the drivers of its ResourceClaims to prepare the devices', () =>
      context.claims.prepare(pod, ending.signal),
    );
  } catch (error) {
    ending.signal.throwIfAborted();
    const message = `Failed to prepare dynamic resources: ${errorMessage(error)}`;
    context.events.pod(pod, 'Warning', 'FailedPrepareDynamicResources', message);
    throw new SyncError(message);
  }
}

async function sandboxConfigOf(context: KubeletContext, state: PodState, attempt: number): Promise<PodSandboxConfig> {
  const { pod } = state;
  const [host, userNamespace, { seLinux }] = await Promise.all([
    inheritedDns(context.clusterDns),
    userNamespaceOf(context.paths, pod),
    context.runtimeFeatures(),
  ]).catch((error: Error) => {
    context.events.pod(pod, 'Warning', 'FailedCreatePodSandBox', `Failed to create pod sandbox: ${error.message}`);
    throw new SyncError(error.message);
  });
  return sandboxConfig({
    pod: withVolumeGroups(seLinux ? withNamespaceLevel(pod) : pod, state.volumes ?? new Map()),
    attempt,
    dns: podDns(pod, context.clusterDns, host, (message) =>
      context.events.pod(pod, 'Warning', 'DNSConfigForming', message),
    ),
    clusterDomain: context.clusterDns.domain,
    logDirectory: podLogDirectory(context.paths, pod),
    systemdCgroup: context.cgroups.systemd,
    seen: state.seen,
    defaultSysctls: defaultSysctlsFor(pod, context.settings.defaultPodSysctls),
    userNamespace,
  });
}

/** Returns the sandbox's ID. */
async function createSandbox(context: KubeletContext, state: PodState, config: PodSandboxConfig): Promise<string> {
  const { pod } = state;
  const problem = pod.spec?.hostNetwork === true ? undefined : context.networkProblem();
  if (problem !== undefined) {
    state.diagnoses.clear('SetUpFailed');
    context.events.pod(pod, 'Warning', 'NetworkNotReady', `network is not ready: ${problem}`);
    throw new SyncError(`network is not ready: ${problem}`, 500);
  }
  await mkdir(podLogDirectory(context.paths, pod), { recursive: true, mode: 0o755 });
  await preparePodCgroup(context, state);
  try {
    checkHostname(config.hostname);
    const handler = await runtimeHandler(context, pod);
    const features = await context.runtimeFeatures();
    requireUserNamespace(pod, handler, features);
    reportIgnoredFields(context, pod, features);
    const id = await waitFor(context.events, pod, 'the container runtime to create its sandbox and network', () =>
      context.sandboxQueue(state.ending.signal, () =>
        context.runtime.runPodSandbox(config, handler, { mayShareShim: mayShareShim(pod) }),
      ),
    ).catch(async (error: unknown) => {
      throw diagnosed(error, await diagnoseSandbox(context.runtime, pod, handler, error));
    });
    state.diagnoses.clear('SetUpFailed');
    context.metrics.podStarted(pod);
    return id;
  } catch (error) {
    state.ending.signal.throwIfAborted();
    context.metrics.startFailed(pod);
    const message = `Failed to create pod sandbox: ${errorMessage(error)}${unmappedIdAdvice(pod)}`;
    throw await setUpFailure(context, state, 'FailedCreatePodSandBox', message, diagnosisIn(error));
  }
}

/** Removes a new sandbox that the next sync would replace for its address. */
async function refuseForeignAddress(context: KubeletContext, state: PodState): Promise<void> {
  const { pod, runtime } = state;
  const sandbox = readySandbox(runtime);
  const problem = pod.spec.hostNetwork ? undefined : context.podRanges.foreignAddressProblem(sandboxIps(runtime));
  if (sandbox === undefined || problem === undefined) return;
  await context.runtime.stopPodSandbox(sandbox.id);
  await context.runtime.removePodSandbox(sandbox.id);
  const message = `Failed to create pod sandbox: ${problem}`;
  context.events.pod(pod, 'Warning', 'FailedCreatePodSandBox', message);
  state.diagnoses.set(context.events, pod, 'SetUpFailed', {
    reason: 'SandboxFailed',
    field: 'spec.nodeName',
    finding: "the pod gets an address outside its node's pod range",
    remedy: "point that node's runtime at Balsa's CNI directory, and restart the runtime",
  });
  throw new SyncError(message);
}

/** The runtime's name for the pod's RuntimeClass. */
async function runtimeHandler(context: KubeletContext, pod: Pod): Promise<string> {
  const name = pod.spec?.runtimeClassName;
  if (name === undefined || name === '') return '';
  try {
    return (await context.client.get(runtimeclasses, { name })).handler;
  } catch (error) {
    if (!isApiError(error, 'NotFound')) throw error;
    if (k3sRuntimeClasses.has(name)) return name;
    throw diagnosed(new Error(`RuntimeClass.node.k8s.io ${JSON.stringify(name)} not found`), {
      reason: 'RuntimeHandlerNotFound',
      field: 'spec.runtimeClassName',
      finding: `RuntimeClass ${name} does not exist`,
      remedy: 'create it, or remove runtimeClassName',
    });
  }
}

/** Milliseconds until a container that has ended may start again. */
function crashDelay(context: KubeletContext, state: PodState, container: Container): number {
  const { pod } = state;
  const current = newestContainer(state.runtime, container.name);
  if (current === undefined || !isExited(current)) return 0;
  const key = `${uidOf(pod)}/${container.name}/${containerHash(container)}`;
  const ended = Number(current.status.finishedAt / 1_000_000n);
  const remaining = context.crashes.remaining(key, ended);
  if (remaining === 0) {
    context.crashes.next(key, ended);
    return 0;
  }
  context.events.container(
    pod,
    container,
    'Warning',
    'BackOff',
    `Back-off restarting failed container ${container.name} in pod ${formatPod(pod)}`,
  );
  const delay = formatDuration(context.crashes.delay(key));
  state.failures.set(container.name, {
    reason: 'CrashLoopBackOff',
    message: `back-off ${delay} restarting failed container=${container.name} pod=${formatPod(pod)}`,
  });
  return remaining;
}

/** The first container of a sandbox starts only when the pod is isolated as its NetworkPolicies say. */
async function awaitNetworkPolicy(
  context: KubeletContext,
  { pod, runtime }: PodState,
  sandboxId: string,
): Promise<void> {
  if (pod.spec.hostNetwork === true || runtime.containers.some((one) => one.sandboxId === sandboxId)) return;
  await waitFor(context.events, pod, 'the node to enforce its NetworkPolicies', async () =>
    context.isolate?.(pod, sandboxIps(runtime)),
  ).catch((error: unknown) => {
    const message = `NetworkPolicy is not in force: ${errorMessage(error)}`;
    context.events.pod(pod, 'Warning', 'NetworkNotReady', message);
    throw new SyncError(message);
  });
}

/** Starts what the actions say, one after the other. Resolves to when to check again, if some could not be started. */
async function startAll(
  context: KubeletContext,
  state: PodState,
  containers: readonly Container[],
  sandbox: PodSandboxConfig,
  volumes: ReadonlyMap<string, MountedVolume>,
): Promise<{ started: number; failed: boolean; retryMs: number | undefined }> {
  let started = 0;
  let failed = false;
  let retryMs: number | undefined;
  const soonest = (ms: number): void => {
    retryMs = Math.min(ms, retryMs ?? Number.POSITIVE_INFINITY);
  };
  const sandboxId = readySandbox(state.runtime)?.id;
  if (sandboxId === undefined) return { started, failed: true, retryMs };
  if (containers.length > 0) await awaitNetworkPolicy(context, state, sandboxId);
  for (const container of containers) {
    const wait = crashDelay(context, state, container);
    if (wait > 0) {
      soonest(wait);
      continue;
    }
    try {
      const launch = await startContainer(context, {
        pod: state.pod,
        container,
        isPulledAhead: state.pulledAhead.delete(container.name),
        runtime: state.runtime,
        sandboxId,
        sandbox,
        podIps: podIpsOf(context, state.pod, state.runtime),
        volumes,
        signal: state.ending.signal,
      });
      state.failures.delete(container.name);
      noteStart(state, container, launch);
      started++;
    } catch (error) {
      if (!(error instanceof StartError)) throw error;
      context.metrics.startFailed(state.pod, {
        container_type: containerType(state.pod, container),
        code: error.reason,
      });
      state.failures.set(container.name, { reason: error.reason, message: error.message });
      await reportDuring(context, state, noteFailedStart(context, state, container, error));
      if (error.retryMs === undefined) failed = true;
      else soonest(error.retryMs);
    }
  }
  return { started, failed, retryMs };
}

/** Ends and forgets all containers of a pod, so that the next step starts them like those of a new one, in the same sandbox. */
async function restartAll(context: KubeletContext, state: PodState, after: Container): Promise<SyncResult> {
  await killContainers(context, state.pod, state.runtime);
  state.runtime = await readPodRuntime(context.runtime, uidOf(state.pod), state.runtime);
  const retryMs = crashDelay(context, state, after);
  await reportStatus(context, state, false);
  if (retryMs > 0) return { finished: false, acted: false, retryMs };
  // The cause goes last, so that a restart that is interrupted here is taken up again.
  const cause = newestContainer(state.runtime, after.name);
  const containers = state.runtime.containers.toSorted((a, b) => Number(a === cause) - Number(b === cause));
  for (const container of containers) await removeContainer(context, state.pod, container);
  state.failures.clear();
  return { finished: false, acted: true };
}

const hasWork = (actions: PodActions): boolean =>
  actions.killPod ||
  actions.createSandbox ||
  actions.kills.length + actions.initContainersToStart.length > 0 ||
  actions.containersToStart.length + actions.ephemeralToStart.length > 0;

/**
 * One step of a pod towards its spec: reads what the runtime has of it, reports the status, and does what is missing.
 * Rejects with a SyncError for what has been reported as an event.
 */
export async function syncPod(context: KubeletContext, state: PodState): Promise<SyncResult> {
  const { pod } = state;
  const uid = uidOf(pod);
  const read = (): Promise<PodRuntime> => readPodRuntime(context.runtime, uid, state.runtime);
  state.runtime = await (pod.status?.phase === 'Pending'
    ? waitFor(context.events, pod, 'the container runtime to answer', read)
    : read());
  state.plannedFrom = state.runtime;
  context.probes.update(pod, state.runtime);
  await reportDuring(context, state, reviewRuns(context, state));
  const status = await reportStatus(context, state, false);
  await removeOldRuns(context, state).catch((err: unknown) =>
    context.logger.warn({ err, uid }, 'cannot remove the old runs of a pod'),
  );
  if (status.phase === 'Succeeded' || status.phase === 'Failed') return { finished: true, acted: false };

  const wasResizing = state.resizing;
  await resizeContainers(context, state);
  if (wasResizing) await reportStatus(context, state, false);
  const actions = computeActions(
    pod,
    state.runtime,
    context.probes,
    context.podRanges.excludes(sandboxIps(state.runtime)),
  );
  if (actions.restartAllAfter !== undefined) return restartAll(context, state, actions.restartAllAfter);
  if (hasWork(actions) || state.volumes === undefined)
    await mkdir(volumesDirectory(context.paths, uid), { recursive: true, mode: 0o750 });
  if (!hasWork(actions)) {
    await setUpVolumes(context, state);
    return { finished: false, acted: false, retryMs: hasUnprovenStart(state) ? startedAfterMs : volumeRefreshMs };
  }
  if (actions.killPod) {
    if (!actions.createSandbox) return { finished: true, acted: false };
    if (state.runtime.sandboxes.length > 0 && !neverWorked(state.runtime))
      context.events.pod(pod, 'Normal', 'SandboxChanged', 'Pod sandbox changed, it will be killed and re-created.');
    await killPod(context, pod, state.runtime);
  }
  await Promise.all(
    actions.kills.map(({ running, message, reason, container }) => {
      const probe = ({ LivenessProbe: 'liveness', StartupProbe: 'startup' } as const)[
        reason as 'LivenessProbe' | 'StartupProbe'
      ];
      noteKill(context, state, running, probe);
      const graceSeconds = probe && container[`${probe}Probe`]?.terminationGracePeriodSeconds;
      return killContainer(context, pod, running, state.runtime, {
        message,
        ...(graceSeconds === undefined ? {} : { grace: new GracePeriod(graceSeconds) }),
      });
    }),
  );
  // A pod that was deleted while a container took its time to stop starts no other.
  state.ending.signal.throwIfAborted();
  const order = [...actions.ephemeralToStart, ...actions.initContainersToStart, ...actions.containersToStart];
  // A file that is mounted by its subPath stays what it was when the container started: one that starts again gets the new one.
  const restarts = order.some(({ name }) => newestContainer(state.runtime, name) !== undefined);
  const volumes = await setUpVolumes(context, state, restarts);
  const config = await sandboxConfigOf(context, state, actions.attempt);
  if (actions.createSandbox) {
    await prepareClaims(context, state);
    const id = await createSandbox(context, state, config);
    const isFirst = state.runtime.sandboxes.length + state.runtime.containers.length === 0;
    state.runtime = await (isFirst
      ? readFirstSandbox(context.runtime, id)
      : readPodRuntime(context.runtime, uid, state.runtime));
    await refuseForeignAddress(context, state);
    // Other nodes' NetworkPolicies need the pod's address before its first connection.
    await reportStatus(context, state, false, context.mayHaveNetworkPolicies() ? 0 : sandboxStatusDelayMs);
  } else if (actions.kills.length > 0) state.runtime = await readPodRuntime(context.runtime, uid, state.runtime);
  await limitBandwidth(context, state);
  const { started, failed, retryMs } = await startAll(context, state, order, config, volumes);
  if (failed) {
    state.runtime = await readPodRuntime(context.runtime, uid, state.runtime);
    context.probes.update(pod, state.runtime);
    await reportStatus(context, state, false);
    throw new SyncError('some containers could not be started');
  }
  // Without a start there is nothing new to see, but for the reasons of waiting.
  if (started === 0) await reportStatus(context, state, false);
  return { finished: false, acted: started > 0, ...(retryMs === undefined ? {} : { retryMs }) };
}

/** A sandbox whose creation failed half-way is no change anyone would notice. */
function neverWorked(runtime: PodRuntime): boolean {
  return runtime.containers.length === 0 && readySandbox(runtime) === undefined;
}
