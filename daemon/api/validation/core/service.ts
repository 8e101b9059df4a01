import { equalJson } from '../../../apimachinery/json-value.ts';
import {
  dns1123Label,
  dns1123Subdomain,
  isIp,
  portMessage,
  qualifiedName,
  validPort,
} from '../../../apimachinery/name-syntax.ts';
import type { Service, ServicePort } from '../../../apimachinery/types/core-v1.ts';
import { isIpv6 } from '../../../lib/ip.ts';
import { isExternallyReachable } from '../../resources/defaults/service.ts';
import { cidrErrors, ipErrors } from '../addresses.ts';
import {
  duplicate,
  type Errors,
  forbidden,
  immutableMessage,
  invalid,
  invalidAll,
  notSupported,
  repeatedAt,
  requireChoice,
  required,
  validateChoice,
} from '../field-error.ts';
import { validateLabels } from '../object-meta.ts';
import { validateEndpointIp } from './endpoints.ts';
import { validatePortNumberOrName } from './probes.ts';

const types = ['ClusterIP', 'ExternalName', 'LoadBalancer', 'NodePort'];
const protocols = ['SCTP', 'TCP', 'UDP'];
const distributions = ['PreferClose', 'PreferSameZone', 'PreferSameNode'];
const trafficPolicies = ['Cluster', 'Local'];
/** A day: the longest a client may stick to an endpoint. */
const mostAffinitySeconds = 86_400;

function validatePort(port: ServicePort, needsName: boolean, names: Set<string>, at: string, errors: Errors): void {
  if (!port.name) {
    if (needsName) required(errors, `${at}.name`);
  } else {
    invalidAll(errors, `${at}.name`, port.name, dns1123Label(port.name));
    if (names.has(port.name)) duplicate(errors, `${at}.name`, port.name);
    names.add(port.name);
  }
  if (!validPort(port.port)) invalid(errors, `${at}.port`, port.port ?? 0, portMessage);
  requireChoice(port.protocol, protocols, `${at}.protocol`, errors);
  validatePortNumberOrName(port.targetPort ?? 0, `${at}.targetPort`, errors);
  if (port.appProtocol !== undefined) {
    invalidAll(errors, `${at}.appProtocol`, port.appProtocol, qualifiedName(port.appProtocol));
  }
}

/** A port as upstream shows it: by its internal field names. */
const portShown = ({ protocol, port }: ServicePort) => ({
  Name: '',
  Protocol: protocol,
  AppProtocol: null,
  Port: port,
  TargetPort: 0,
  NodePort: 0,
});

function validatePorts({ spec }: Service, headless: boolean, errors: Errors): void {
  const ports = spec.ports ?? [];
  if (ports.length === 0 && !headless && spec.type !== 'ExternalName') required(errors, 'spec.ports');
  const names = new Set<string>();
  const keys = new Set<string>();
  const nodePorts = new Set<string>();
  for (const [index, port] of ports.entries()) {
    const at = `spec.ports[${index}]`;
    validatePort(port, ports.length > 1, names, at, errors);
    const key = `${port.protocol}/${port.port}`;
    if (keys.has(key)) duplicate(errors, at, portShown(port));
    keys.add(key);
    if (!port.nodePort) continue;
    if (spec.type === 'ClusterIP') forbidden(errors, `${at}.nodePort`, "may not be used when `type` is 'ClusterIP'");
    const nodeKey = `${port.protocol}/${port.nodePort}`;
    if (nodePorts.has(nodeKey)) duplicate(errors, `${at}.nodePort`, port.nodePort);
    nodePorts.add(nodeKey);
  }
}

const ipFamilies = ['IPv4', 'IPv6'];
const ipFamilyPolicies = ['PreferDualStack', 'RequireDualStack', 'SingleStack'];
const bothFamilies = 2;

/** Cluster IPs and IP families: each by itself, and that they fit together. */
export function validateServiceFamilies({ spec }: Service, errors: Errors, old?: Service): void {
  if (spec.type === 'ExternalName') return;
  const { clusterIPs = [], clusterIP, ipFamilies: families = [], ipFamilyPolicy: policy } = spec;
  const field = 'spec.clusterIPs';
  if (clusterIP) {
    if (clusterIPs.length === 0) required(errors, field);
    else if (clusterIPs[0] !== clusterIP) invalid(errors, field, clusterIPs, 'first value must match `clusterIP`');
  } else if (clusterIPs.length > 0) {
    invalid(errors, field, clusterIPs, 'must be empty when `clusterIP` is not specified');
  }
  const repeated = repeatedAt(families);
  for (const [index, family] of families.entries()) {
    if (!ipFamilies.includes(family)) notSupported(errors, `spec.ipFamilies[${index}]`, family, ipFamilies);
    if (repeated.has(index)) duplicate(errors, `spec.ipFamilies[${index}]`, family);
  }
  validateChoice(policy, ipFamilyPolicies, 'spec.ipFamilyPolicy', errors);
  if (clusterIPs[0] === 'None') {
    if (clusterIPs.length > 1) invalid(errors, field, clusterIPs, "'None' must be the first and only value");
    return;
  }
  const before = errors.length;
  for (const [index, ip] of clusterIPs.entries()) {
    if (old?.spec.clusterIPs?.includes(ip) !== true) invalidAll(errors, `${field}[${index}]`, ip, ipErrors(ip));
  }
  const isMalformed = errors.length > before;
  if (clusterIPs.length > bothFamilies) invalid(errors, field, clusterIPs, 'may only hold up to 2 values');
  if (isMalformed) return;
  const found = clusterIPs.map((ip) => (isIpv6(ip) ? 'IPv6' : 'IPv4'));
  if (found.length > 1 && new Set(found).size < bothFamilies) {
    invalid(errors, field, clusterIPs, 'may specify no more than one IP for each IP family');
  }
  for (const [index, family] of families.entries()) {
    if (found[index] === undefined || found[index] === family || !ipFamilies.includes(family)) continue;
    const detail = `expected an ${family} value as indicated by \`ipFamilies[${index}]\``;
    invalid(errors, `${field}[${index}]`, clusterIPs[index], detail);
  }
}

/** Nothing of a cluster belongs to a name outside of it. */
function validateExternalName({ spec }: Service, errors: Errors): void {
  const message = 'may not be set for ExternalName services';
  if ((spec.clusterIPs?.length ?? 0) > 0) forbidden(errors, 'spec.clusterIPs', message);
  if ((spec.ipFamilies?.length ?? 0) > 0) forbidden(errors, 'spec.ipFamilies', message);
  if (spec.ipFamilyPolicy !== undefined) forbidden(errors, 'spec.ipFamilyPolicy', message);
  const name = (spec.externalName ?? '').replace(/\.$/, '');
  if (name === '') required(errors, 'spec.externalName');
  else invalidAll(errors, 'spec.externalName', name, dns1123Subdomain(name));
}

function validateTraffic(service: Service, errors: Errors): void {
  const { spec } = service;
  if (isExternallyReachable(service)) {
    requireChoice(spec.externalTrafficPolicy, trafficPolicies, 'spec.externalTrafficPolicy', errors);
  } else if (spec.externalTrafficPolicy) {
    invalid(
      errors,
      'spec.externalTrafficPolicy',
      spec.externalTrafficPolicy,
      'may only be set for externally-accessible services',
    );
  }
  if (spec.healthCheckNodePort && !(spec.type === 'LoadBalancer' && spec.externalTrafficPolicy === 'Local')) {
    invalid(
      errors,
      'spec.healthCheckNodePort',
      spec.healthCheckNodePort,
      "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'",
    );
  }
  validateChoice(spec.internalTrafficPolicy, trafficPolicies, 'spec.internalTrafficPolicy', errors);
  if (spec.type === 'LoadBalancer') {
    if (spec.loadBalancerClass !== undefined) {
      invalidAll(errors, 'spec.loadBalancerClass', spec.loadBalancerClass, qualifiedName(spec.loadBalancerClass));
    }
  } else {
    if (spec.allocateLoadBalancerNodePorts !== undefined) {
      forbidden(errors, 'spec.allocateLoadBalancerNodePorts', "may only be used when `type` is 'LoadBalancer'");
    }
    if (spec.loadBalancerClass !== undefined) {
      forbidden(errors, 'spec.loadBalancerClass', "may only be used when `type` is 'LoadBalancer'");
    }
  }
  const distribution = spec.trafficDistribution;
  validateChoice(distribution, distributions, 'spec.trafficDistribution', errors);
}

const rangesAnnotation = 'service.beta.kubernetes.io/load-balancer-source-ranges';

/** Validates a load balancer's source ranges, in the field or in the older annotation. Values that were accepted before may stay. */
function validateSourceRanges({ metadata, spec }: Service, old: Service | undefined, errors: Errors): void {
  const ranges = spec.loadBalancerSourceRanges ?? [];
  const text = metadata.annotations?.[rangesAnnotation];
  const field = ranges.length > 0 ? 'spec.LoadBalancerSourceRanges' : `metadata.annotations[${rangesAnnotation}]`;
  if (ranges.length === 0 && text === undefined) return;
  if (spec.type !== 'LoadBalancer') forbidden(errors, field, "may only be used when `type` is 'LoadBalancer'");
  const known = old?.spec.loadBalancerSourceRanges?.map((range) => range.trim()) ?? [];
  for (const [index, range] of ranges.map((one) => one.trim()).entries()) {
    if (!known.includes(range)) invalidAll(errors, `${field}[${index}]`, range, cidrErrors(range));
  }
  if (ranges.length > 0 || !text?.trim() || text === old?.metadata.annotations?.[rangesAnnotation]) return;
  for (const range of text.split(',').map((one) => one.trim())) invalidAll(errors, field, range, cidrErrors(range));
}

const topologyMode = 'service.kubernetes.io/topology-mode';
const topologyHints = 'service.kubernetes.io/topology-aware-hints';

function validateTopologyMode({ metadata: { annotations = {} } }: Service, errors: Errors): void {
  const { [topologyMode]: mode, [topologyHints]: hints } = annotations;
  if (mode === undefined || hints === undefined || mode === hints) return;
  const detail = `must match annotations[${topologyHints}] when both are specified`;
  invalid(errors, `metadata.annotations[${topologyMode}]`, mode, detail);
}

/** `old`: what is replaced; addresses it has may stay as they are. */
export function validateService(service: Service, errors: Errors, old?: Service): void {
  const { spec } = service;
  validateTopologyMode(service, errors);
  const headless = isHeadless(service);
  if (spec.type === 'LoadBalancer' && headless) {
    invalid(errors, 'spec.clusterIPs[0]', 'None', "may not be set to 'None' for LoadBalancer services");
  }
  if (spec.type === 'NodePort' && headless) {
    invalid(errors, 'spec.clusterIPs[0]', 'None', "may not be set to 'None' for NodePort services");
  }
  if (spec.type === 'ExternalName') validateExternalName(service, errors);

  validatePorts(service, headless, errors);
  validateLabels(spec.selector, 'spec.selector', errors);
  requireChoice(spec.sessionAffinity, ['ClientIP', 'None'], 'spec.sessionAffinity', errors);
  const timeout = spec.sessionAffinityConfig?.clientIP?.timeoutSeconds;
  if (spec.sessionAffinity === 'ClientIP' && timeout !== undefined && (timeout <= 0 || timeout > mostAffinitySeconds)) {
    invalid(
      errors,
      'spec.sessionAffinityConfig.clientIP.timeoutSeconds',
      timeout,
      `must be greater than 0 and less than ${mostAffinitySeconds}`,
    );
  }
  validateServiceFamilies(service, errors, old);
  for (const [index, ip] of (spec.externalIPs ?? []).entries()) {
    const problems = old?.spec.externalIPs?.includes(ip) === true ? [] : ipErrors(ip);
    invalidAll(errors, `spec.externalIPs[${index}]`, ip, problems);
    if (problems.length === 0) validateEndpointIp(ip, `spec.externalIPs[${index}]`, errors);
  }
  requireChoice(spec.type, types, 'spec.type', errors);
  validateSourceRanges(service, old, errors);
  validateTraffic(service, errors);
}

const isHeadless = ({ spec }: Service): boolean => spec.clusterIPs?.length === 1 && spec.clusterIPs[0] === 'None';

/** Addresses and families stay: only the second may come, and go when the service says that one is enough. */
function validateKept(
  what: 'clusterIP' | 'ipFamily',
  now: readonly string[] = [],
  before: readonly string[] = [],
  service: Service,
  old: Service,
  errors: Errors,
): void {
  if (service.spec.type === 'ExternalName' || old.spec.type === 'ExternalName') return;
  if (isHeadless(service) && isHeadless(old)) return;
  const field = what === 'clusterIP' ? 'spec.clusterIPs' : 'spec.ipFamilies';
  const kept = now.length === before.length ? before.length : Math.min(1, before.length, now.length);
  for (let index = 0; index < kept; index++) {
    if (now[index] !== before[index]) invalid(errors, `${field}[${index}]`, now, 'may not change once set');
  }
  if (now.length >= before.length) return;
  if (now.length === 0) invalid(errors, `${field}[0]`, now, `primary ${what} can not be unset`);
  else if (service.spec.ipFamilyPolicy !== 'SingleStack') {
    const detail = `must be set to 'SingleStack' when releasing the secondary ${what}`;
    invalid(errors, 'spec.ipFamilyPolicy', service.spec.ipFamilyPolicy, detail);
  }
}

export function validateServiceUpdate(service: Service, old: Service, errors: Errors): void {
  validateKept('clusterIP', service.spec.clusterIPs, old.spec.clusterIPs, service, old, errors);
  if (isHeadless(service) === isHeadless(old)) {
    validateKept('ipFamily', service.spec.ipFamilies, old.spec.ipFamilies, service, old, errors);
  }
  const healthPort = ({ spec }: Service) => spec.type === 'LoadBalancer' && spec.externalTrafficPolicy === 'Local';
  if (healthPort(service) && healthPort(old) && service.spec.healthCheckNodePort !== old.spec.healthCheckNodePort) {
    forbidden(errors, 'spec.healthCheckNodePort', immutableMessage);
  }
  if (old.spec.type === 'LoadBalancer' && service.spec.type === 'LoadBalancer') {
    if (!equalJson(service.spec.loadBalancerClass, old.spec.loadBalancerClass)) {
      invalid(errors, 'spec.loadBalancerClass', service.spec.loadBalancerClass, 'may not change once set');
    }
  }
  validateService(service, errors, old);
}

const ipModes = ['Proxy', 'VIP'];

/** `status`: what a load balancer announces. */
export function validateServiceStatus({ spec, status }: Service, old: Service, errors: Errors): void {
  const field = 'status.loadBalancer.ingress';
  const ingresses = status?.loadBalancer?.ingress ?? [];
  const known = old.status?.loadBalancer?.ingress?.map(({ ip }) => ip) ?? [];
  if (spec.type !== 'LoadBalancer' && ingresses.length > 0) {
    forbidden(errors, field, "may only be used when `spec.type` is 'LoadBalancer'");
    return;
  }
  for (const [index, { ip, ipMode, hostname }] of ingresses.entries()) {
    const at = `${field}[${index}]`;
    if (ip && !known.includes(ip)) invalidAll(errors, `${at}.ip`, ip, ipErrors(ip));
    if (ipMode !== undefined && !ip) forbidden(errors, `${at}.ipMode`, 'may not be specified when `ip` is not set');
    else if (ipMode !== undefined && !ipModes.includes(ipMode)) notSupported(errors, `${at}.ipMode`, ipMode, ipModes);
    if (!hostname) continue;
    invalidAll(errors, `${at}.hostname`, hostname, dns1123Subdomain(hostname));
    if (isIp(hostname)) invalid(errors, `${at}.hostname`, hostname, 'must be a DNS name, not an IP address');
  }
}
