import type { Ingress, IngressClass } from './types/networking-v1.ts';

/** What IngressClasses name as `spec.controller` to be served here. */
export const controllerName = 'balsa.io/haproxy';
/** The class that is made at start. */
export const className = 'balsa';
/** The class of ingress-nginx's charts. */
export const nginxClassName = 'nginx';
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

export function isOurs(ingress: Ingress, classes: readonly IngressClass[]): boolean {
  const name = classNameOf(ingress);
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
