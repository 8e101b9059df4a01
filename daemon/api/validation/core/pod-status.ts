import { mayRestart, mayRestartAll } from '../../../apimachinery/container-restart.ts';
import { dns1123Label, dns1123Subdomain, qualifiedName } from '../../../apimachinery/name-syntax.ts';
import type {
  Container,
  ContainerStatus,
  LinuxContainerUser,
  Pod,
  PodSpec,
  PodStatus,
} from '../../../apimachinery/types/core-v1.ts';
import { own } from '../../../lib/own-keys.ts';
import { ipErrors, repeatsFamily } from '../addresses.ts';
import {
  type Errors,
  forbidden,
  immutableMessage,
  invalid,
  invalidAll,
  refuseRepeated,
  required,
  validateChoice,
} from '../field-error.ts';
import { validateId } from './ids.ts';
import { validateAnnotationUpdate } from './pod-annotations.ts';

const systemConditions = new Set(['PodScheduled', 'Ready', 'Initialized']);

/** `status`: containers that ended for good stay so, and what identifies the pod is well formed. */
export function validatePodStatusUpdate(pod: Pod, old: Pod, errors: Errors): void {
  const { status = {} } = pod;
  const before = old.status ?? {};
  validateAnnotationUpdate(pod, old, errors);
  for (const [index, { type, observedGeneration }] of (status.conditions ?? []).entries()) {
    validateGeneration(observedGeneration, `status.conditions[${index}]`, errors);
    if (!systemConditions.has(type)) invalidAll(errors, `status.conditions[${index}].Type`, type, qualifiedName(type));
  }
  const nominated = status.nominatedNodeName;
  if (nominated && nominated !== before.nominatedNodeName) {
    invalidAll(errors, 'status.nominatedNodeName', nominated, dns1123Subdomain(nominated));
    if (old.spec.nodeName)
      forbidden(errors, 'status.nominatedNodeName', 'may not be set on pods that are already bound to a node');
  }
  if (status.qosClass !== before.qosClass) invalid(errors, 'status.qosClass', status.qosClass, immutableMessage);
  for (const [list, containers] of [
    ['containerStatuses', pod.spec.containers],
    ['initContainerStatuses', pod.spec.initContainers],
    ['ephemeralContainerStatuses', []],
  ] as const) {
    const restarts = (name: string, exitCode: number): boolean => {
      const container = containers?.find((one) => one.name === name);
      return container !== undefined && (mayRestartAll(old.spec) || mayRestart(container, old.spec, exitCode));
    };
    requireEnded(status[list], before[list], `status.${list}`, restarts, errors);
    for (const [index, one] of (status[list] ?? []).entries()) {
      const at = `status.${list}[${index}]`;
      validateUser(one.user?.linux, pod.spec, `${at}.user.linux`, errors);
      const field = `${at}.allocatedResourcesStatus`;
      if (list !== 'ephemeralContainerStatuses')
        validateHealth(
          one,
          containers?.find(({ name }) => name === one.name),
          field,
          errors,
        );
      else if (one.allocatedResourcesStatus) forbidden(errors, field, 'must not be specified in container status');
    }
  }
  validateGeneration(status.observedGeneration, 'status', errors);
  validateClaimStatuses(pod, errors);
  validateExtendedClaim(pod, errors);
  validateAddresses(status, errors);
}

function requireEnded(
  now: readonly ContainerStatus[] | undefined,
  before: readonly ContainerStatus[] | undefined,
  field: string,
  restarts: (container: string, exitCode: number) => boolean,
  errors: Errors,
): void {
  for (const [index, { name, state }] of (before ?? []).entries()) {
    if (state?.terminated === undefined || restarts(name, state.terminated.exitCode)) continue;
    const revived = now?.some((status) => status.name === name && status.state?.terminated === undefined);
    if (revived) forbidden(errors, `${field}[${index}].state`, 'may not be transitioned to non-terminated state');
  }
}

function validateGeneration(observed: number | undefined, at: string, errors: Errors): void {
  if ((observed ?? 0) < 0) invalid(errors, `${at}.observedGeneration`, observed, 'must be a non-negative integer');
}

function validateAddresses({ podIPs = [], hostIPs = [], hostIP = '' }: PodStatus, errors: Errors): void {
  const first = hostIPs[0]?.ip ?? hostIP;
  if (first !== hostIP) invalid(errors, 'status.hostIPs[0].ip', first, 'must be equal to `hostIP`');
  for (const [name, list] of Object.entries({ podIPs, hostIPs })) {
    const ips = list.map(({ ip }) => ip);
    for (const [index, ip] of ips.entries()) invalidAll(errors, `status.${name}[${index}]`, ip, ipErrors(ip));
    if (repeatsFamily(ips))
      invalid(
        errors,
        `status.${name}`,
        ips.map((IP) => ({ IP })),
        'may specify no more than one IP for each IP family',
      );
  }
}

function validateUser(user: LinuxContainerUser | undefined, { os }: PodSpec, at: string, errors: Errors): void {
  if (user === undefined) return;
  if (os?.name === 'windows') forbidden(errors, at, 'cannot be set for a windows pod');
  // An image may run as any user that the kernel has, though a pod cannot ask for one so high.
  if (user.uid < 0 || user.uid > 0xffffffff)
    invalid(errors, `${at}.uid`, user.uid, 'must be between 0 and 4294967295, inclusive');
  validateId(user.gid, `${at}.gid`, errors);
  for (const [index, id] of (user.supplementalGroups ?? []).entries())
    validateId(id, `${at}.supplementalGroups[${index}]`, errors);
}

/** The health of the devices of a container: only of those it has asked for. */
function validateHealth(
  status: ContainerStatus,
  container: Container | undefined,
  field: string,
  errors: Errors,
): void {
  const { requests = {}, claims = [] } = container?.resources ?? {};
  for (const [index, { name, resources = [] }] of (status.allocatedResourcesStatus ?? []).entries()) {
    const at = `${field}[${index}]`;
    const isClaimed = claims.some((claim) => name === `claim:${claim.name}${claim.request ? `/${claim.request}` : ''}`);
    if (container !== undefined && !isClaimed && own(requests, name) === undefined) {
      const what = name.startsWith('claim:')
        ? "claims as 'claim:<claimName>/<requestName>' when container.resources.claims[*].request is set or 'claim:<claimName>' when it is empty"
        : 'requests';
      invalid(errors, `${at}.name`, name, `must match one of the container's resource ${what}`);
    }
    for (const [place, { health = '' }] of resources.entries())
      validateChoice(health, ['Healthy', 'Unhealthy', 'Unknown'], `${at}.resources[${place}].health`, errors);
    refuseRepeated(
      resources.map(({ resourceID }) => resourceID),
      `${at}.resources`,
      errors,
      '.resourceID',
    );
  }
}

function validateClaimStatuses({ spec, status }: Pod, errors: Errors): void {
  const statuses = status?.resourceClaimStatuses ?? [];
  for (const [index, { name, resourceClaimName }] of statuses.entries()) {
    const field = `status.resourceClaimStatuses[${index}]`;
    if (!spec.resourceClaims?.some((claim) => claim.name === name))
      invalid(errors, `${field}.name`, name, 'must match the name of an entry in `spec.resourceClaims`');
    if (resourceClaimName !== undefined)
      invalidAll(errors, `${field}.resourceClaimName`, resourceClaimName, dns1123Subdomain(resourceClaimName));
  }
  refuseRepeated(
    statuses.map(({ name }) => name),
    'status.resourceClaimStatuses',
    errors,
    '.name',
  );
}

/** The claim that a scheduler has made for the extended resources of a pod (KEP-5004). */
function validateExtendedClaim({ spec, status }: Pod, errors: Errors): void {
  if (status?.extendedResourceClaimStatus === undefined) return;
  const { requestMappings, resourceClaimName } = status.extendedResourceClaimStatus;
  const field = 'status.extendedResourceClaimStatus';
  if (requestMappings.length === 0)
    required(errors, `${field}.requestMappings`, 'at least one request mapping is required');
  for (const [index, { containerName, resourceName, requestName }] of requestMappings.entries()) {
    const at = `${field}.requestMappings[${index}]`;
    const container = [...(spec.initContainers ?? []), ...spec.containers].find(({ name }) => name === containerName);
    if (container === undefined)
      invalid(
        errors,
        `${at}.containerName`,
        containerName,
        'must match the name of an entry in spec.initContainers.name or spec.containers.name',
      );
    else if (container.resources?.requests?.[resourceName] === undefined) {
      invalid(
        errors,
        `${at}.resourceName`,
        resourceName,
        'must match the extended resource name of an entry in spec.initContainers.resources.requests or spec.containers.resources.requests',
      );
    }
    invalidAll(errors, `${field}.requestName`, requestName, dns1123Label(requestName));
  }
  if (resourceClaimName === '') required(errors, `${field}.resourceClaimName`);
  else invalidAll(errors, `${field}.resourceClaimName`, resourceClaimName, dns1123Subdomain(resourceClaimName));
}
