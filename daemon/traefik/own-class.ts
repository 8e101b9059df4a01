// Traefik serves every IngressClass that names it as its controller. So the switch changes the class `balsa`, and no Ingress.

import { awaitsTraefikAnnotation, isTraefiksClass, traefikController } from '../apimachinery/balsa/traefik.ts';
import { className, type controllerName } from '../apimachinery/ingress-class.ts';
import type { Ingress, IngressClass } from '../apimachinery/types/networking-v1.ts';
import { ingressclasses, ingresses } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';

const defaultAnnotation = 'ingressclass.kubernetes.io/is-default-class';
/** While Traefik has the class: whether it was the default before. */
const wasDefaultAnnotation = 'balsa.io/was-default-class';

const hasOtherDefault = (classes: readonly IngressClass[]): boolean =>
  classes.some(({ metadata }) => metadata.name !== className && metadata.annotations?.[defaultAnnotation] === 'true');

/** Keeps the class `traefik` with the built-in proxy until Traefik runs, unless that class has an owner already. */
export async function markAwaitingTraefik(client: ApiClient, classes: readonly IngressClass[]): Promise<void> {
  if (classes.some(isTraefiksClass) || !classes.some(({ metadata }) => metadata.name === className)) return;
  const patch = { metadata: { annotations: { [awaitsTraefikAnnotation]: 'true' } } };
  await client.patch(ingressclasses, { name: className }, patch, { type: 'merge' });
}

/** Gives the class to `controller`. It stays the default only while no other class, such as Traefik's own, is. */
export async function giveOwnClassTo(
  client: ApiClient,
  classes: readonly IngressClass[],
  controller: typeof traefikController | typeof controllerName,
): Promise<void> {
  const old = classes.find(({ metadata }) => metadata.name === className);
  const {
    [defaultAnnotation]: isDefault,
    [wasDefaultAnnotation]: before,
    [awaitsTraefikAnnotation]: awaits,
    ...others
  } = old?.metadata.annotations ?? {};
  const wasDefault = before ?? String(old === undefined || isDefault === 'true');
  const becomesDefault = wasDefault === 'true' && !hasOtherDefault(classes);
  const annotations = {
    ...others,
    ...(becomesDefault && { [defaultAnnotation]: 'true' }),
    ...(controller === traefikController && { [wasDefaultAnnotation]: wasDefault }),
  };
  if (old?.spec.controller === controller) {
    if (awaits !== undefined || (controller === traefikController && becomesDefault !== (isDefault === 'true')))
      await client.update(ingressclasses, { ...old, metadata: { ...old.metadata, annotations } });
    return;
  }
  // The controller of a class cannot be changed.
  if (old !== undefined)
    await client.delete(ingressclasses, { name: className }, { preconditions: { uid: old.metadata.uid } });
  await client.create(ingressclasses, {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'IngressClass',
    metadata: { name: className, labels: old?.metadata.labels, annotations },
    spec: { controller },
  });
}

/** No field manager owns a class that admission has filled in. */
const hasDefaultedClass = ({ metadata }: Ingress): boolean =>
  !JSON.stringify(metadata.managedFields ?? []).includes('"f:ingressClassName"');

/** For Ingresses that only Traefik served: those that got its class by default get ours, and the others lose Traefik's address. */
export async function reclaim(client: ApiClient, unserved: readonly Ingress[]): Promise<void> {
  for (const ingress of unserved) {
    const { namespace, name = '', resourceVersion } = ingress.metadata;
    const metadata = { resourceVersion };
    if (ingress.spec.ingressClassName === 'traefik' && hasDefaultedClass(ingress))
      await client.patch(
        ingresses,
        { namespace, name },
        { metadata, spec: { ingressClassName: className } },
        { type: 'merge' },
      );
    else
      await client.patch(
        ingresses,
        { namespace, name },
        { metadata, status: { loadBalancer: { ingress: null } } },
        { type: 'merge', subresource: 'status' },
      );
  }
}
