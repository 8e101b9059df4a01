import { awaitsTraefik, hasTraefikTakenOver, isTraefiksClass } from './balsa/traefik.ts';
import type { Ingress, IngressClass } from './types/networking-v1.ts';

/** The `spec.controller` of the IngressClasses that Balsa serves. */
export const controllerName = 'balsa.io/haproxy';
/** The class that is made at start. */
export const className = 'balsa';
/** The class of ingress-nginx's charts. */
export const nginxClassName = 'nginx';
/** The class of k3s. It gets no IngressClass here, which would make the install of Traefik's chart fail. */
export const traefikClassName = 'traefik';
export const nginxPrefix = 'nginx.ingress.kubernetes.io/';
/** On the class `nginx` while `--ingress-nginx-class` has it served here, whatever its controller. */
export const servedAnnotation = 'balsa.io/served';
/** On the Nodes that run HAProxy when there are routes. */
export const servingLabel = 'balsa.io/ingress';

/** From the spec, or from the annotation that came before classes. */
export const classNameOf = ({ spec, metadata }: Ingress): string | undefined =>
  spec.ingressClassName ?? metadata.annotations?.['kubernetes.io/ingress.class'];

export const isOurClass = ({ metadata, spec }: IngressClass): boolean =>
  spec.controller === controllerName || metadata.annotations?.[servedAnnotation] !== undefined;

/** The cluster's settings of the proxy. The leader publishes them to the nodes as annotations of our IngressClasses. */
export interface ProxySettings {
  readonly traefikClass?: boolean;
  readonly redirectHttps?: boolean;
  readonly strictNamespaces?: boolean;
  /** `namespace/name` of a Secret. */
  readonly defaultCertificate?: string | undefined;
}

const settingKeys = {
  traefikClass: 'balsa.io/traefik-class',
  redirectHttps: 'balsa.io/redirect-https',
  strictNamespaces: 'balsa.io/strict-namespaces',
  defaultCertificate: 'balsa.io/default-certificate',
} as const;

/** As a merge patch: null for a setting that is off. */
export const settingAnnotations = (settings: ProxySettings): Record<string, string | null> =>
  Object.fromEntries(
    Object.entries(settingKeys).map(([name, key]) => [
      key,
      String(settings[name as keyof ProxySettings] || '') || null,
    ]),
  );

export function proxySettingsOf(classes: readonly IngressClass[]): ProxySettings {
  const read = (key: string): string | undefined =>
    classes.find(({ metadata, spec }) => spec.controller === controllerName && metadata.annotations?.[key])?.metadata
      .annotations?.[key];
  return {
    traefikClass: read(settingKeys.traefikClass) === 'true',
    redirectHttps: read(settingKeys.redirectHttps) === 'true',
    strictNamespaces: read(settingKeys.strictNamespaces) === 'true',
    defaultCertificate: read(settingKeys.defaultCertificate),
  };
}

/** Whether no IngressClass claims an Ingress of the class `traefik`. A Traefik of any class takes those with the old annotation. */
export const isTraefikClassFree = ({ spec }: Ingress, classes: readonly IngressClass[]): boolean =>
  !classes.some((one) => one.metadata.name === traefikClassName || (!spec.ingressClassName && isTraefiksClass(one)));

export function isOurs(ingress: Ingress, classes: readonly IngressClass[]): boolean {
  const name = classNameOf(ingress);
  if (hasTraefikTakenOver(classes)) return false;
  if (name === traefikClassName && (isTraefikClassFree(ingress, classes) || awaitsTraefik(classes)))
    return proxySettingsOf(classes).traefikClass === true;
  return classes.some((one) => one.metadata.name === name && isOurClass(one));
}

/** The annotations that name a Secret with a `ca.crt`. */
export const caAnnotations = ['auth-tls-secret', 'proxy-ssl-secret'] as const;
export type CaAnnotation = (typeof caAnnotations)[number];

/** The name of the Secret with an Ingress's passwords, if it asks for basic authentication. */
export function basicAuthSecretOf(ingress: Ingress): string | undefined {
  const type = ingress.metadata.annotations?.[`${nginxPrefix}auth-type`];
  return type?.trim().toLowerCase() === 'basic' ? secretNamedBy(ingress, 'auth-secret') : undefined;
}

/** The name of an annotation's Secret, if that is of the Ingress's own namespace. */
export function secretNamedBy(
  { metadata: { namespace, annotations } }: Ingress,
  annotation: string,
): string | undefined {
  const given = annotations?.[nginxPrefix + annotation]?.trim() || undefined;
  const name = given?.startsWith(`${namespace}/`) ? given.slice(`${namespace}/`.length) : given;
  return name?.includes('/') ? undefined : name;
}
