// The built-in parts that must be off, because the cluster brings a program of its own for that job.
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import type { Part } from '../../daemon/config/parts.ts';
import type { Fates } from './fates.ts';
import { isBundledChart } from './traefik-need.ts';

export interface OwnPart {
  /** The part's name in `--disable`. */
  readonly part: Part;
  /** The object that shows the cluster's own program. */
  readonly object: KubernetesObject;
}

const networkAgents =
  /^(cilium|calico-node|canal|kube-flannel(-ds.*)?|weave-net|antrea-agent|kube-ovn-cni|kube-router)$/;

const signs: readonly (readonly [Part, (object: KubernetesObject) => boolean])[] = [
  ['network', ({ kind, metadata }) => kind === 'DaemonSet' && networkAgents.test(metadata?.name ?? '')],
  [
    'dns',
    ({ kind, metadata }) => kind === 'Service' && `${metadata?.namespace}/${metadata?.name}` === 'kube-system/kube-dns',
  ],
  [
    'metrics',
    ({ kind, metadata }) => kind === 'APIService' && /^v1(beta1)?\.metrics\.k8s\.io$/.test(metadata?.name ?? ''),
  ],
];

export function ownPartsOf({ objects }: Fates): OwnPart[] {
  // Any user can name a DaemonSet like a network's agent. A real one runs where pods may use the host's network.
  const onHostNetwork = objects.filter(({ object }) => object.kind === 'Pod' && (object as Pod).spec.hostNetwork);
  const trusted = new Set([undefined, 'kube-system', ...onHostNetwork.map(({ object }) => object.metadata?.namespace)]);
  const moving = objects
    .filter(({ fate, object }) => fate.is === 'moves' && trusted.has(object.metadata?.namespace))
    .map(({ object }) => object);
  const hadBundledTraefik = objects.some(({ object }) => isBundledChart(object));
  // An Ingress that the cluster's own controller does not serve was not published.
  const ingress = ['ingress', ({ kind }: KubernetesObject) => kind === 'IngressClass' && !hadBundledTraefik] as const;
  return [...signs, ingress].flatMap(([part, shows]) => {
    const object = moving.find(shows);
    return object === undefined ? [] : [{ part, object }];
  });
}
