import { X509Certificate } from 'node:crypto';
import {
  className,
  classNameOf,
  isOurs,
  proxySettingsOf,
  traefikClassName,
} from '../../../daemon/apimachinery/ingress-class.ts';
import type { Secret } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { Ingress, IngressBackend } from '../../../daemon/apimachinery/types/networking-v1.ts';
import { ingressclasses, secrets } from '../../../daemon/apimachinery/types/resources.ts';
import { readTlsSecret } from '../../../daemon/haproxy/certificates.ts';
import { traefikRouter } from '../../../daemon/ingress/traefik-router.ts';
import { typoOf } from '../../../daemon/lib/near-name.ts';
import { type Cause, rated } from '../explanation.ts';
import { didYouMean, inOtherNamespaces, namesOf } from '../near-miss.ts';
import { patchCommand } from '../remedies.ts';
import { allOf, type Check, ifSound } from '../walk.ts';
import { commandFor, editCommand, some } from '../words.ts';
import { checkIssuance } from './acme.ts';
import { certManagerStep } from './cert-manager.ts';
import { certificateFlaw } from './certificate.ts';
import { addressesOf, checkProblems } from './ingress-problems.ts';
import { checkVisit, proxyFor, replyTo, skipRequests } from './route-client.ts';
import { type Backend, checkBackend } from './service.ts';

const withoutClass: Check<Ingress> = (ingress, { facts }) => {
  const name = classNameOf(ingress);
  // Some controllers serve Ingresses without an IngressClass.
  if (addressesOf(ingress).length > 0 || facts.get(ingressclasses, undefined, name ?? '') !== null) return undefined;
  if (name === traefikClassName && isOurs(ingress, facts.list(ingressclasses, { quiet: true }) ?? [])) return undefined;
  const classes = namesOf(facts, ingressclasses);
  const likely =
    classes.length === 1 ? classes[0] : !didYouMean(name ?? '', classes) && classes.find((one) => one === className);
  return {
    ...rated('IngressClass'),
    missing: { kind: 'IngressClass', name: name ?? '' },
    summary: `nothing serves it: ${name ? `IngressClass ${name} does not exist${didYouMean(name, classes)}` : 'it has no IngressClass'}`,
    evidence: classes.length > 0 ? [`the cluster has: ${some(classes, 8)}`] : [],
    next: `set ingressClassName to a class that exists${name === traefikClassName ? ', or run balsactl config set ingress-traefik-class=true' : ''}`,
    command:
      likely && (name === undefined || ingress.spec.ingressClassName)
        ? patchCommand(ingress, { spec: { ingressClassName: likely } })
        : editCommand(ingress),
  };
};

/** Each path with its backend. The default backend has no path. */
export function usesOf({
  metadata: { namespace },
  spec,
}: Ingress): { host?: string; path?: string; backend?: Backend }[] {
  const backendOf = ({ service }: IngressBackend, usedFor: string): Backend | undefined =>
    service && { namespace, name: service.name, port: service.port?.name || service.port?.number, usedFor };
  return [
    ...(spec.rules ?? []).flatMap(
      ({ host, http }) =>
        http?.paths.map(({ path = '/', backend }) => ({
          host,
          path,
          backend: backendOf(backend, (host ?? '*') + path),
        })) ?? [],
    ),
    ...(spec.defaultBackend ? [{ backend: backendOf(spec.defaultBackend, 'all other requests') }] : []),
  ];
}

const backends: Check<Ingress> = (ingress, walk) =>
  usesOf(ingress).flatMap(({ backend }) => (backend ? checkBackend(ingress, backend, walk) : []));

function secretFlaw(secret: Secret | null, hosts: readonly string[], now: number): string | undefined {
  if (secret === null) return 'does not exist';
  const read = readTlsSecret(secret);
  if (typeof read === 'string') return read;
  const flaw = certificateFlaw(new X509Certificate(read.pem), hosts, now);
  return flaw && `has a certificate that ${flaw}`;
}

const certificates: Check<Ingress> = (ingress, { facts }) =>
  (ingress.spec.tls?.length ? ingress.spec.tls : [{}]).flatMap(({ secretName = '', hosts = [] }): Cause | Cause[] => {
    const issuance = checkIssuance(ingress, secretName, facts);
    if (issuance !== undefined) return [issuance];
    const secret = secretName ? facts.get(secrets, ingress.metadata.namespace, secretName) : undefined;
    if (secret === undefined) return [];
    const flaw = secretFlaw(secret, hosts, facts.now);
    if (flaw === undefined) return [];
    const create = commandFor(ingress, 'kubectl create secret tls', secretName, '--cert=tls.crt', '--key=tls.key');
    const step = certManagerStep(ingress, secretName, facts) ?? {
      next: `${secret ? 'replace' : 'create'} it with a valid certificate and its key, as in ${create}${secret ? ' --dry-run=client -o yaml | kubectl apply -f -' : ''}`,
    };
    return {
      ...rated('TLSSecret'),
      missing: secret ? undefined : { kind: 'Secret', name: secretName },
      summary: `its TLS Secret ${secretName} ${flaw}`,
      evidence: [
        ...(hosts.length > 0 ? [`needed for ${some(hosts)}`] : []),
        ...(secret ? [] : inOtherNamespaces(facts, secrets, secretName)),
      ],
      ...step,
    };
  });

/** A rule's host gets a certificate from an entry of spec.tls that lists the host, or whose Secret covers it. */
const tlsHosts: Check<Ingress> = (ingress, { facts }) => {
  const hasCertificate = (host: string): boolean =>
    (ingress.spec.tls ?? []).some(({ hosts, secretName }) => {
      if (hosts?.includes(host)) return true;
      const secret = secretName ? facts.get(secrets, ingress.metadata.namespace, secretName) : undefined;
      return secret !== undefined && secretFlaw(secret, [host], facts.now) === undefined;
    });
  const ruled = ingress.spec.rules?.flatMap(({ host }) => host ?? []) ?? [];
  return (ingress.spec.tls ?? [])
    .flatMap(({ hosts = [] }) => hosts)
    .flatMap((host): Cause | Cause[] => {
      const near = host.startsWith('*') ? undefined : typoOf(host, ruled);
      if (near === undefined || hasCertificate(near)) return [];
      const summary = `spec.tls has ${host} in its hosts, but spec.rules has the host ${near}`;
      return {
        ...rated('Implausible'),
        summary,
        next: 'correct one of them',
        command: editCommand(ingress),
      };
    });
};

/** Some controllers serve without publishing an address. */
const withoutAddress: Check<Ingress> = (ingress) =>
  addressesOf(ingress).length === 0
    ? {
        ...rated('IngressClass/withoutAddress'),
        summary: `the controller of class ${classNameOf(ingress) ?? '(none)'} has published no address for it`,
        next: 'if it does not answer, check that this controller runs',
      }
    : undefined;

const covers = (pattern: string, host: string | undefined): boolean =>
  [host, host?.replace(/^[^.]+/, '*')].includes(pattern);

const asClient: Check<Ingress> = (ingress, { facts }) => {
  const published = addressesOf(ingress);
  if (!facts.isActive || published.length === 0) return undefined;
  const classes = facts.list(ingressclasses, { quiet: true });
  if (classes && !isOurs(ingress, classes)) return skipRequests(ingress, 'another controller serves it', facts);
  const proxy = proxyFor(
    ingress,
    ({ addresses, report }) => report?.ports.ingress?.length && published.includes(addresses[0] ?? ''),
    facts,
  );
  if (proxy === undefined) return undefined;
  const addresses = [...proxy.addresses, ...published];
  // A node reports its ports without their protocols.
  const listeners = (proxy.report?.ports.ingress ?? []).flatMap((port) => {
    if (port === 80 || port === 443) return { port, tls: port === 443 };
    const reply = replyTo({ addresses, port, tls: true, path: '/' }, facts);
    return reply ? { port, tls: reply.certificate !== undefined } : [];
  });
  const { entryPoints } = traefikRouter(ingress, proxySettingsOf(classes ?? []).traefikClass === true);
  return usesOf(ingress).flatMap(({ host, path, backend }) => {
    if (path === undefined && ingress.spec.rules?.length) return [];
    // The usual expressions for a prefix match that prefix itself.
    const literal = (path ?? '/').replace(/(\(\/\|\$\)|(?<=\/)\?)?\(\.\*\)$/, '');
    if (/[^\w/.~%-]/.test(literal)) return skipRequests(ingress, `path ${path} is a pattern`, facts);
    const wantsTls = ingress.spec.tls?.some(({ hosts }) => hosts?.some((one) => covers(one, host)) ?? true) ?? false;
    const listener =
      listeners.find(({ tls }) => tls === (entryPoints.length > 1 ? wantsTls : entryPoints[0] === 'websecure')) ??
      listeners[0];
    return listener ? checkVisit(ingress, { addresses, ...listener, host, path: literal, backend }, facts) : [];
  });
};

export const checkIngress = ifSound(
  allOf(withoutClass, checkProblems, tlsHosts, certificates, backends),
  allOf(withoutAddress, asClient),
);

export const ingressState = (ingress: Ingress): string =>
  addressesOf(ingress).length > 0 ? `served at ${some(addressesOf(ingress))}` : 'no address';
