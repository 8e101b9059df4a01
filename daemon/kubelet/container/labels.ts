import { fnv32a } from '../../apimachinery/hash.ts';
import type { Pod, Container as PodContainer } from '../../apimachinery/types/core-v1.ts';
import { labels } from '../../host/container-labels.ts';
import { isStatic } from '../static-pods/static-mark.ts';

export const annotations = {
  hash: 'io.kubernetes.container.hash',
  restartCount: 'io.kubernetes.container.restartCount',
  terminationMessagePath: 'io.kubernetes.container.terminationMessagePath',
  terminationMessagePolicy: 'io.kubernetes.container.terminationMessagePolicy',
  preStop: 'io.kubernetes.container.preStopHandler',
  ports: 'io.kubernetes.container.ports',
  podGracePeriod: 'io.kubernetes.pod.terminationGracePeriod',
  podDeletionGracePeriod: 'io.kubernetes.pod.deletionGracePeriod',
  configSeen: 'kubernetes.io/config.seen',
  configSource: 'kubernetes.io/config.source',
  shimGroup: 'io.containerd.runc.v2.group',
  fixedResources: 'balsa.io/container.fixedResources',
  fixedPodLimits: 'balsa.io/container.fixedPodLimits',
  stopSignal: 'balsa.io/container.stopSignal',
} as const;

type StringMap = Record<string, string>;

const podLabels = (pod: Pod): StringMap => ({
  [labels.podName]: pod.metadata?.name ?? '',
  [labels.podNamespace]: pod.metadata?.namespace ?? '',
  [labels.podUid]: uidOf(pod),
});

/** A pod that reached a node always has a uid. */
export function uidOf(pod: Pod): string {
  const uid = pod.metadata?.uid;
  if (uid === undefined || uid === '')
    throw new Error(`pod ${pod.metadata?.namespace}/${pod.metadata?.name} has no uid`);
  return uid;
}

/** How log lines and errors name a pod: `name_namespace(uid)`. */
export function formatPod(pod: Pod): string {
  return `${pod.metadata?.name}_${pod.metadata?.namespace}(${pod.metadata?.uid})`;
}

/**
 * Changes when the container must be replaced by another: with its name or its image. Other fields that can change in
 * place (resources) do not restart it.
 */
export function containerHash(container: Pick<PodContainer, 'name' | 'image'>): string {
  return fnv32a(JSON.stringify({ name: container.name, image: container.image ?? '' })).toString(16);
}

/** Returns, as text, the container's resources whose `resizePolicy` requires a restart. Empty if there are none. */
export function fixedResources({ resizePolicy = [], resources = {} }: PodContainer): string {
  const fixed = resizePolicy.filter(({ restartPolicy }) => restartPolicy === 'RestartContainer');
  return fixed
    .map(({ resourceName: name }) => [name, resources.requests?.[name] ?? '', resources.limits?.[name] ?? ''].join(' '))
    .join('\n');
}

/** The pod-level limits that a container inherits, and that its `resizePolicy` changes only by a restart, as text. */
export function fixedPodLimits(pod: Pod, { resizePolicy = [], resources }: PodContainer): string {
  return resizePolicy
    .filter(
      ({ restartPolicy, resourceName }) => restartPolicy === 'RestartContainer' && !resources?.limits?.[resourceName],
    )
    .map(({ resourceName }) => `${resourceName} ${pod.spec.resources?.limits?.[resourceName] ?? ''}`)
    .join('\n');
}

export function sandboxLabels(pod: Pod): StringMap {
  return { ...pod.metadata?.labels, ...podLabels(pod) };
}

export function sandboxAnnotations(pod: Pod, seen: string): StringMap {
  const source = isStatic(pod) ? 'file' : 'api';
  // A pod must not choose whose shim it shares.
  const { [annotations.shimGroup]: _, ...ofPod } = pod.metadata?.annotations ?? {};
  return { ...ofPod, [annotations.configSource]: source, [annotations.configSeen]: seen };
}

export function containerLabels(pod: Pod, container: PodContainer): StringMap {
  return { [labels.containerName]: container.name, ...podLabels(pod) };
}

export function containerAnnotations(pod: Pod, container: PodContainer, restartCount: number): StringMap {
  const result: StringMap = {
    [annotations.hash]: containerHash(container),
    [annotations.restartCount]: String(restartCount),
    [annotations.terminationMessagePath]: container.terminationMessagePath ?? '',
    [annotations.terminationMessagePolicy]: container.terminationMessagePolicy ?? 'File',
  };
  const { deletionGracePeriodSeconds } = pod.metadata ?? {};
  const { terminationGracePeriodSeconds } = pod.spec ?? {};
  if (deletionGracePeriodSeconds !== undefined)
    result[annotations.podDeletionGracePeriod] = String(deletionGracePeriodSeconds);
  if (terminationGracePeriodSeconds !== undefined)
    result[annotations.podGracePeriod] = String(terminationGracePeriodSeconds);
  if (container.lifecycle?.preStop !== undefined)
    result[annotations.preStop] = JSON.stringify(container.lifecycle.preStop);
  if (container.lifecycle?.stopSignal !== undefined) result[annotations.stopSignal] = container.lifecycle.stopSignal;
  const fixed = fixedResources(container);
  if (fixed !== '') result[annotations.fixedResources] = fixed;
  const podLimits = fixedPodLimits(pod, container);
  if (podLimits !== '') result[annotations.fixedPodLimits] = podLimits;
  if ((container.ports ?? []).length > 0) result[annotations.ports] = JSON.stringify(container.ports);
  return result;
}
