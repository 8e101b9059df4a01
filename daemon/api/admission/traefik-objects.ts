import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { crdNameOf, helmchartconfigs, helmcharts } from '../../apimachinery/balsa/helm-chart.ts';
import {
  hasTraefikTakenOver,
  isForTraefik,
  isTraefiksClass,
  traefikKey,
  useTraefikCommand,
} from '../../apimachinery/balsa/traefik.ts';
import { nginxPrefix } from '../../apimachinery/ingress-class.ts';
import type { Ingress, IngressClass } from '../../apimachinery/types/networking-v1.ts';
import { ingressclasses } from '../../apimachinery/types/resources.ts';
import type { Registry } from '../registry/registry.ts';
import { type AdmissionPlugin, type AdmissionRequest, refusal } from './admission.ts';

export interface TraefikOptions {
  /** `--ingress-controller` is `traefik`. */
  readonly isChosen: boolean;
  /** Returns the annotations that guard an Ingress elsewhere, and that Traefik ignores. */
  readonly ignoredGuards: (ingress: Ingress) => readonly string[];
}

const routeResources = ['ingressroutes', 'ingressroutetcps', 'ingressrouteudps', 'middlewares', 'tlsstores'];

function checkIngress(request: AdmissionRequest, classes: readonly IngressClass[], options: TraefikOptions): void {
  if (!options.isChosen && !hasTraefikTakenOver(classes)) return;
  const guardsOf = (ingress: Ingress | undefined): readonly string[] =>
    ingress !== undefined && isForTraefik(ingress, classes) ? options.ignoredGuards(ingress) : [];
  const before = guardsOf(request.old as Ingress | undefined);
  for (const guard of guardsOf(request.object as Ingress)) {
    const message = `with --ingress-controller traefik, the annotation ${guard} guards nothing: replace it by a Middleware of Traefik's`;
    // The built-in proxy enforces only ingress-nginx's.
    if (guard.startsWith(nginxPrefix) && !before.includes(guard)) throw refusal(request, message);
    request.warn(message);
  }
}

/** Keeps guarded Ingresses from Traefik, and warns of Traefik's objects in a cluster without Traefik. */
export function traefikObjects(registry: () => Registry, options: TraefikOptions): AdmissionPlugin {
  const hasChart = async (): Promise<boolean> => {
    const row = registry().row(helmcharts.group, helmcharts.version, helmcharts.resource);
    return Boolean(row && (await unlessNotFound(registry().reads.get(row, traefikKey.namespace, traefikKey.name))));
  };
  return {
    name: 'TraefikObjects',
    operations: ['CREATE', 'UPDATE'],
    resources: [
      'ingresses.networking.k8s.io',
      crdNameOf(helmchartconfigs),
      ...routeResources.map((name) => `${name}.traefik.io`),
    ],
    async validate(request) {
      const { object, namespace, name, subresource, warn } = request;
      if (subresource !== '') return;
      const classes = registry().allCached(ingressclasses);
      if (request.row.handle.resource === 'ingresses') return checkIngress(request, classes, options);
      if (options.isChosen) return;
      if (object?.kind !== helmchartconfigs.kind) {
        if (!classes.some(isTraefiksClass))
          warn(`only Traefik reads this ${object?.kind}. Unless you run your own, install it: ${useTraefikCommand}`);
      } else if (namespace === traefikKey.namespace && name === traefikKey.name && !(await hasChart()))
        warn(`this HelmChartConfig has no effect until Traefik is installed: ${useTraefikCommand}`);
    },
  };
}
