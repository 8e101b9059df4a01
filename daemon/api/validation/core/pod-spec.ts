import {
  dns1123Label,
  dns1123Subdomain,
  qualifiedName,
  subdomainWithUnderscore,
} from '../../../apimachinery/name-syntax.ts';
import type { PodSpec, PodTemplateSpec } from '../../../apimachinery/types/core-v1.ts';
import { ipErrors } from '../addresses.ts';
import {
  duplicate,
  type Errors,
  forbidden,
  invalid,
  invalidAll,
  notFound,
  notSupported,
  requireChoice,
  required,
  tooLong,
} from '../field-error.ts';
import { validateAnnotations, validateLabels } from '../object-meta.ts';
import { shownClaim } from '../server-form.ts';
import {
  type PodFrame,
  validateContainers,
  validateEphemeralContainers,
  validateInitContainers,
} from './containers.ts';
import { containersOf, validatePodAnnotations, validateProfiles } from './pod-annotations.ts';
import { validatePodResources } from './pod-resources.ts';
import { validateResourceRequirements } from './resources.ts';
import { deadlineMessage, validateAffinity, validateTolerations, validateTopologySpread } from './scheduling.ts';
import { validatePodSecurityContext } from './security-context.ts';
import { validateVolumes } from './volumes.ts';
import { validateHostProcess, validateWindowsPod } from './windows.ts';

const restartPolicies = ['Always', 'OnFailure', 'Never'];
const dnsPolicies = ['ClusterFirstWithHostNet', 'ClusterFirst', 'Default', 'None'];
const noClaims: ReadonlySet<string> = new Set();

function validateDns(spec: PodSpec, field: string, errors: Errors): void {
  const { dnsConfig, dnsPolicy } = spec;
  const at = `${field}.dnsConfig`;
  if (dnsPolicy === 'None') {
    if (dnsConfig === undefined) {
      required(errors, at, 'must provide `dnsConfig` when `dnsPolicy` is None');
      return;
    }
    if ((dnsConfig.nameservers?.length ?? 0) === 0) {
      required(errors, `${at}.nameservers`, 'must provide at least one DNS nameserver when `dnsPolicy` is None');
      return;
    }
  }
  if (dnsConfig === undefined) return;
  const { nameservers = [], searches = [], options = [] } = dnsConfig;
  if (nameservers.length > 3)
    invalid(errors, `${at}.nameservers`, nameservers, 'must not have more than 3 nameservers');
  for (const [index, server] of nameservers.entries()) {
    invalidAll(errors, `${at}.nameservers[${index}]`, server, ipErrors(server));
  }
  if (searches.length > 32) invalid(errors, `${at}.searches`, searches, 'must not have more than 32 search paths');
  if (searches.join(' ').length > 2048) {
    const message = 'must not have more than 2048 characters (including spaces) in the search list';
    invalid(errors, `${at}.searches`, searches, message);
  }
  for (const [index, search] of searches.entries()) {
    const name = search.replace(/\.$/, '');
    if (search !== '.') invalidAll(errors, `${at}.searches[${index}]`, name, subdomainWithUnderscore(name));
  }
  for (const [index, option] of options.entries()) {
    if (!option.name) required(errors, `${at}.options[${index}]`, 'must not be empty');
  }
}

function validateHostNetwork(spec: PodSpec, field: string, isPod: boolean, errors: Errors): void {
  if (spec.hostNetwork !== true) return;
  for (const [index, container] of spec.containers.entries()) {
    for (const [place, { hostPort = 0, containerPort }] of (container.ports ?? []).entries()) {
      if ((isPod || hostPort !== 0) && hostPort !== containerPort) {
        const at = `${field}.containers[${index}].ports[${place}].hostPort`;
        invalid(errors, at, hostPort, 'must match `containerPort` when `hostNetwork` is true');
      }
    }
  }
}

type ResourceClaims = NonNullable<PodSpec['resourceClaims']>;

function validateClaims(claims: ResourceClaims, field: string, errors: Errors): void {
  const names = new Set<string>();
  for (const [index, claim] of claims.entries()) {
    const at = `${field}[${index}]`;
    if (!claim.name) required(errors, `${at}.name`);
    else if (names.has(claim.name)) duplicate(errors, `${at}.name`, claim.name);
    else invalidAll(errors, `${at}.name`, claim.name, dns1123Label(claim.name));
    names.add(claim.name);
    const { resourceClaimName, resourceClaimTemplateName } = claim;
    if (resourceClaimName !== undefined && resourceClaimTemplateName !== undefined) {
      invalid(
        errors,
        at,
        shownClaim(claim),
        'at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified',
      );
    }
    if (resourceClaimName === undefined && resourceClaimTemplateName === undefined) {
      invalid(errors, at, shownClaim(claim), 'must specify one of: `resourceClaimName`, `resourceClaimTemplateName`');
    }
    for (const name of ['resourceClaimName', 'resourceClaimTemplateName'] as const) {
      if (claim[name] !== undefined) invalidAll(errors, `${at}.${name}`, claim[name], dns1123Subdomain(claim[name]));
    }
  }
}

/** A pod in a user namespace of its own shares none of the host's. */
function validateHostUsers(spec: PodSpec, field: string, errors: Errors): void {
  if (spec.hostUsers !== false) return;
  const message = 'when `hostUsers` is false';
  if (spec.hostNetwork === true) forbidden(errors, `${field}.hostNetwork`, message);
  if (spec.hostPID === true) forbidden(errors, `${field}.HostPID`, message);
  if (spec.hostIPC === true) forbidden(errors, `${field}.HostIPC`, message);
}

/** `isPod`: false for the spec of a template. */
export function validatePodSpec(spec: PodSpec, field: string, isPod: boolean, errors: Errors): void {
  const volumes = validateVolumes(spec.volumes, `${field}.volumes`, isPod, errors);
  const claimNames =
    spec.resourceClaims === undefined ? noClaims : new Set(spec.resourceClaims.map(({ name }) => name));
  const frame: PodFrame = {
    volumes,
    claimNames,
    gracePeriod: spec.terminationGracePeriodSeconds,
    neverRestarts: spec.restartPolicy === 'Never',
    hostUsers: spec.hostUsers !== false,
    os: spec.os?.name,
  };
  if (spec.resourceClaims !== undefined) validateClaims(spec.resourceClaims, `${field}.resourceClaims`, errors);
  const names = validateContainers(spec.containers, `${field}.containers`, frame, errors);
  if (spec.initContainers !== undefined) {
    validateInitContainers(spec.initContainers, names, `${field}.initContainers`, frame, errors);
  }
  if (spec.ephemeralContainers !== undefined) {
    const others = new Set([...names, ...(spec.initContainers ?? []).map(({ name }) => name)]);
    validateEphemeralContainers(spec.ephemeralContainers, others, `${field}.ephemeralContainers`, frame, errors);
  }
  validatePodResources(spec, claimNames, `${field}.resources`, errors);
  validateHostNetwork(spec, field, isPod, errors);
  requireChoice(spec.restartPolicy, restartPolicies, `${field}.restartPolicy`, errors);
  requireChoice(spec.dnsPolicy, dnsPolicies, `${field}.dnsPolicy`, errors);
  validateLabels(spec.nodeSelector, `${field}.nodeSelector`, errors);
  validatePodSecurityContext(spec, `${field}.securityContext`, errors);
  if (spec.shareProcessNamespace === true && spec.hostPID === true) {
    invalid(errors, `${field}.shareProcessNamespace`, true, 'ShareProcessNamespace and HostPID cannot both be enabled');
  }
  validateAffinity(spec.affinity, `${field}.affinity`, errors);
  validateDns(spec, field, errors);
  for (const [index, gate] of (spec.readinessGates ?? []).entries()) {
    invalidAll(
      errors,
      `${field}.readinessGates[${index}].conditionType`,
      gate.conditionType,
      qualifiedName(gate.conditionType),
    );
  }
  const gates = new Set<string>();
  for (const [index, { name }] of (spec.schedulingGates ?? []).entries()) {
    invalidAll(errors, `${field}.schedulingGates[${index}]`, name, qualifiedName(name));
    if (gates.has(name)) duplicate(errors, `${field}.schedulingGates[${index}]`, name);
    gates.add(name);
  }
  validateTopologySpread(spec.topologySpreadConstraints, `${field}.topologySpreadConstraints`, errors);
  validateHostProcess(spec, field, errors);
  validateHostUsers(spec, field, errors);
  if (spec.podNetwork !== undefined) {
    forbidden(errors, `${field}.podNetwork`, 'the NetworkIsolatedPods feature gate is disabled');
  }
  validateHostnameOverride(spec, `${field}.hostnameOverride`, errors);
  for (const [name, check] of optionalNames) {
    const value = spec[name];
    if (value || (value === '' && name === 'runtimeClassName'))
      invalidAll(errors, `${field}.${name}`, value, check(value));
  }
  const deadline = spec.activeDeadlineSeconds;
  if (deadline !== undefined && (deadline < 1 || deadline > 0x7fffffff)) {
    invalid(errors, `${field}.activeDeadlineSeconds`, deadline, deadlineMessage);
  }
  validateTolerations(spec.tolerations, `${field}.tolerations`, errors);
  for (const [index, { ip, hostnames = [] }] of (spec.hostAliases ?? []).entries()) {
    invalidAll(errors, `${field}.hostAliases[${index}].ip`, ip, ipErrors(ip));
    for (const [place, name] of hostnames.entries()) {
      invalidAll(errors, `${field}.hostAliases[${index}].hostnames[${place}]`, name, dns1123Subdomain(name));
    }
  }
  if (spec.preemptionPolicy !== undefined) {
    requireChoice(spec.preemptionPolicy, ['PreemptLowerPriority', 'Never'], `${field}.preemptionPolicy`, errors);
  }
  if (spec.overhead !== undefined) {
    validateResourceRequirements({ limits: spec.overhead }, `${field}.overhead`, errors);
  }
  if (spec.os !== undefined) {
    if (!spec.os.name) required(errors, `${field}.os.name`);
    else if (!['linux', 'windows'].includes(spec.os.name)) {
      notSupported(errors, `${field}.os`, spec.os.name, ['linux', 'windows']);
    } else if (spec.os.name === 'windows') validateWindowsPod(spec, field, errors);
  }
  validateVariableFiles(spec, field, errors);
}

/** The longest name that Linux gives a host. */
const mostHostname = 64;

function validateHostnameOverride(spec: PodSpec, field: string, errors: Errors): void {
  const { hostnameOverride: name, setHostnameAsFQDN, hostNetwork } = spec;
  if (name === undefined) return;
  if (setHostnameAsFQDN === true) forbidden(errors, field, 'may not be specified when setHostnameAsFQDN is true');
  if (hostNetwork === true) forbidden(errors, field, 'may not be specified when hostNetwork is true');
  if (name.length > mostHostname) tooLong(errors, field, mostHostname);
  invalidAll(errors, field, name, dns1123Subdomain(name));
}

/** Files with variables are written by the pod itself, into a volume that comes and goes with it. */
function validateVariableFiles(spec: PodSpec, at: string, errors: Errors): void {
  for (const [{ env = [] }, container] of containersOf(spec, at)) {
    for (const [index, { valueFrom }] of env.entries()) {
      const name = valueFrom?.fileKeyRef?.volumeName;
      if (valueFrom?.fileKeyRef === undefined) continue;
      const field = `${container}.env[${index}].valueFrom.fileKeyRef.volumeName`;
      const volume = spec.volumes?.find((one) => one.name === name);
      if (volume === undefined) notFound(errors, field, name ?? '');
      else if (volume.emptyDir === undefined) {
        invalid(errors, field, name, 'referenced volume must be of type emptyDir');
      }
    }
  }
}

const optionalNames = [
  ['serviceAccountName', dns1123Subdomain],
  ['nodeName', dns1123Subdomain],
  ['hostname', dns1123Label],
  ['subdomain', dns1123Label],
  ['priorityClassName', dns1123Subdomain],
  ['runtimeClassName', dns1123Subdomain],
] as const;

export function validatePodTemplate(template: PodTemplateSpec, field: string, errors: Errors): void {
  validateLabels(template.metadata?.labels, `${field}.labels`, errors);
  validateAnnotations(template.metadata?.annotations, `${field}.annotations`, errors);
  validatePodAnnotations(template.metadata?.annotations, template.spec, `${field}.annotations`, errors);
  validatePodSpec(template.spec, `${field}.spec`, false, errors);
  validateProfiles(template.metadata, template.spec, `${field}.spec`, errors);
  if ((template.spec.ephemeralContainers?.length ?? 0) > 0) {
    forbidden(errors, `${field}.spec.ephemeralContainers`, 'ephemeral containers not allowed in pod template');
  }
}
