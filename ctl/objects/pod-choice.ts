// Chooses the pod and the container that `logs`, `exec`, `attach` and `port-forward` act on.

import { isPodReady } from '../../daemon/apimachinery/conditions.ts';
import { type Labels, labelSelectorMatcher, matchLabels } from '../../daemon/apimachinery/label-selector.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import type { LabelSelector } from '../../daemon/apimachinery/types/meta-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { apiOf } from '../client/api-client.ts';
import { unlessForbidden } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { get, parseReference } from './objects.ts';

/** Returns the name in `web-0` or `pod/web-0`, and undefined for an object of another resource. */
export const podNameIn = (reference: string): string | undefined =>
  /^(?:(?:po|pods?)\/)?([^/]*)$/i.exec(reference)?.[1];

export class NoSelectorError extends Error {}

/** Returns the label selector by which a workload or a Service finds its pods. */
export function podSelectorOf(object: KubernetesObject, reference: string): string {
  const { kind, spec } = object as { kind: string; spec?: { selector?: Labels & LabelSelector } };
  const isPlainMap = kind === 'Service' || kind === 'ReplicationController';
  const selector = (isPlainMap ? matchLabels(spec?.selector) : labelSelectorMatcher(spec?.selector)).toString();
  if (selector === '') throw new NoSelectorError(`${reference} selects no pods by labels: name a pod`);
  return selector;
}

const rank = (pod: Pod): number =>
  (pod.status?.phase === 'Running' ? 4 : 0) + (pod.metadata.deletionTimestamp ? 0 : 2) + (isPodReady(pod) ? 1 : 0);

/** Returns the name of a pod. Of a workload's or a Service's pods it prefers a running, ready and old one. */
export async function choosePod(client: ControlClient, reference: string, namespace: string): Promise<string> {
  const name = podNameIn(reference);
  if (name !== undefined) return name;
  const workload = await get<KubernetesObject>(client, parseReference(reference, undefined, namespace));
  const labelSelector = podSelectorOf(workload, reference);
  const pods = await apiOf(client).items(resources.pods, { namespace: namespace || 'default', labelSelector });
  const created = ({ metadata }: Pod): number => Date.parse(metadata.creationTimestamp ?? '');
  const [best] = [...pods].sort((a, b) => rank(b) - rank(a) || created(a) - created(b));
  if (best === undefined)
    throw new Error(`${reference} has no pods\nhint: balsactl why ${reference} -n ${namespace || 'default'}`);
  return best.metadata.name ?? '';
}

/** Returns undefined if the user may not read the pod, who may still be allowed to use pods/log or pods/exec. */
export const podIfReadable = (client: ControlClient, namespace: string, name: string): Promise<Pod | undefined> =>
  unlessForbidden(apiOf(client).get(resources.pods, { namespace: namespace || 'default', name }));

export const defaultContainer = async (client: ControlClient, namespace: string, name: string): Promise<string> =>
  defaultContainerOf(await podIfReadable(client, namespace, name));

/**
 * Returns the container that the pod's default-container annotation names, or else the pod's first container. Returns
 * an empty string without a pod, which leaves the choice to the server.
 */
export function defaultContainerOf(pod: Pod | undefined): string {
  const names = pod?.spec?.containers.map((container) => container.name) ?? [];
  const annotated = pod?.metadata.annotations?.['kubectl.kubernetes.io/default-container'] ?? '';
  if (names.includes(annotated)) return annotated;
  if (names.length > 1) process.stderr.write(`Defaulted container "${names[0]}" out of: ${names.join(', ')}\n`);
  return names[0] ?? '';
}
