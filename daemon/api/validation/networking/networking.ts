import {
  dns1123Subdomain,
  isCidr,
  pathSegment,
  portMessage,
  portName,
  validPort,
} from '../../../apimachinery/name-syntax.ts';
import type {
  IPAddress,
  NetworkPolicy,
  NetworkPolicyPeer,
  NetworkPolicyPort,
  ServiceCIDR,
} from '../../../apimachinery/types/networking-v1.ts';
import { IpRange, isIpv6 } from '../../../lib/ip.ts';
import { canonicalCidr, cidrErrors } from '../addresses.ts';
import { validateImmutable } from '../apps/workloads.ts';
import {
  type Errors,
  forbidden,
  immutableMessage,
  invalid,
  invalidAll,
  notSupported,
  required,
  validateChoice,
  validateOptional,
} from '../field-error.ts';
import { validateLabelSelector } from '../label-selector.ts';

function validatePeer(peer: NetworkPolicyPeer, field: string, known: ReadonlySet<string>, errors: Errors): void {
  const { podSelector, namespaceSelector, ipBlock } = peer;
  if (podSelector === undefined && namespaceSelector === undefined && ipBlock === undefined) {
    required(errors, field, 'must specify a peer');
  }
  validateLabelSelector(podSelector, `${field}.podSelector`, errors);
  validateLabelSelector(namespaceSelector, `${field}.namespaceSelector`, errors);
  if (ipBlock === undefined) return;
  if (podSelector !== undefined || namespaceSelector !== undefined) {
    forbidden(errors, field, 'may not specify both ipBlock and another peer');
  }
  if (!ipBlock.cidr) {
    required(errors, `${field}.ipBlock.cidr`);
    return;
  }
  const problemsOf = (range: string) => (known.has(range) ? [] : cidrErrors(range));
  invalidAll(errors, `${field}.ipBlock.cidr`, ipBlock.cidr, problemsOf(ipBlock.cidr));
  if (!isCidr(ipBlock.cidr)) return;
  const block = new IpRange(ipBlock.cidr);
  for (const [index, except] of (ipBlock.except ?? []).entries()) {
    const at = `${field}.ipBlock.except[${index}]`;
    invalidAll(errors, at, except, problemsOf(except));
    if (!isCidr(except)) continue;
    const hole = new IpRange(except);
    if (!block.contains({ family: hole.family, value: hole.first }) || hole.size >= block.size) {
      invalid(errors, at, except, 'must be a strict subset of `cidr`');
    }
  }
}

function validatePolicyPort({ port, endPort, protocol }: NetworkPolicyPort, field: string, errors: Errors): void {
  validateChoice(protocol, ['TCP', 'UDP', 'SCTP'], `${field}.protocol`, errors);
  if (typeof port === 'string') {
    if (endPort !== undefined)
      invalid(errors, `${field}.endPort`, endPort, 'may not be specified when `port` is non-numeric');
    invalidAll(errors, `${field}.port`, port, portName(port));
  } else if (port !== undefined) {
    if (!validPort(port)) invalid(errors, `${field}.port`, port, portMessage);
    if (endPort !== undefined && endPort < port) {
      invalid(errors, `${field}.endPort`, endPort, 'must be greater than or equal to `port`');
    }
    if (endPort !== undefined && !validPort(endPort)) invalid(errors, `${field}.endPort`, endPort, portMessage);
  } else if (endPort !== undefined)
    invalid(errors, `${field}.endPort`, endPort, 'may not be specified when `port` is not specified');
}

/** Ranges that a policy has already may stay as they are. */
export function validateNetworkPolicyUpdate(policy: NetworkPolicy, old: NetworkPolicy, errors: Errors): void {
  const { ingress = [], egress = [] } = old.spec ?? {};
  const peers = [...ingress.flatMap(({ from = [] }) => from), ...egress.flatMap(({ to = [] }) => to)];
  const ranges = peers.flatMap(({ ipBlock }) =>
    ipBlock === undefined ? [] : [ipBlock.cidr, ...(ipBlock.except ?? [])],
  );
  validateNetworkPolicy(policy, errors, new Set(ranges));
}

const none: ReadonlySet<string> = new Set();

export function validateNetworkPolicy({ spec }: NetworkPolicy, errors: Errors, known = none): void {
  const { podSelector, ingress = [], egress = [], policyTypes = [] } = spec ?? {};
  validateLabelSelector(podSelector, 'spec.podSelector', errors);
  for (const [index, rule] of ingress.entries()) {
    for (const [place, port] of (rule.ports ?? []).entries())
      validatePolicyPort(port, `spec.ingress[${index}].ports[${place}]`, errors);
    for (const [place, peer] of (rule.from ?? []).entries())
      validatePeer(peer, `spec.ingress[${index}].from[${place}]`, known, errors);
  }
  for (const [index, rule] of egress.entries()) {
    for (const [place, port] of (rule.ports ?? []).entries())
      validatePolicyPort(port, `spec.egress[${index}].ports[${place}]`, errors);
    for (const [place, peer] of (rule.to ?? []).entries())
      validatePeer(peer, `spec.egress[${index}].to[${place}]`, known, errors);
  }
  if (policyTypes.length > 2)
    invalid(errors, 'spec.policyTypes', policyTypes, 'may not specify more than two policyTypes');
  for (const [index, type] of policyTypes.entries()) {
    if (!['Ingress', 'Egress'].includes(type))
      notSupported(errors, `spec.policyTypes[${index}]`, type, ['Ingress', 'Egress']);
  }
}

export function validateIpAddress({ spec }: IPAddress, errors: Errors): void {
  const parent = spec?.parentRef;
  if (parent === undefined) required(errors, 'spec.parentRef');
  else {
    if (!parent.resource) required(errors, 'spec.parentRef.resource');
    if (!parent.name) required(errors, 'spec.parentRef.name');
    validateOptional(parent.group || undefined, dns1123Subdomain, 'spec.parentRef.group', errors);
    for (const name of ['resource', 'name', 'namespace'] as const)
      validateOptional(parent[name], pathSegment, `spec.parentRef.${name}`, errors);
  }
}

export function validateIpAddressUpdate(address: IPAddress, old: IPAddress, errors: Errors): void {
  validateIpAddress(address, errors);
  validateImmutable(address.spec?.parentRef, old.spec?.parentRef, 'spec.parentRef', errors);
}

export function validateServiceCidr({ spec }: ServiceCIDR, errors: Errors): void {
  const cidrs = spec?.cidrs ?? [];
  if (cidrs.length === 0) {
    required(errors, 'spec.cidrs', 'at least one CIDR required');
    return;
  }
  if (cidrs.length > 2) {
    // The value shown is the whole spec, as upstream names its field.
    invalid(errors, 'spec.cidrs', { CIDRs: cidrs }, 'may only hold up to 2 values');
    return;
  }
  for (const [index, cidr] of cidrs.entries()) {
    const problems = cidrErrors(cidr);
    const canonical = problems.length === 0 ? canonicalCidr(cidr) : cidr;
    invalidAll(errors, `spec.cidrs[${index}]`, cidr, problems);
    if (canonical !== cidr) invalid(errors, `spec.cidrs[${index}]`, cidr, `must be in canonical form ("${canonical}")`);
  }
  const [first, second] = cidrs.filter(isCidr).map((cidr) => isIpv6(cidr));
  if (second !== undefined && first === second) {
    const example = '192.168.0.0/24 and 2001:db8::/64';
    invalid(errors, 'spec.cidrs', cidrs, `may specify no more than one IP for each IP family, i.e ${example}`);
  }
}

/** The ranges stay as they are, but for a second IP family that may join the first. */
export function validateServiceCidrUpdate(cidr: ServiceCIDR, old: ServiceCIDR, errors: Errors): void {
  const [before, now] = [old.spec?.cidrs ?? [], cidr.spec?.cidrs ?? []];
  const isWidened = before.length === 1 && now.length === 2;
  if (before.length !== now.length && !isWidened) {
    invalid(errors, 'spec.cidrs', now, immutableMessage);
    return;
  }
  for (const [index, range] of before.entries()) {
    if (now[index] !== range) invalid(errors, `spec.cidrs[${index}]`, now[index], immutableMessage);
  }
  if (isWidened) validateServiceCidr(cidr, errors);
}
