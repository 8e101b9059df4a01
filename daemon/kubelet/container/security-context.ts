import { existsSync, readdirSync } from 'node:fs';
import {
  LinuxContainerSecurityContext,
  type LinuxSandboxSecurityContext,
  NamespaceMode,
  type NamespaceOption,
  SecurityProfile_ProfileType as ProfileType,
  LinuxSandboxSecurityContext as SandboxContext,
  SecurityProfile,
  SupplementalGroupsPolicy,
  type UserNamespace,
} from '../../../proto/generated/cri/runtime/v1/api.ts';
import type {
  AppArmorProfile,
  Container,
  Pod,
  SeccompProfile,
  SecurityContext,
} from '../../apimachinery/types/core-v1.ts';
import { own } from '../../lib/own-keys.ts';
import { diagnosed } from '../diagnosis/diagnosed-error.ts';
import type { Image } from '../runtime/runtime.ts';
import { containerSeLinuxOptions } from '../security-modules/selinux-level.ts';
import { formatPod } from './labels.ts';

/** Hidden from containers, or shown read-only, unless `procMount` is Unmasked. Runtimes leave privileged ones alone. */
const maskedPaths = [
  '/proc/asound',
  '/proc/acpi',
  '/proc/interrupts',
  '/proc/kcore',
  '/proc/keys',
  '/proc/latency_stats',
  '/proc/timer_list',
  '/proc/timer_stats',
  '/proc/sched_debug',
  '/proc/scsi',
  '/sys/firmware',
  '/sys/devices/virtual/powercap',
];

/** These counters tell a container how busy others keep the CPUs. */
export const thermalThrottlePaths = (cpus = '/sys/devices/system/cpu'): string[] =>
  (existsSync(cpus) ? readdirSync(cpus) : [])
    .filter((name) => /^cpu\d+$/.test(name))
    .map((name) => `${cpus}/${name}/thermal_throttle`)
    .filter((path) => existsSync(path));

let allMaskedPaths: string[] | undefined;
const readonlyPaths = ['/proc/bus', '/proc/fs', '/proc/irq', '/proc/sys', '/proc/sysrq-trigger'];

/** A container's own settings over those of its pod. */
export function effectiveSecurityContext(pod: Pod, container: Container): SecurityContext {
  const { runAsUser, runAsGroup, runAsNonRoot, seLinuxOptions, seccompProfile, appArmorProfile } =
    pod.spec?.securityContext ?? {};
  const defined = Object.fromEntries(
    Object.entries(container.securityContext ?? {}).filter(([, value]) => value !== undefined),
  ) as SecurityContext;
  return {
    ...(runAsUser === undefined ? {} : { runAsUser }),
    ...(runAsGroup === undefined ? {} : { runAsGroup }),
    ...(runAsNonRoot === undefined ? {} : { runAsNonRoot }),
    ...(seLinuxOptions === undefined ? {} : { seLinuxOptions }),
    ...(seccompProfile === undefined ? {} : { seccompProfile }),
    ...(appArmorProfile === undefined ? {} : { appArmorProfile }),
    ...defined,
  };
}

function securityProfile(field: string, profile: SeccompProfile | undefined, directory: string): SecurityProfile {
  // Some runtimes take an empty name for no profile.
  if (profile?.type === 'Localhost' && !profile.localhostProfile)
    throw new Error(`localhostProfile must be set if ${field} type is Localhost`);
  const types: Record<string, ProfileType> = {
    Unconfined: ProfileType.Unconfined,
    RuntimeDefault: ProfileType.RuntimeDefault,
    Localhost: ProfileType.Localhost,
  };
  const profileType = profile === undefined ? ProfileType.Unconfined : own(types, profile.type ?? '');
  // A newer server may admit a type that this node does not know. The container must not run unconfined then.
  if (profileType === undefined)
    throw new Error(`unsupported ${field} type "${profile?.type ?? ''}" (supported: ${Object.keys(types).join(', ')})`);
  const localhostRef = profileType === ProfileType.Localhost ? `${directory}${profile?.localhostProfile ?? ''}` : '';
  return SecurityProfile.fromPartial({ profileType, localhostRef });
}

/** For CRI's deprecated field, the only one that cri-dockerd reads. */
function appArmorName({ type, localhostProfile }: AppArmorProfile): string {
  if (type === 'Localhost') return `localhost/${localhostProfile}`;
  return type === 'RuntimeDefault' ? 'runtime/default' : 'unconfined';
}

export function namespaceOptions(
  pod: Pod,
  usernsOptions: UserNamespace | undefined,
  targetId?: string,
): NamespaceOption {
  const { hostNetwork, hostIPC, hostPID, shareProcessNamespace } = pod.spec ?? {};
  const pid = hostPID === true ? NamespaceMode.NODE : shareProcessNamespace === true ? NamespaceMode.POD : undefined;
  return {
    network: hostNetwork === true ? NamespaceMode.NODE : NamespaceMode.POD,
    ipc: hostIPC === true ? NamespaceMode.NODE : NamespaceMode.POD,
    // A debugging container joins the processes of the one it looks at.
    pid: pid ?? (targetId === undefined ? NamespaceMode.CONTAINER : NamespaceMode.TARGET),
    targetId: targetId ?? '',
    usernsOptions,
  };
}

function supplementalGroups(pod: Pod): bigint[] {
  const { supplementalGroups: groups = [], fsGroup } = pod.spec?.securityContext ?? {};
  return [...(fsGroup === undefined ? [] : [fsGroup]), ...groups].map(BigInt);
}

const groupsPolicy = (pod: Pod): SupplementalGroupsPolicy =>
  pod.spec?.securityContext?.supplementalGroupsPolicy === 'Strict'
    ? SupplementalGroupsPolicy.Strict
    : SupplementalGroupsPolicy.Merge;

export function sandboxSecurityContext(pod: Pod, userNamespace?: UserNamespace): LinuxSandboxSecurityContext {
  const { runAsUser, runAsGroup, seLinuxOptions } = pod.spec?.securityContext ?? {};
  const all = [
    ...(pod.spec?.containers ?? []),
    ...(pod.spec?.initContainers ?? []),
    ...(pod.spec?.ephemeralContainers ?? []),
  ];
  return SandboxContext.fromPartial({
    namespaceOptions: namespaceOptions(pod, userNamespace),
    ...(seLinuxOptions && { selinuxOptions: seLinuxOptions }),
    privileged: all.some((one) => one.securityContext?.privileged === true),
    ...(runAsUser === undefined ? {} : { runAsUser: { value: BigInt(runAsUser) } }),
    // The runtime refuses a group without a user, which only concerns the pause process here.
    ...(runAsGroup === undefined || runAsUser === undefined ? {} : { runAsGroup: { value: BigInt(runAsGroup) } }),
    supplementalGroups: supplementalGroups(pod),
    supplementalGroupsPolicy: groupsPolicy(pod),
    seccomp: { profileType: ProfileType.RuntimeDefault, localhostRef: '' },
  });
}

const maxUserId = 2n ** 31n - 1n;

/** Throws, with the message of CreateContainerConfigError, when `runAsNonRoot` is set and the container would run as root. */
export function verifyRunAsNonRoot(pod: Pod, container: Container, image: Image): void {
  const { runAsNonRoot, runAsUser } = effectiveSecurityContext(pod, container);
  if (runAsNonRoot !== true) return;
  const where = `(pod: ${JSON.stringify(formatPod(pod))}, container: ${container.name})`;
  const refusal = (message: string, field: 'runAsUser' | 'runAsNonRoot', fact: string): Error =>
    diagnosed(new Error(`${message} ${where}`), {
      reason: 'RunsAsRoot',
      field: `${container.securityContext?.[field] === undefined ? 'spec.' : ''}securityContext.${field}`,
      finding: `runAsNonRoot is set, and ${fact}`,
      remedy: 'set securityContext.runAsUser to a number above 0, or use an image with such a user',
    });
  if (runAsUser === 0) throw refusal("container's runAsUser breaks non-root policy", 'runAsUser', 'runAsUser is 0');
  if (runAsUser !== undefined) return;
  if (image.username !== '')
    throw refusal(
      `container has runAsNonRoot and image has non-numeric user (${image.username}), cannot verify user is non-root`,
      'runAsNonRoot',
      `the image's user ${image.username} is not a number`,
    );
  if (image.uid === undefined || image.uid.value === 0n)
    throw refusal('container has runAsNonRoot and image will run as root', 'runAsNonRoot', 'the image runs as root');
  // Runtimes cut a user ID to 32 bits, so 2^32 is root too.
  const uid = image.uid.value;
  if (uid < 0n || uid > maxUserId)
    throw refusal(
      `container has runAsNonRoot and image has an invalid user id (${uid}). (Must be 1-${maxUserId})`,
      'runAsNonRoot',
      `the image's user ${uid} is not between 1 and ${maxUserId}`,
    );
}

export interface SecurityOptions {
  readonly pod: Pod;
  readonly container: Container;
  readonly image: Image;
  /** Where `Localhost` seccomp profiles are; ends in a slash. */
  readonly seccompDirectory: string;
  /** Container whose processes an ephemeral container shares. */
  readonly targetId?: string;
  readonly userNamespace?: UserNamespace | undefined;
}

export function containerSecurityContext(options: SecurityOptions): LinuxContainerSecurityContext {
  const { pod, container, image } = options;
  const context = effectiveSecurityContext(pod, container);
  const { capabilities, privileged = false } = context;
  const selinuxOptions = containerSeLinuxOptions(pod, context);
  const unmasked = context.procMount === 'Unmasked';
  // Without a user in the spec, that of the image. Root is named too: the runtime refuses a group without a user.
  const user =
    context.runAsUser !== undefined
      ? { runAsUser: { value: BigInt(context.runAsUser) } }
      : image.uid !== undefined || image.username === ''
        ? { runAsUser: { value: image.uid?.value ?? 0n } }
        : { runAsUsername: image.username };
  const profile = context.appArmorProfile;
  allMaskedPaths ??= [...maskedPaths, ...thermalThrottlePaths()];
  return LinuxContainerSecurityContext.fromPartial({
    ...user,
    ...(context.runAsGroup === undefined ? {} : { runAsGroup: { value: BigInt(context.runAsGroup) } }),
    privileged,
    capabilities: {
      addCapabilities: capabilities?.add ?? [],
      dropCapabilities: capabilities?.drop ?? [],
      addAmbientCapabilities: [],
    },
    ...(selinuxOptions && { selinuxOptions }),
    namespaceOptions: namespaceOptions(pod, options.userNamespace, options.targetId),
    readonlyRootfs: context.readOnlyRootFilesystem ?? false,
    supplementalGroups: supplementalGroups(pod),
    supplementalGroupsPolicy: groupsPolicy(pod),
    noNewPrivs: context.allowPrivilegeEscalation === false,
    maskedPaths: unmasked ? [] : allMaskedPaths,
    readonlyPaths: unmasked ? [] : readonlyPaths,
    seccomp: securityProfile('seccompProfile', context.seccompProfile, options.seccompDirectory),
    ...(profile === undefined
      ? {}
      : { apparmor: securityProfile('appArmorProfile', profile, ''), apparmorProfile: appArmorName(profile) }),
  });
}
