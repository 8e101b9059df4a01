import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { Deployment, ReplicaSet } from '../../apimachinery/types/apps-v1.ts';
import { replicasets } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Informer } from '../../client/informer.ts';
import { objectKey } from '../object-key.ts';

const generationOf = (set: ReplicaSet | undefined): number => set?.metadata.generation ?? 0;

/**
 * Creates and resizes ReplicaSets, and knows whether the cache shows those writes. maxSurge, maxUnavailable and Recreate are
 * limits on all sets of a Deployment together, so the resourceVersion of the one that is written does not guard them.
 */
export class ReplicaSetWriter {
  readonly #client: ApiClient;
  readonly #sets: Informer<ReplicaSet>;
  /** By the Deployment's key, the sets as they were sent. A write that failed may have been stored too. */
  readonly #sent = new Map<string, ReplicaSet[]>();

  constructor(client: ApiClient, sets: Informer<ReplicaSet>) {
    this.#client = client;
    this.#sets = sets;
  }

  write(verb: 'create' | 'update', deployment: Deployment, set: ReplicaSet): Promise<ReplicaSet> {
    const key = keyOf(deployment);
    this.#sent.set(key, [...(this.#sent.get(key) ?? []), set]);
    return this.#client[verb](replicasets, set);
  }

  /** Asks the API only about a set whose cached generation has not risen since it was sent. */
  async isCacheBehind(deploymentKey: string): Promise<boolean> {
    for (const sent of this.#sent.get(deploymentKey) ?? []) {
      const cachedGeneration = (): number => generationOf(this.#sets.lister.get(keyOf(sent)));
      if (cachedGeneration() > generationOf(sent)) continue;
      const fresh = await unlessNotFound(this.#client.get(replicasets, objectKey(sent)));
      if (fresh !== undefined && generationOf(fresh) > cachedGeneration()) return true;
    }
    this.#sent.delete(deploymentKey);
    return false;
  }
}
