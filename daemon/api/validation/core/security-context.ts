import type {
  AppArmorProfile,
  PodSecurityContext,
  PodSpec,
  SeccompProfile,
  SecurityContext,
} from '../../../apimachinery/types/core-v1.ts';
import { duplicate, type Errors, forbidden, invalid, notSupported, required, tooLong } from '../field-error.ts';
import { validateId } from './ids.ts';
import { validateLocalPath } from './volumes.ts';
import { validateWindowsOptions } from './windows.ts';

/** Validates the security contexts of a pod and its containers: users, profiles and sysctls. */

/** Order as the refusal lists them. */
const profileTypes = ['Localhost', 'RuntimeDefault', 'Unconfined'];

function validateSeccomp(profile: SeccompProfile | undefined, field: string, errors: Errors): void {
  if (profile === undefined) return;
  const { type, localhostProfile } = profile;
  if (!type) required(errors, `${field}.type`, 'type is required when seccompProfile is set');
  else if (!profileTypes.includes(type)) notSupported(errors, `${field}.type`, type, profileTypes);
  if (profile.oci !== undefined && type !== 'OCI') {
    invalid(errors, `${field}.oci`, '', 'may only be specified when `type` is "OCI"');
  }
  const at = `${field}.localhostProfile`;
  if (type !== 'Localhost') {
    if (localhostProfile !== undefined) invalid(errors, at, profile, 'can only be set when seccomp type is Localhost');
  } else if (localhostProfile === undefined) required(errors, at, 'must be set when seccomp type is Localhost');
  else validateLocalPath(localhostProfile, at, errors);
}

/** The longest path there is, without its end. */
const mostProfileLength = 4095;

export function validateAppArmor(profile: AppArmorProfile | undefined, field: string, errors: Errors): void {
  if (profile === undefined) return;
  const { type, localhostProfile } = profile;
  const at = `${field}.localhostProfile`;
  if (type === 'Localhost') {
    if (!localhostProfile) required(errors, at, 'must be set when AppArmor type is Localhost');
    else if (localhostProfile.trim() !== localhostProfile) {
      invalid(errors, at, localhostProfile, 'must not be padded with whitespace');
    }
    if ((localhostProfile?.length ?? 0) > mostProfileLength) tooLong(errors, at, mostProfileLength);
  } else if (!type) required(errors, `${field}.type`, 'type is required when appArmorProfile is set');
  else if (!profileTypes.includes(type)) notSupported(errors, `${field}.type`, type, profileTypes);
  else if (localhostProfile !== undefined) {
    invalid(errors, at, localhostProfile, 'can only be set when AppArmor type is Localhost');
  }
}

const sysctlSegment = '[a-z0-9]([-_a-z0-9]*[a-z0-9])?';
const sysctlForm = `^(${sysctlSegment}[\\./])*${sysctlSegment}$`;
const sysctlName = new RegExp(sysctlForm);
const mostSysctlLength = 253;

/** Kernel parameters that every namespace of a kind has for itself, and the field that gives the host's away. */
const namespacedSysctls = [
  { field: 'hostNetwork', names: /^net\./ },
  { field: 'hostIPC', names: /^(kernel\.(sem|shm|msg)|fs\.mqueue\.)/ },
] as const;

function validateSysctls(spec: PodSpec, sysctls: PodSecurityContext['sysctls'], at: string, errors: Errors): void {
  const names = new Set<string>();
  for (const [index, { name }] of (sysctls ?? []).entries()) {
    const field = `${at}[${index}].name`;
    if (!name) required(errors, field);
    else if (name.length > mostSysctlLength || !sysctlName.test(name)) {
      invalid(errors, field, name, `must have at most ${mostSysctlLength} characters and match regex ${sysctlForm}`);
    } else if (names.has(name)) duplicate(errors, field, name);
    names.add(name);
    const dotted = name?.replaceAll('/', '.') ?? '';
    const shared = namespacedSysctls.find((row) => spec[row.field] === true && row.names.test(dotted));
    if (shared !== undefined) invalid(errors, field, name, `may not be specified when '${shared.field}' is true`);
  }
}

const podPolicies = {
  fsGroupChangePolicy: ['Always', 'OnRootMismatch'],
  supplementalGroupsPolicy: ['Merge', 'Strict'],
  seLinuxChangePolicy: ['MountOption', 'Recursive'],
} as const;

const linuxMessage = 'windows options cannot be set for a linux pod';

export function validatePodSecurityContext(spec: PodSpec, field: string, errors: Errors): void {
  const context = spec.securityContext;
  if (context === undefined) return;
  for (const name of ['fsGroup', 'runAsUser', 'runAsGroup'] as const) {
    validateId(context[name], `${field}.${name}`, errors);
  }
  for (const [index, group] of (context.supplementalGroups ?? []).entries()) {
    validateId(group, `${field}.supplementalGroups[${index}]`, errors);
  }
  validateSysctls(spec, context.sysctls, `${field}.sysctls`, errors);
  for (const [name, supported] of Object.entries(podPolicies)) {
    const policy = context[name as keyof typeof podPolicies];
    if (policy !== undefined && !(supported as readonly string[]).includes(policy)) {
      notSupported(errors, `${field}.${name}`, policy, supported);
    }
  }
  validateSeccomp(context.seccompProfile, `${field}.seccompProfile`, errors);
  validateWindowsOptions(context.windowsOptions, `${field}.windowsOptions`, errors);
  validateAppArmor(context.appArmorProfile, `${field}.appArmorProfile`, errors);
  if (spec.os?.name === 'linux' && context.windowsOptions !== undefined) {
    forbidden(errors, `${field}.windowsOptions`, linuxMessage);
  }
}

/** Validates one container's security context. `hostUsers`: the pod is in the host's user namespace. */
export function validateSecurityContext(
  context: SecurityContext | undefined,
  { hostUsers, os }: { readonly hostUsers: boolean; readonly os: string | undefined },
  field: string,
  errors: Errors,
): void {
  if (context === undefined) return;
  for (const name of ['runAsUser', 'runAsGroup'] as const) validateId(context[name], `${field}.${name}`, errors);
  if (context.procMount !== undefined && !['Default', 'Unmasked'].includes(context.procMount)) {
    notSupported(errors, `${field}.procMount`, context.procMount, ['Default', 'Unmasked']);
  } else if (context.procMount === 'Unmasked' && hostUsers) {
    invalid(errors, `${field}.procMount`, context.procMount, '`hostUsers` must be false to use `Unmasked`');
  }
  validateSeccomp(context.seccompProfile, `${field}.seccompProfile`, errors);
  if (context.allowPrivilegeEscalation === false) {
    const refuse = (what: string) =>
      invalid(errors, field, context, `cannot set \`allowPrivilegeEscalation\` to false and ${what}`);
    if (context.privileged === true) refuse('`privileged` to true');
    if (context.capabilities?.add?.includes('CAP_SYS_ADMIN')) refuse('`capabilities.Add` CAP_SYS_ADMIN');
  }
  validateWindowsOptions(context.windowsOptions, `${field}.windowsOptions`, errors);
  validateAppArmor(context.appArmorProfile, `${field}.appArmorProfile`, errors);
  if (os === 'linux' && context.windowsOptions !== undefined) {
    forbidden(errors, `${field}.windowsOptions`, linuxMessage);
  }
}
