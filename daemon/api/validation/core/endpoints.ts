import { labelValueErrors } from '../../../apimachinery/label-syntax.ts';
import {
  dns1123Label,
  dns1123Subdomain,
  ipMessage,
  portMessage,
  qualifiedName,
  validPort,
} from '../../../apimachinery/name-syntax.ts';
import type { Endpoints } from '../../../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../../../apimachinery/types/discovery-v1.ts';
import { IpRange, isIpv6, parseIp } from '../../../lib/ip.ts';
import { ipErrors } from '../addresses.ts';
import {
  duplicate,
  type Errors,
  immutableMessage,
  invalid,
  invalidAll,
  notSupported,
  refuseRepeated,
  requireChoice,
  required,
  tooMany,
  validateChoice,
  validateOptional,
} from '../field-error.ts';
import type { NameCheck } from '../object-meta.ts';

const protocols = ['SCTP', 'TCP', 'UDP'];

export function validateEndpoints({ subsets = [] }: Endpoints, errors: Errors): void {
  for (const [index, { addresses = [], notReadyAddresses = [], ports = [] }] of subsets.entries()) {
    const at = `subsets[${index}]`;
    if (addresses.length === 0 && notReadyAddresses.length === 0) {
      required(errors, at, 'must specify `addresses` or `notReadyAddresses`');
    }
    for (const [list, name] of [
      [addresses, 'addresses'],
      [notReadyAddresses, 'notReadyAddresses'],
    ] as const) {
      for (const [place, { ip, hostname, nodeName }] of list.entries()) {
        const field = `${at}.${name}[${place}]`;
        const problems = ipErrors(ip);
        invalidAll(errors, `${field}.ip`, ip, problems);
        if (problems[0] === ipMessage) invalid(errors, `${field}.ip`, ip, 'must be a valid IP address');
        else validateEndpointIp(ip, `${field}.ip`, errors);
        validateOptional(nodeName, dns1123Subdomain, `${field}.nodeName`, errors);
        if (hostname) invalidAll(errors, `${field}.hostname`, hostname, dns1123Label(hostname));
      }
    }
    for (const [place, port] of ports.entries()) {
      const field = `${at}.ports[${place}]`;
      if (!port.name) {
        if (ports.length > 1) required(errors, `${field}.name`);
      } else invalidAll(errors, `${field}.name`, port.name, dns1123Label(port.name));
      if (!validPort(port.port)) invalid(errors, `${field}.port`, port.port, portMessage);
      if (!protocols.includes(port.protocol ?? '')) notSupported(errors, `${field}.protocol`, port.protocol, protocols);
      validateOptional(port.appProtocol, qualifiedName, `${field}.appProtocol`, errors);
    }
  }
}

/** Ranges that lead to the node itself or to its link, by the words of their refusal. */
const specialRanges = Object.entries({
  'in the loopback range (127.0.0.0/8, ::1/128)': ['127.0.0.0/8', '::1/128'],
  'in the link-local range (169.254.0.0/16, fe80::/10)': ['169.254.0.0/16', 'fe80::/10'],
  // The third digit of an IPv6 multicast address holds flags, and the fourth its scope.
  'in the link-local multicast range (224.0.0.0/24, ff02::/10)': [
    '224.0.0.0/24',
    ...[...'0123456789abcdef'].map((flags) => `ff${flags}2::/16`),
  ],
}).flatMap(([words, cidrs]) => cidrs.map((cidr) => ({ words, range: new IpRange(cidr) })));

/** Traffic of services must not be led to the node itself. Addresses are compared by value, because IPv6 has many spellings of each. */
export function validateEndpointIp(text: string, field: string, errors: Errors): void {
  const ip = parseIp(text);
  if (ip === undefined) return;
  const words =
    ip.value === 0n ? `unspecified (${text})` : specialRanges.find(({ range }) => range.contains(ip))?.words;
  if (words !== undefined) invalid(errors, field, text, `may not be ${words}`);
}

const addressTypes = ['FQDN', 'IPv4', 'IPv6'];
const mostEndpoints = 1000;
const mostAddresses = 100;
const mostPorts = 20_000;

const mostHints = 8;

function validateHints(
  hints: readonly { name: string }[] | undefined,
  check: NameCheck,
  field: string,
  errors: Errors,
): void {
  if (hints === undefined) return;
  const names = hints.map(({ name }) => name);
  if (names.length > mostHints) tooMany(errors, field, names.length, mostHints);
  for (const [index, name] of names.entries()) invalidAll(errors, `${field}[${index}].name`, name, check(name));
  refuseRepeated(names, field, errors, '.name');
}

export function validateEndpointSlice(slice: EndpointSlice, errors: Errors): void {
  const { addressType } = slice;
  const [endpoints, ports] = [slice.endpoints ?? [], slice.ports ?? []];
  requireChoice(addressType, addressTypes, 'addressType', errors);
  if (endpoints.length > mostEndpoints) tooMany(errors, 'endpoints', endpoints.length, mostEndpoints);
  for (const [index, endpoint] of endpoints.entries()) {
    const at = `endpoints[${index}]`;
    const addresses = endpoint.addresses ?? [];
    if (addresses.length === 0) required(errors, `${at}.addresses`);
    else if (addresses.length > mostAddresses) tooMany(errors, `${at}.addresses`, addresses.length, mostAddresses);
    for (const [place, address] of addressTypes.includes(addressType) ? addresses.entries() : []) {
      const field = `${at}.addresses[${place}]`;
      if (addressType === 'FQDN') invalidAll(errors, field, address, dns1123Subdomain(address));
      else if (ipErrors(address).length > 0) invalidAll(errors, field, address, ipErrors(address));
      else if (isIpv6(address) !== (addressType === 'IPv6')) {
        invalid(errors, `${at}.addresses`, address, `must be an ${addressType} address`);
      } else validateEndpointIp(address, field, errors);
    }
    validateOptional(endpoint.nodeName, dns1123Subdomain, `${at}.nodeName`, errors);
    validateOptional(endpoint.hostname, dns1123Label, `${at}.hostname`, errors);
    validateHints(endpoint.hints?.forZones, labelValueErrors, `${at}.hints.forZones`, errors);
    validateHints(endpoint.hints?.forNodes, dns1123Subdomain, `${at}.hints.forNodes`, errors);
  }
  if (ports.length > mostPorts) tooMany(errors, 'ports', ports.length, mostPorts);
  const names = new Set<string>();
  for (const [index, port] of ports.entries()) {
    const at = `ports[${index}]`;
    const name = port.name ?? '';
    if (name !== '') invalidAll(errors, `${at}.name`, name, dns1123Label(name));
    if (names.has(name)) duplicate(errors, `${at}.name`, name);
    names.add(name);
    validateChoice(port.protocol, protocols, `${at}.protocol`, errors);
    validateOptional(port.appProtocol, qualifiedName, `${at}.appProtocol`, errors);
  }
}

export function validateEndpointSliceUpdate(slice: EndpointSlice, old: EndpointSlice, errors: Errors): void {
  validateEndpointSlice(slice, errors);
  if (slice.addressType !== old.addressType) invalid(errors, 'addressType', slice.addressType, immutableMessage);
}
