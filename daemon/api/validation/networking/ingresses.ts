import {
  dns1123Label,
  dns1123Subdomain,
  isIp,
  pathSegment,
  portMessage,
  portName,
  validPort,
  wildcardSubdomain,
} from '../../../apimachinery/name-syntax.ts';
import type { Ingress, IngressBackend, IngressClass } from '../../../apimachinery/types/networking-v1.ts';
import { ipErrors } from '../addresses.ts';
import { validateDomainPath } from '../domain-path.ts';
import {
  type Errors,
  forbidden,
  immutableMessage,
  invalid,
  invalidAll,
  notSupported,
  required,
  tooLong,
  validateRequired,
} from '../field-error.ts';

const pathTypes = ['Exact', 'ImplementationSpecific', 'Prefix'];
const badSequences = ['//', '/./', '/../', '%2f', '%2F'];
const badSuffixes = ['/..', '/.'];

function validateBackend(backend: IngressBackend, field: string, errors: Errors): void {
  const { service, resource } = backend;
  if (resource !== undefined && service !== undefined) {
    invalid(errors, field, '', 'cannot set both resource and service backends');
  } else if (resource !== undefined) {
    const { apiGroup } = resource;
    const at = `${field}.resource`;
    if (typeof apiGroup === 'string') invalidAll(errors, `${at}.apiGroup`, apiGroup, dns1123Subdomain(apiGroup));
    for (const name of ['kind', 'name'] as const) {
      const value = resource[name];
      validateRequired(value, pathSegment, `${at}.${name}`, errors);
    }
  } else if (service === undefined) invalid(errors, field, '', 'resource or service backend is required');
  else {
    validateRequired(service.name, dns1123Label, `${field}.service.name`, errors);
    const { name, number } = service.port ?? {};
    if (name && number) invalid(errors, field, '', 'cannot set both port name & port number');
    else if (name) invalidAll(errors, `${field}.service.port.name`, name, portName(name));
    else if (number) {
      if (!validPort(number)) invalid(errors, `${field}.service.port.number`, number, portMessage);
    } else required(errors, field, 'port name or number is required');
  }
}

function validateHost(host: string, field: string, errors: Errors): void {
  if (isIp(host)) invalid(errors, field, host, 'must be a DNS name, not an IP address');
  invalidAll(errors, field, host, host.includes('*') ? wildcardSubdomain(host) : dns1123Subdomain(host));
}

const classAnnotation = 'kubernetes.io/ingress.class';

/** The old way to name a class may stand beside the new one if both say the same. */
export function validateNewIngress(ingress: Ingress, errors: Errors): void {
  validateIngress(ingress, errors);
  const annotated = ingress.metadata?.annotations?.[classAnnotation];
  const { ingressClassName } = ingress.spec;
  if (annotated !== undefined && ingressClassName !== undefined && annotated !== ingressClassName) {
    const message = 'must match `ingressClassName` when both are specified';
    invalid(errors, `annotations.${classAnnotation}`, annotated, message);
  }
}

export function validateIngressUpdate(ingress: Ingress, _old: Ingress, errors: Errors): void {
  validateIngress(ingress, errors);
}

function validateIngress({ spec }: Ingress, errors: Errors): void {
  const { rules = [], defaultBackend, tls = [], ingressClassName } = spec;
  if (rules.length === 0 && defaultBackend === undefined) {
    invalid(errors, 'spec', spec.rules ?? null, 'either `defaultBackend` or `rules` must be specified');
  }
  if (defaultBackend !== undefined) validateBackend(defaultBackend, 'spec.defaultBackend', errors);
  for (const [index, { host, http }] of rules.entries()) {
    const at = `spec.rules[${index}]`;
    if (host) validateHost(host, `${at}.host`, errors);
    if (http === undefined) continue;
    if ((http.paths?.length ?? 0) === 0) required(errors, `${at}.http.paths`);
    for (const [place, entry] of (http.paths ?? []).entries()) {
      const where = `${at}.http.paths[${place}]`;
      if (entry.pathType === undefined) {
        required(errors, `${where}.pathType`, 'pathType must be specified');
        continue;
      }
      validatePath(entry.pathType, entry.path ?? '', where, errors);
      validateBackend(entry.backend ?? {}, `${where}.backend`, errors);
    }
  }
  for (const [index, { hosts = [], secretName }] of tls.entries()) {
    for (const [place, host] of hosts.entries()) {
      const field = `spec.tls[${index}].hosts[${place}]`;
      invalidAll(errors, field, host, host.includes('*') ? wildcardSubdomain(host) : dns1123Subdomain(host));
    }
    if (secretName) invalidAll(errors, `spec.tls[${index}].secretName`, secretName, dns1123Subdomain(secretName));
  }
  if (ingressClassName !== undefined) {
    invalidAll(errors, 'spec.ingressClassName', ingressClassName, dns1123Subdomain(ingressClassName));
  }
}

/** Where an ingress can be reached. Addresses that it has already may stay as they are. */
export function validateIngressStatus({ status }: Ingress, old: Ingress, errors: Errors): void {
  const known = old.status?.loadBalancer?.ingress?.map(({ ip }) => ip) ?? [];
  for (const [index, { ip, hostname }] of (status?.loadBalancer?.ingress ?? []).entries()) {
    const at = `status.loadBalancer.ingress[${index}]`;
    if (ip && !known.includes(ip)) invalidAll(errors, `${at}.ip`, ip, ipErrors(ip));
    if (!hostname) continue;
    invalidAll(errors, `${at}.hostname`, hostname, dns1123Subdomain(hostname));
    if (isIp(hostname)) invalid(errors, `${at}.hostname`, hostname, 'must be a DNS name, not an IP address');
  }
}

function validatePath(pathType: string, path: string, at: string, errors: Errors): void {
  if (!pathTypes.includes(pathType)) {
    notSupported(errors, `${at}.pathType`, pathType, pathTypes);
    return;
  }
  const field = `${at}.path`;
  if (pathType === 'ImplementationSpecific') {
    if (path !== '' && !path.startsWith('/')) invalid(errors, field, path, 'must be an absolute path');
    return;
  }
  if (!path.startsWith('/')) invalid(errors, field, path, 'must be an absolute path');
  if (path === '') return;
  for (const bad of badSequences) if (path.includes(bad)) invalid(errors, field, path, `must not contain '${bad}'`);
  for (const bad of badSuffixes) if (path.endsWith(bad)) invalid(errors, field, path, `cannot end with '${bad}'`);
}

const mostControllerName = 250;

export function validateIngressClass({ spec }: IngressClass, errors: Errors): void {
  const { controller = '', parameters } = spec ?? {};
  if (controller.length > mostControllerName) tooLong(errors, 'spec.controller', mostControllerName);
  validateDomainPath(controller, 'spec.controller', errors);
  if (parameters === undefined) return;
  const { apiGroup } = parameters;
  if (apiGroup !== undefined) invalidAll(errors, 'spec.parameters.apiGroup', apiGroup, dns1123Subdomain(apiGroup));
  for (const name of ['kind', 'name'] as const) {
    const value = parameters[name];
    validateRequired(value, pathSegment, `spec.parameters.${name}`, errors);
  }
  if (!['Cluster', 'Namespace'].includes(parameters.scope ?? '')) {
    notSupported(errors, 'spec.parameters.scope', parameters.scope, ['Cluster', 'Namespace']);
  } else if (parameters.scope === 'Namespace') {
    const { namespace } = parameters;
    const field = 'spec.parameters.namespace';
    if (namespace === undefined) required(errors, field, "`parameters.scope` is set to 'Namespace'");
    else invalidAll(errors, field, namespace, dns1123Label(namespace));
  } else if (parameters.scope === 'Cluster' && parameters.namespace !== undefined) {
    forbidden(errors, 'spec.parameters.namespace', "`parameters.scope` is set to 'Cluster'");
  }
}

export function validateIngressClassUpdate(ingressClass: IngressClass, old: IngressClass, errors: Errors): void {
  if (ingressClass.spec?.controller !== old.spec?.controller) {
    invalid(errors, 'spec.controller', ingressClass.spec?.controller ?? '', immutableMessage);
  }
  validateIngressClass(ingressClass, errors);
}
