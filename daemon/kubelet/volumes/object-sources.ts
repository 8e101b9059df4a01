import { apiError, isApiError } from '../../apimachinery/api-error.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import { referencesOf } from '../../apimachinery/pod-references.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { ConfigMap, Pod } from '../../apimachinery/types/core-v1.ts';
import { configmaps, persistentvolumeclaims, persistentvolumes, secrets } from '../../apimachinery/types/resources.ts';
import type { ObjectKey, ObjectReader } from '../../client/api-client.ts';
import type { ConfigSource } from '../container/environment.ts';
import { referenceTo, type WatchedObjects } from '../watched-objects.ts';
import type { VolumeSources } from './plugin.ts';
import type { TokenManager } from './service-account-token.ts';

/** How long an object that was read for one pod serves the others, unless a watch confirms it. */
const maxAgeMs = 10_000;
const rootCaName = 'kube-root-ca.crt';

const isRootCa = (reference: string): boolean =>
  reference.startsWith('configmaps ') && reference.endsWith(`/${rootCaName}`);

/** Whether a change of the object concerns the pod. One namespace's CA stands for those of all. */
export const dependsOn = (pod: Pod, reference: string): boolean =>
  isRootCa(reference) || referencesOf(pod).includes(reference);

export interface ObjectSources {
  readonly volumes: Omit<VolumeSources, 'trustBundle' | 'podCertificate'>;
  /** For what is read only at a container's start: variables and pull secrets. */
  readonly config: ConfigSource;
  /** The next read goes to the API: of all objects, or of those of one pod. */
  expire(pod?: Pod): void;
  /** Ends the watches of the objects that `pod` needed and none of `others` does. */
  release(pod: Pod, others: readonly Pod[]): void;
}

/** Users know the kubelet's words for a missing object: the kind in lower case, where the API says the resource. */
const read = <T extends KubernetesObject>(reader: ObjectReader, resource: Resource<T>, key: ObjectKey): Promise<T> =>
  reader.get(resource, key).catch((error: unknown) => {
    if (!isApiError(error, 'NotFound')) throw error;
    throw apiError('NotFound', `${resource.kind.toLowerCase()} ${JSON.stringify(key.name)} not found`);
  });

const configOf = (reader: ObjectReader): ConfigSource => ({
  configMap: (namespace, name) => read(reader, configmaps, { namespace, name }),
  secret: (namespace, name) => read(reader, secrets, { namespace, name }),
});

/** Reads the objects that pods name, one by one, as a node's permissions allow. Those of volumes are watched. */
export function createObjectSources(
  client: ObjectReader,
  objects: WatchedObjects,
  tokens: TokenManager,
): ObjectSources {
  const recent = objects.reader(client, { maxAgeMs });
  const once = objects.reader(client, { maxAgeMs, once: true });
  const current = objects.reader(client);
  const fresh = objects.reader(client, { once: true });
  const anyAge = objects.reader(client, { maxAgeMs: Number.POSITIVE_INFINITY, once: true });
  /** The namespace's CA that is watched. */
  let watchedCa: ObjectKey | undefined;

  /** Every namespace has the same CA, so a node watches one copy, and reads the others when they differ from it. */
  async function rootCa(key: ObjectKey): Promise<ConfigMap> {
    if (watchedCa === undefined || !objects.isWatched(referenceTo(configmaps, watchedCa))) watchedCa = key;
    if (watchedCa.namespace === key.namespace) return read(recent, configmaps, key);
    const [watched, own] = await Promise.allSettled([recent.get(configmaps, watchedCa), anyAge.get(configmaps, key)]);
    const isSame = watched.status === 'fulfilled' && own.status === 'fulfilled';
    return isSame && equalJson(watched.value.data, own.value.data) ? own.value : read(fresh, configmaps, key);
  }

  function readBound<T extends KubernetesObject>(resource: Resource<T>, key: ObjectKey, isMounted = false): Promise<T> {
    // A first mount bypasses the cache, to see a very recent binding, or an operation that blocks new pods.
    if (!isMounted) objects.expire(referenceTo(resource, key));
    return current.get(resource, key);
  }

  return {
    config: configOf(once),
    volumes: {
      ...configOf(recent),
      configMap: (namespace, name) =>
        name === rootCaName ? rootCa({ namespace, name }) : read(recent, configmaps, { namespace, name }),
      claim: (namespace, name, isMounted) => readBound(persistentvolumeclaims, { namespace, name }, isMounted),
      volume: (name, isMounted) => readBound(persistentvolumes, { name }, isMounted),
      serviceAccountToken: (pod, audience, seconds) => tokens.token(pod, audience, seconds),
    },
    expire(pod) {
      if (pod === undefined) return objects.expire();
      // Every pod has the cluster's CA, whose rotation expires all.
      for (const reference of referencesOf(pod)) if (!isRootCa(reference)) objects.expire(reference);
    },
    release(pod, others) {
      const neighbours = others.filter(({ metadata }) => metadata.namespace === pod.metadata.namespace);
      const needed = new Set(neighbours.flatMap(referencesOf));
      for (const reference of referencesOf(pod)) if (!needed.has(reference)) objects.release(reference);
    },
  };
}
