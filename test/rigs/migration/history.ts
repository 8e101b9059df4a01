import assert from 'node:assert/strict';
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import { configmaps, persistentvolumes, pods } from '../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../daemon/client/api-client.ts';

interface Change {
  readonly type: string;
  readonly object: KubernetesObject;
}

const revisionOf = ({ object }: Change): number => Number(object.metadata.resourceVersion);

/** Every change of the target's pods, ConfigMaps and volumes. */
export class History {
  readonly pods: Change[] = [];
  readonly configmaps: Change[] = [];
  readonly persistentvolumes: Change[] = [];
  readonly #stop = new AbortController();
  #failure: unknown;

  async follow(client: ApiClient): Promise<void> {
    for (const resource of [pods, configmaps, persistentvolumes]) {
      const { resourceVersion } = (await client.list(resource)).metadata;
      this.#watch(client, resource, resourceVersion).catch((error) => (this.#failure ??= error));
    }
  }

  async #watch(client: ApiClient, resource: Resource, resourceVersion: string): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted)
      for await (const change of client.watch(resource, { resourceVersion, signal })) {
        resourceVersion = change.object.metadata.resourceVersion;
        if (change.type !== 'BOOKMARK') this[resource.resource].push(change);
      }
  }

  stop(): void {
    this.#stop.abort();
  }

  get links(): Change[] {
    return this.configmaps.filter(({ object }) => object.metadata.name.startsWith('link-'));
  }

  get scheduled(): Change[] {
    return this.pods.filter(({ object }) => object.spec.nodeName);
  }

  assertNothingActedEarly(): void {
    assert.ifError(this.#failure);
    assert.deepEqual(
      this.links.filter(({ type }) => type === 'DELETED'),
      [],
      'no owned object was collected',
    );
    const imported = [...this.links, ...this.persistentvolumes].filter(({ type }) => type === 'ADDED');
    assert.ok(imported.length > 0 && this.scheduled.length > 0, 'the import was seen');
    const lastImported = Math.max(...imported.map(revisionOf));
    assert.ok(revisionOf(this.scheduled[0]) > lastImported, 'no pod was scheduled before the last object was stored');
    const ofJobs = this.scheduled.filter(({ object }) => object.metadata.labels?.['job-name'] !== undefined);
    assert.deepEqual(
      ofJobs.map(({ object }) => object.metadata.name),
      [],
      'no Job has run again',
    );
  }
}
