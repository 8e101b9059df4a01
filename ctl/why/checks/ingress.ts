import { classNameOf } from '../../../daemon/apimachinery/ingress-class.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Event } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { Ingress } from '../../../daemon/apimachinery/types/networking-v1.ts';
import { ingressclasses, ingresses, networkpolicies, secrets } from '../../../daemon/apimachinery/types/resources.ts';
import { readTlsSecret } from '../../../daemon/haproxy/certificates.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { lastSeen } from '../../objects/event-rows.ts';
import type { Finding } from '../explanation.ts';
import { didYouMean, namesOf } from '../near-miss.ts';
import { allOf, type Check, firstOf, type Walk } from '../walk.ts';
import { commandFor, editCommand, patchCommand, some } from '../words.ts';
import { checkIssuance } from './acme.ts';
import { checkBackend } from './service.ts';

const addressesOf = ({ status }: Ingress): string[] =>
  status?.loadBalancer?.ingress?.map(({ ip, hostname }) => ip ?? hostname ?? '') ?? [];

const withoutClass: Check<Ingress> = (ingress, { facts }) => {
  const name = classNameOf(ingress);
  // Some controllers serve Ingresses without an IngressClass.
  if (addressesOf(ingress).length > 0 || facts.get(ingressclasses, undefined, name ?? '') !== null) return undefined;
  const classes = namesOf(facts, ingressclasses);
  return {
    id: 'IngressClass',
    severity: 'fault',
    summary: `nothing serves it: ${name ? `IngressClass ${name} does not exist${didYouMean(name, classes)}` : 'it has no IngressClass'}`,
    evidence: classes.length > 0 ? [`the cluster has: ${some(classes, 8)}`] : [],
    next: 'name a class that exists',
    command:
      classes.length === 1 && (name === undefined || ingress.spec.ingressClassName)
        ? patchCommand(ingress, { spec: { ingressClassName: classes[0] } })
        : editCommand(ingress),
  };
};

const backends: Check<Ingress> = (ingress, walk) => {
  const { defaultBackend, rules = [] } = ingress.spec;
  const uses = [
    ...rules.flatMap(
      ({ host = '*', http }) => http?.paths.map(({ path = '/', backend }) => ({ usedFor: host + path, backend })) ?? [],
    ),
    { usedFor: 'all other requests', backend: defaultBackend },
  ];
  return uses.flatMap(({ usedFor, backend }) => {
    const { name, port } = backend?.service ?? {};
    const { namespace } = ingress.metadata;
    return name ? checkBackend(ingress, { namespace, name, port: port?.name || port?.number, usedFor }, walk) : [];
  });
};

const certificates: Check<Ingress> = (ingress, { facts }) =>
  (ingress.spec.tls?.length ? ingress.spec.tls : [{}]).flatMap(({ secretName = '', hosts = [] }): Finding[] => {
    const issuance = checkIssuance(ingress, secretName, facts);
    if (issuance !== undefined) return [issuance];
    const secret = secretName ? facts.get(secrets, ingress.metadata.namespace, secretName) : undefined;
    if (secret === undefined) return [];
    const read = secret === null ? 'does not exist' : readTlsSecret(secret);
    if (typeof read !== 'string') return [];
    const issuer = Object.keys(ingress.metadata.annotations ?? {}).some((key) => key.startsWith('cert-manager.io/'));
    return [
      {
        id: 'TLSSecret',
        severity: 'fault',
        summary: `its TLS Secret ${secretName} ${read}`,
        evidence: hosts.length > 0 ? [`it is for ${some(hosts)}`] : [],
        next: issuer
          ? 'see why cert-manager has not issued it'
          : `${secret ? 'delete it, and ' : ''}create it from your certificate and key`,
        command: issuer
          ? commandFor(ingress, 'balsactl why', `certificate/${secretName}`)
          : commandFor(ingress, 'kubectl create secret tls', secretName, '--cert=tls.crt', '--key=tls.key'),
      },
    ];
  });

function lastEdited({ metadata }: KubernetesObject): number {
  const edits = metadata?.managedFields?.filter(({ subresource }) => !subresource) ?? [];
  return Math.max(0, ...edits.map(({ time }) => Date.parse(time ?? '') || 0));
}

function hasSamePolicies(_: Ingress, { facts }: Walk, event: Event): boolean {
  const policies = facts.list(networkpolicies);
  return policies === undefined || (policies.length > 0 && policies.every((one) => lastEdited(one) <= lastSeen(event)));
}

function sharesHost(ingress: Ingress, { facts }: Walk, { message = '' }: Event): boolean {
  const [, kind, namespace = '', name] = /\b(Ingress|Gateway|[A-Z]+Route) ([^/ ]+)\/(\S+)/.exec(message) ?? [];
  const sharing = /(balsa\.io\/[\w-]+)=/.exec(message)?.[1];
  if (kind !== undefined && (kind !== 'Ingress' || sharing)) {
    const rivals: readonly KubernetesObject[] | undefined =
      kind === 'Ingress'
        ? facts.list(ingresses, { namespace })
        : facts.listByName(`${kind.toLowerCase()}s.gateway.networking.k8s.io`, namespace);
    const hasShared = ({ metadata }: KubernetesObject): boolean =>
      (metadata?.annotations?.[sharing ?? ''] ?? '')
        .split(/[\s,]+/)
        .some((one) => one === '*' || one === ingress.metadata.namespace);
    return rivals?.some((rival) => rival.metadata?.name === name && !hasShared(rival)) ?? true;
  }
  const hostsOf = ({ spec }: Ingress) => spec.rules?.map(({ host }) => host) ?? [];
  const hosts = hostsOf(ingress);
  const others = facts.list(ingresses)?.filter(({ metadata }) => metadata.uid !== ingress.metadata.uid);
  return others?.some((other) => hostsOf(other).some((host) => hosts.includes(host))) ?? false;
}

/** The proxy's warnings, each with the test whether it still holds for an Ingress that has not changed since. */
const warnings: Readonly<Record<string, (ingress: Ingress, walk: Walk, event: Event) => boolean>> = {
  HostConflict: sharesHost,
  PathConflict: sharesHost,
  DeniedByNetworkPolicy: hasSamePolicies,
  InvalidPath: () => true,
  RouteClosed: () => true,
  UnsupportedBackend: () => true,
  RejectedByHAProxy: () => true,
  PortUnavailable: (ingress) => addressesOf(ingress).length === 0,
  NotServed: (ingress) => addressesOf(ingress).length === 0,
};

const rejected: Check<Ingress> = (ingress, walk) => {
  const changed = lastEdited(ingress);
  return walk.facts
    .events(ingress)
    .filter((event) => lastSeen(event) >= changed && own(warnings, event.reason ?? '')?.(ingress, walk, event))
    .map(({ reason, message = '' }) => ({
      id: 'RouteRejected',
      severity: 'fault',
      summary: `the proxy does not serve all of it (${reason})`,
      evidence: [message],
      next: 'correct what the message names',
      command: editCommand(ingress),
    }));
};

/** Some controllers serve without publishing an address. */
const withoutAddress: Check<Ingress> = (ingress) =>
  addressesOf(ingress).length === 0
    ? {
        id: 'IngressClass',
        severity: 'note',
        summary: `the controller of class ${classNameOf(ingress)} has published no address for it`,
        next: 'if it does not answer, check that this controller runs',
      }
    : undefined;

export const checkIngress = firstOf(allOf(withoutClass, rejected, certificates, backends), withoutAddress);

export const ingressState = (ingress: Ingress): string =>
  addressesOf(ingress).length > 0 ? `served at ${some(addressesOf(ingress))}` : 'no address';
