/** Changes of ConfigMaps and Secrets that a running container has not seen: variables and subPath mounts are read once, at its start. */

import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { ConfigMap, Container, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { type Cause, keyOfName, nameOf, type ObjectName, rated, type TracedCause } from '../explanation.ts';
import { shortName } from '../words.ts';
import type { Change, Timeline } from './recorded-changes.ts';
import { changeLines, objectOf } from './wording.ts';

const readingMs = 5_000;

/** How a container reads a key only once, if it does. */
function fixedUse(
  pod: Pod,
  { env = [], envFrom = [], volumeMounts = [] }: Container,
  { place }: Change,
  key: string,
): string | undefined {
  const isSecret = place.resource.kind === 'Secret';
  const variable = env.find(({ valueFrom }) => {
    const reference = isSecret ? valueFrom?.secretKeyRef : valueFrom?.configMapKeyRef;
    return reference?.name === place.name && reference.key === key;
  });
  if (variable !== undefined) return `variable ${variable.name}`;
  if (envFrom.some((one) => (isSecret ? one.secretRef : one.configMapRef)?.name === place.name)) return 'envFrom';
  const volumes = pod.spec.volumes?.filter(
    (one) => (isSecret ? one.secret?.secretName : one.configMap?.name) === place.name,
  );
  const mount = volumeMounts.find(({ name, subPath }) => subPath === key && volumes?.some((one) => one.name === name));
  return mount && `the subPath mount ${mount.mountPath}`;
}

const dataOf = (state: KubernetesObject | undefined): Record<string, string> => {
  const { data, binaryData } = (state ?? {}) as ConfigMap;
  return { ...data, ...binaryData };
};

function staleIn(pod: Pod, container: Container, { changes, states }: Timeline, now: number): Cause | [] {
  const change = changes.at(-1);
  if (
    change?.type !== 'Modified' ||
    !/^(ConfigMap|Secret)$/.test(change.place.resource.kind) ||
    change.place.namespace !== pod.metadata.namespace
  )
    return [];
  const { state } = pod.status?.containerStatuses?.find(({ name }) => name === container.name) ?? {};
  const started = Date.parse(state?.running?.startedAt ?? '');
  // The start's time is in whole seconds, and the kubelet has read the values a moment before it.
  const mayHaveRead = states
    .filter(
      ({ time }, index) => time <= started + 1_000 && (states[index + 1]?.time ?? Infinity) >= started - readingMs,
    )
    .flatMap(({ object }) => (object ? [dataOf(object)] : []));
  const present = dataOf(states.at(-1)?.object);
  const keys = Object.keys(present).filter(
    (key) => mayHaveRead.length > 0 && mayHaveRead.every((old) => own(old, key) !== own(present, key)),
  );
  const use = keys.map((key) => fixedUse(pod, container, change, key)).find(Boolean);
  if (use === undefined) return [];
  return {
    ...rated('StaleSettings'),
    summary: `container ${container.name} still uses the old values of ${shortName(objectOf(change))}: ${use} is read only at the start`,
    evidence: changeLines(change, change.fields, now),
    next: 'to give it the new value, restart its workload with balsactl rollout restart',
  };
}

/** `start`: the object that was asked about. */
export function staleSettings(
  pods: readonly Pod[],
  timelines: readonly Timeline[],
  start: ObjectName,
  now: number,
): TracedCause[] {
  return pods.flatMap((pod) => {
    const name = nameOf(pod);
    const path = keyOfName(start) === keyOfName(name) ? [name] : [start, name];
    return pod.spec.containers
      .flatMap((container) => timelines.flatMap((timeline) => staleIn(pod, container, timeline, now)))
      .map((finding) => ({ evidence: [], ...finding, objects: [name], path }));
  });
}
