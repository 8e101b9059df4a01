import { proxySettingsOf } from '../apimachinery/ingress-class.ts';
import type { Ingress, IngressClass } from '../apimachinery/types/networking-v1.ts';
import { readTlsSecret } from '../haproxy/certificates.ts';
import type { References } from '../haproxy/referenced-objects.ts';
import { anyHost, type Certificate, type Problem } from '../haproxy/routing.ts';
import { annotationsOf } from './annotations.ts';
import { type HostOwners, wildcardOf } from './host-owners.ts';

export const wwwTwin = (host: string): string => (host.startsWith('www.') ? host.slice(4) : `www.${host}`);

const isCovered = (host: string, names: readonly string[]): boolean =>
  names.includes(host) || names.includes(wildcardOf(host));

/** The certificate of `--ingress-default-certificate`, whose Secret is `key`. Its events go to the class that publishes the setting. */
export function defaultCertificate(
  key: string | undefined,
  classes: readonly IngressClass[],
  references: References,
  port: number,
): { certificates: Certificate[]; problems: Problem[] } {
  const found = classes.find((one) => proxySettingsOf([one]).defaultCertificate === key);
  if (key === undefined || found === undefined) return { certificates: [], problems: [] };
  const owner = { apiVersion: 'networking.k8s.io/v1', kind: 'IngressClass', ...found };
  const secret = readTlsSecret(references.secret(key, 'kubernetes.io/tls'));
  if (typeof secret !== 'string')
    return { certificates: [{ owner, port, pem: secret.pem, names: [anyHost] }], problems: [] };
  const message = `--ingress-default-certificate: secret ${key} ${secret}`;
  return { certificates: [], problems: [{ owner, reason: 'InvalidTLSSecret', message }] };
}

/** A host's certificate comes from the namespace that had the host first, and there from the first of `ingresses` that has one. */
export function ingressCertificates(
  ingresses: readonly Ingress[],
  { exclusive, hosts: owners }: HostOwners,
  references: References,
  port: number,
): { certificates: Certificate[]; problems: Problem[] } {
  const certificates: Certificate[] = [];
  const standIns: Certificate[] = [];
  const problems: Problem[] = [];
  const listed = new Set(
    ingresses.flatMap(({ metadata, spec }) =>
      (spec.tls ?? []).flatMap(({ hosts = [] }) => hosts.map((host) => `${metadata.namespace} ${host}`)),
    ),
  );
  const isListed = (namespace: string | undefined, host: string): boolean =>
    [host, wildcardOf(host)].some((name) => listed.has(`${namespace} ${name}`));
  for (const owner of ingresses) {
    const { namespace } = owner.metadata;
    for (const { secretName, hosts = [] } of owner.spec.tls ?? []) {
      if (!secretName) continue;
      const key = `${namespace}/${secretName}`;
      const secret = readTlsSecret(references.secret(key, 'kubernetes.io/tls'));
      if (typeof secret === 'string') {
        problems.push({ owner, reason: 'InvalidTLSSecret', message: `secret ${key} ${secret}` });
        continue;
      }
      const wanted = hosts.length > 0 ? hosts.map((host) => host.toLowerCase()) : secret.names;
      const names = wanted.filter((host) => {
        const first = owners.get(host) ?? owners.get(wildcardOf(host)) ?? namespace;
        const message = `secret ${key} is not used for host ${host}, which namespace ${first} had first`;
        if (first !== namespace)
          problems.push({ owner, reason: 'HostConflict', message, unused: { port, host, pem: secret.pem } });
        return first === namespace;
      });
      const redirected = (annotationsOf(owner).settings['from-to-www-redirect'] ? names.map(wwwTwin) : []).filter(
        (twin) => isCovered(twin, secret.names) && [twin, wildcardOf(twin)].every((name) => !owners.has(name)),
      );
      certificates.push({ owner, port, pem: secret.pem, names: [...names, ...redirected] });
      // Whatever hosts the entry lists, Traefik uses a certificate for all its names, and ingress-nginx for the rules' hosts.
      const ruled = (owner.spec.rules ?? [])
        .flatMap(({ host }) => host || [])
        .filter((host) => isCovered(host, secret.names) && !isCovered(host, wanted) && !isListed(namespace, host));
      const unlisted = (annotationsOf(owner).isTraefikClass ? secret.names : [...new Set(ruled)]).filter(
        (name) =>
          !wanted.includes(name) && (owners.get(name) ?? owners.get(wildcardOf(name)) ?? namespace) === namespace,
      );
      if (unlisted.length > 0) standIns.push({ owner, port, pem: secret.pem, names: unlisted });
      // A namespace that claims a wildcard does not take this certificate from the hosts that it covers.
      const lost = wanted.filter((name) => name.startsWith('*') && !names.includes(name));
      const covered =
        lost.length === 0
          ? []
          : [...owners.keys()].filter((host) => owners.get(host) === namespace && lost.includes(wildcardOf(host)));
      if (covered.length > 0) standIns.push({ owner, port, pem: secret.pem, names: covered });
    }
  }
  certificates.push(...standIns);
  if (!exclusive) return { certificates, problems };
  // Nor does another namespace's wildcard certificate stand in for a host that has none.
  const byName = new Map(certificates.flatMap(({ owner, names }) => names.map((name) => [name, owner] as const)));
  for (const [host, namespace] of owners) {
    const owner = byName.has(host) ? undefined : byName.get(wildcardOf(host));
    if (owner !== undefined && owner.metadata?.namespace !== namespace)
      certificates.push({ owner, port, names: [host] });
  }
  return { certificates, problems };
}
