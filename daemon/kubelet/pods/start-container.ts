import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ContainerState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import type { Container, EphemeralContainer, Pod } from '../../apimachinery/types/core-v1.ts';
import { namesIn } from '../../host/files.ts';
import { errorMessage } from '../../lib/errors.ts';
import { containerConfig } from '../container/container-config.ts';
import { hasWritableClaim } from '../container/declared-volumes.ts';
import { containerEnvironment } from '../container/environment.ts';
import { execSizeWarning } from '../container/exec-limits.ts';
import { uidOf } from '../container/labels.ts';
import { reportLostMountOptions } from '../container/lost-mount-options.ts';
import { withMountRemedy } from '../container/mount-remedies.ts';
import { containerDevices, containerMounts, type MountOptions } from '../container/mounts.ts';
import { verifyRunAsNonRoot } from '../container/security-context.ts';
import { unmappedIdAdvice } from '../container/unmapped-ids.ts';
import type { KubeletContext } from '../context.ts';
import { deviceAccess } from '../devices/container-access.ts';
import type { Launch } from '../diagnosis/container-runs.ts';
import { diagnosed, diagnosisIn } from '../diagnosis/diagnosed-error.ts';
import { waitFor } from '../events.ts';
import { architectureWarning } from '../images/image-advice.ts';
import { type EnsuredImage, ImageError, type PullOptions } from '../images/image-manager.ts';
import { linkContainerLog, runOfLog } from '../logs/pod-logs.ts';
import type { ContainerConfig, PodSandboxConfig } from '../runtime/runtime.ts';
import { withNamespaceLevel } from '../security-modules/selinux-level.ts';
import type { MountedVolume } from '../volumes/plugin.ts';
import { withVolumeGroups } from '../volumes/volume-groups.ts';
import { killContainer } from './kill.ts';
import { runHook } from './lifecycle-hooks.ts';
import { newestContainer, type PodRuntime, type RuntimeContainer, restartCountOf } from './pod-runtime.ts';
import { requireStopSignal } from './unsupported-fields.ts';

interface StartErrorOptions {
  readonly retryMs?: number | undefined;
  readonly launch?: Launch;
  readonly cause?: unknown;
}

/** Why a container did not start: the reason and message of its waiting state. */
export class StartError extends Error {
  override readonly name = 'StartError';
  readonly reason: string;
  /** When to try again, in milliseconds from now; undefined leaves it to the pod's back-off. */
  readonly retryMs: number | undefined;
  /** The container configuration that the runtime has refused. */
  readonly launch: Launch | undefined;

  constructor(reason: string, message: string, { retryMs, launch, cause }: StartErrorOptions = {}) {
    super(message, { cause });
    this.reason = reason;
    this.retryMs = retryMs;
    this.launch = launch;
  }

  /** If the kubelet itself has found the fault. */
  get diagnosis(): Diagnosis | undefined {
    return diagnosisIn(this);
  }
}

export interface StartRequest {
  /** Cancels the pull of the image, and the wait for the postStart hook. */
  readonly signal: AbortSignal;
  readonly pod: Pod;
  readonly container: Container;
  /** The image was pulled while the predecessor served, so the pause between the two does not depend on a registry. */
  readonly isPulledAhead?: boolean;
  readonly runtime: PodRuntime;
  readonly sandboxId: string;
  readonly sandbox: PodSandboxConfig;
  readonly podIps: readonly string[];
  readonly volumes: ReadonlyMap<string, MountedVolume>;
}

/** Where the runtime has lost a container, its log files tell how often it had been started. */
async function restartsInLogs(directory: string): Promise<number> {
  const files = await namesIn(directory);
  const counts = files.flatMap((name) => runOfLog(name) ?? []);
  return counts.length === 0 ? 0 : Math.max(...counts) + 1;
}

async function nextRestartCount(context: KubeletContext, current: RuntimeContainer): Promise<number> {
  const count = restartCountOf(current);
  if (current.status.state !== ContainerState.CONTAINER_CREATED) return count + 1;
  // A kubelet that was killed between creating and starting it left it behind: this is still that start.
  await context.runtime.removeContainer(current.status.id);
  return count;
}

const nodeHosts = (): Promise<string> =>
  readFile('/etc/hosts', 'utf8').catch((cause: Error) => {
    throw new Error(`cannot read the node's /etc/hosts: ${cause.message}`, { cause });
  });

async function buildConfig(
  context: KubeletContext,
  request: StartRequest,
  { image, ref }: EnsuredImage,
  knownRestartCount: number | undefined,
): Promise<ContainerConfig> {
  const { pod, container, podIps, volumes, runtime } = request;
  verifyRunAsNonRoot(pod, container, image);
  const logs = join(request.sandbox.logDirectory, container.name);
  const hadLogs = (await mkdir(logs, { recursive: true, mode: 0o755 })) === undefined;
  const restartCount = knownRestartCount ?? (hadLogs ? await restartsInLogs(logs) : 0);
  const facts = { podIps, hostIps: context.hostIps, nodeAllocatable: context.allocatable() };
  const environment = await containerEnvironment({
    pod,
    container,
    facts,
    config: context.config,
    volumePath: (name) => volumes.get(name)?.path,
    services: context.services(),
  });
  const mountOptions: MountOptions = {
    pod,
    container,
    declaredVolumes: hasWritableClaim(pod, container) ? (await context.runtime.imageConfig(image.id))?.volumes : [],
    paths: context.paths,
    volumes,
    environment,
    podIps: podIps,
    clusterDomain: context.clusterDns.domain,
    nodeHosts: pod.spec?.hostNetwork === true ? await nodeHosts() : '',
    bindSubPath: context.bindSubPath,
    features: await context.runtimeFeatures(),
    handler: runtime.sandboxes[0]?.runtimeHandler ?? '',
    userNamespace: request.sandbox.linux?.securityContext?.namespaceOptions?.usernsOptions,
  };
  const { targetContainerName } = container as EphemeralContainer;
  const target = targetContainerName === undefined ? undefined : newestContainer(runtime, targetContainerName);
  return containerConfig({
    pod: withVolumeGroups(mountOptions.features.seLinux ? withNamespaceLevel(pod) : pod, volumes),
    container,
    restartCount,
    image,
    imageRef: ref,
    environment,
    mounts: await waitFor(context.events, pod, `the volume mounts of container ${container.name}`, () =>
      containerMounts(mountOptions),
    ),
    devices: await containerDevices(mountOptions),
    access: await waitFor(context.events, pod, `the devices of container ${container.name}`, () =>
      deviceAccess(context, pod, container, request.signal),
    ),
    node: context.node,
    userNamespace: mountOptions.userNamespace,
    seccompDirectory: join(context.paths.root, 'seccomp/'),
    ...(target === undefined ? {} : { targetId: target.status.id }),
  });
}

/** Rejects with a StartError. */
export async function ensureImage(
  { images, events }: KubeletContext,
  pod: Pod,
  container: Container,
  options: PullOptions,
): Promise<EnsuredImage> {
  try {
    return await images.ensure(pod, container, options);
  } catch (error) {
    if (!(error instanceof ImageError)) throw error;
    events.container(pod, container, 'Warning', 'Failed', `Error: ${error.reason}`);
    throw new StartError(error.reason, error.message, { retryMs: error.retryMs, cause: error });
  }
}

/**
 * Pulls the image if need be, creates the container, starts it and runs its postStart hook, with the events of each step.
 * Rejects with a StartError.
 */
export async function startContainer(context: KubeletContext, request: StartRequest): Promise<Launch> {
  const { pod, container, sandbox } = request;
  const { events, runtime } = context;
  const fail = (reason: string, message: string, options: StartErrorOptions): StartError =>
    startFailure(context, request, reason, message, options);

  const skipsPull = request.isPulledAhead && container.imagePullPolicy === 'Always';
  const wanted = skipsPull ? { ...container, imagePullPolicy: 'IfNotPresent' as const } : container;
  const image = await ensureImage(context, pod, wanted, { sandbox, signal: request.signal });
  await reportArchitecture(context, request, image);

  const current = newestContainer(request.runtime, container.name);
  const restartCount = current && (await nextRestartCount(context, current));
  let config: ContainerConfig;
  try {
    config = await buildConfig(context, request, image, restartCount);
  } catch (error) {
    // The cause may name paths of the host: it is for the log, not for the event.
    if ((error as Error).cause !== undefined)
      context.logger.warn({ err: error, uid: uidOf(pod), container: container.name }, 'cannot configure a container');
    throw fail('CreateContainerConfigError', errorMessage(error), { cause: error });
  }
  const tooLong = execSizeWarning(config);
  if (tooLong !== undefined) events.container(pod, container, 'Warning', 'ArgumentListTooLong', tooLong);

  let id: string;
  try {
    id = await waitFor(context.events, pod, `the container runtime to create container ${container.name}`, () =>
      runtime.createContainer(request.sandboxId, config, sandbox),
    );
    if (container.lifecycle?.stopSignal !== undefined) await requireStopSignal(context, id);
  } catch (error) {
    throw fail('CreateContainerError', withMountRemedy(details(error), config), { launch: { config } });
  }
  events.container(pod, container, 'Normal', 'Created', 'Container created');
  await waitFor(events, pod, 'a point-in-time copy of its volume to be taken', (endWait) =>
    context.freezes.start(request.volumes, () => {
      endWait();
      // A pod that has lost its replicated volume meanwhile would find an empty directory.
      request.signal.throwIfAborted();
      return runContainer(context, request, config, id);
    }),
  );
  return { config, id };
}

function startFailure(
  { events }: KubeletContext,
  { pod, container }: StartRequest,
  reason: string,
  message: string,
  options: StartErrorOptions,
): StartError {
  events.container(pod, container, 'Warning', 'Failed', `Error: ${message}`);
  return new StartError(reason, message, options);
}

/** Starts a container that has been created, and runs its postStart hook. */
async function runContainer(context: KubeletContext, request: StartRequest, config: ContainerConfig, id: string) {
  const { pod, container, sandbox } = request;
  const { events, runtime } = context;
  try {
    await waitFor(context.events, pod, `the container runtime to start container ${container.name}`, () =>
      runtime.startContainer(id),
    );
  } catch (error) {
    throw startFailure(
      context,
      request,
      'RunContainerError',
      withMountRemedy(details(error), config) +
        unmappedIdAdvice(pod, Number(config.linux?.securityContext?.runAsUser?.value ?? 0)),
      { launch: { config, id } },
    );
  }
  events.container(pod, container, 'Normal', 'Started', 'Container started');
  context.metrics.startedContainers.inc({ container_type: containerType(pod, container) });
  const log = join(sandbox.logDirectory, config.logPath);
  await linkContainerLog(context.paths, pod, container.name, id, log).catch((err: unknown) =>
    context.logger.warn(
      { err, uid: uidOf(pod), container: container.name },
      'cannot link a container log: log collectors will not find it',
    ),
  );
  await reportLostMountOptions(context, request, id);
  await postStart(context, request, id);
}

async function reportArchitecture(
  context: KubeletContext,
  { pod, container }: StartRequest,
  { ref }: EnsuredImage,
): Promise<void> {
  try {
    const built = (await context.runtime.imageConfig(ref))?.architecture;
    const warning = architectureWarning(container.image ?? ref, built);
    if (warning !== undefined)
      context.events.container(pod, container, 'Warning', 'ImageArchitectureMismatch', warning);
  } catch (err) {
    context.logger.warn({ err, image: container.image }, 'cannot read the architecture of an image');
  }
}

export function containerType({ spec }: Pod, { name }: Container): string {
  if (spec?.initContainers?.some((one) => one.name === name)) return 'init_container';
  return spec?.containers.some((one) => one.name === name) ? 'container' : 'ephemeral_container';
}

/** The runtime's own words, without the wrapping of the call. */
const details = (error: unknown): string => (error as { details?: string }).details ?? errorMessage(error);

async function postStart(context: KubeletContext, request: StartRequest, containerId: string): Promise<void> {
  const { pod, container, podIps, signal } = request;
  const handler = container.lifecycle?.postStart;
  if (handler === undefined) return;
  const [podIp = ''] = podIps;
  try {
    const warn = (reason: string, message: string): void => context.events.pod(pod, 'Warning', reason, message);
    await waitFor(context.events, pod, `the postStart hook of container ${container.name} to end`, () =>
      runHook({ runtime: context.runtime, container, containerId, podIp, handler, warn, signal }),
    );
  } catch (error) {
    context.logger.warn({ err: error, uid: uidOf(pod), container: container.name }, 'postStart hook failed');
    context.events.container(pod, container, 'Warning', 'FailedPostStartHook', 'PostStartHook failed');
    const status = await context.runtime.containerStatus(containerId);
    await killContainer(context, pod, { name: container.name, sandboxId: request.sandboxId, status }, request.runtime, {
      message: 'FailedPostStartHook',
    });
    throw diagnosed(new StartError('PostStartHookError', errorMessage(error)), {
      reason: 'HookFailed',
      field: 'lifecycle.postStart',
      finding: 'the postStart hook fails, so the container is killed',
      remedy: 'make the hook succeed, or remove it',
    });
  }
  signal.throwIfAborted();
}
