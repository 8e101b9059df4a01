// Carries out StorageVersionMigrations, for each resource one at a time.
//
// 1. Mark the resource's CRD, if it has one, and give all servers time to learn of its storage version.
// 2. Record the store's revision in `status.resourceVersion`.
// 3. Rewrite each object that is not newer than that. A rewritten object is newer, so a later leader leaves it alone.
// 4. Update the CRD's `storedVersions`, and then end the migration.
import { isApiError } from '../../apimachinery/api-error.ts';
import { isConditionTrue, withCondition } from '../../apimachinery/conditions.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import { migratedResource, rewriteManager } from '../../apimachinery/storage-migration.ts';
import { formatTime, parseTime } from '../../apimachinery/time.ts';
import type { Condition } from '../../apimachinery/types/meta-v1.ts';
import { storageversionmigrations } from '../../apimachinery/types/resources.ts';
import type { StorageVersionMigration as Migration } from '../../apimachinery/types/storagemigration-v1.ts';
import type { Informer } from '../../client/informer.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import { sleepUnlessAborted } from '../../lib/bounded-wait.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { ControllerContext } from '../controller-context.ts';
import { objectKey } from '../object-key.ts';
import { isNotServed } from '../served-resources.ts';
import { endMigrating, markMigrating, storageVersionOf } from './stored-versions.ts';

/** A resource that is not served may be about to be: a migration is often applied together with its CRD. */
const discoveryWaitMs = 60_000;
const settleMs = 3000;
const pageSize = 200;
/** Rewrites that run together share a batch in the store. */
const batchSize = 10;
const neededVerbs = ['update', 'patch', 'list'];
const mostMessageLength = 2000;

/** Ends a migration. Any other error is tried again. */
class MigrationError extends Error {
  override readonly name = 'MigrationError';
}

const has = ({ status }: Migration, type: string): boolean => isConditionTrue(status?.conditions, type);
const hasEnded = (migration: Migration): boolean => has(migration, 'Succeeded') || has(migration, 'Failed');
const createdAt = ({ metadata }: Migration): number => parseTime(metadata.creationTimestamp) ?? 0;
const hasBegun = ({ status }: Migration): number => Number(Boolean(status?.resourceVersion));

const isRefusal = (error: unknown): boolean =>
  isApiError(error) && error.code >= 400 && error.code < 500 && ![408, 409, 410, 429].includes(error.code);

export function startStorageVersionMigrator(context: ControllerContext, workers: number): void {
  new Migrator(context, workers);
}

class Migrator {
  readonly #context: ControllerContext;
  /** Of the names of resources. */
  readonly #queue: WorkQueue;
  readonly #migrations: Informer<Migration>;
  readonly #stop = new AbortController();

  constructor(context: ControllerContext, workers: number) {
    this.#context = context;
    this.#queue = context.reconciler('storage_version_migrator', workers, (name) => this.#reconcile(name));
    const add = (migration: Migration): void => this.#queue.add(migratedResource(migration));
    this.#migrations = context.watch(storageversionmigrations, {
      onAdd: (migration) => {
        if (!hasEnded(migration)) add(migration);
      },
      // The next one may begin. This controller's reports of an error must not cut its backoff short.
      onUpdate: (migration, old) => {
        if (hasEnded(migration) && !hasEnded(old)) add(migration);
      },
      onDelete: add,
    });
    context.onStop(() => this.#stop.abort());
  }

  async #reconcile(name: string): Promise<void> {
    // Not from the cache: step 1 must not be repeated after step 2.
    const { items } = await this.#context.client.list(storageversionmigrations);
    let [migration] = items
      .filter((one) => migratedResource(one) === name && !hasEnded(one))
      .sort((a, b) => hasBegun(b) - hasBegun(a) || createdAt(a) - createdAt(b));
    if (migration === undefined) return endMigrating(this.#context, name);

    const isYoung = this.#context.now().getTime() - createdAt(migration) < discoveryWaitMs;
    if (isYoung && this.#find(migration) === undefined) return this.#queue.addAfter(name, settleMs);

    try {
      if (!hasBegun(migration)) migration = await this.#begin(migration);
      const count = await this.#rewriteAll(migration);
      await endMigrating(this.#context, name, migration.metadata.name);
      this.#context.logger.info({ resource: name, objects: count }, 'migrated the stored objects');
      await this.#end(migration, 'Succeeded', 'Migration completed');
    } catch (error) {
      if (this.#stop.signal.aborted || !this.#exists(migration)) return;
      if (error instanceof MigrationError) {
        await endMigrating(this.#context, name);
        return this.#end(migration, 'Failed', error.message);
      }
      if (!isApiError(error, 'Conflict')) await this.#report(migration, `; transient error: ${errorMessage(error)}`);
      throw error;
    }
  }

  #exists({ metadata }: Migration): boolean {
    return this.#migrations.lister.get(metadata.name ?? '')?.metadata.uid === metadata.uid;
  }

  #find({ spec }: Migration): Resource | undefined {
    const { group = '', resource } = spec.resource;
    return this.#context.settings.resources().find((one) => one.group === group && one.resource === resource);
  }

  #require(migration: Migration): Resource {
    const resource = this.#find(migration);
    if (resource === undefined) throw new MigrationError('resource does not exist in discovery');
    if (neededVerbs.every((verb) => resource.verbs.includes(verb))) return resource;
    const operations = neededVerbs.join(' ');
    throw new MigrationError(
      `resource "${migratedResource(migration)}" does not support discovery operations: [${operations}]`,
    );
  }

  async #begin(migration: Migration): Promise<Migration> {
    const { client, clock } = this.#context;
    const crd = await markMigrating(this.#context, migratedResource(migration), migration.metadata.name ?? '');
    if (crd !== undefined) await sleepUnlessAborted(settleMs, this.#stop.signal, { clock });
    this.#stop.signal.throwIfAborted();

    const resource = this.#require(migration);
    const storage = crd && storageVersionOf(crd);
    if (storage?.served && storage.name !== resource.version) throw new Error(`${storage.name} is not served yet`);
    const { metadata } = await client.list(resource, { limit: 1, metadataOnly: true }).catch(endIfRefused);
    const { resourceVersion = '' } = metadata;
    if (!/^[1-9]\d*$/.test(resourceVersion)) throw new MigrationError('the resource has no numeric resourceVersion');
    return this.#report({ ...migration, status: { ...migration.status, resourceVersion } });
  }

  /** Returns how many objects were left to rewrite. */
  async #rewriteAll(migration: Migration): Promise<number> {
    const resource = this.#require(migration);
    const begunAt = BigInt(migration.status!.resourceVersion!);
    let count = 0;
    let token: string | undefined;
    do {
      const options = { limit: pageSize, continue: token, metadataOnly: true };
      const page = await this.#context.client.list(resource, options).catch(endIfRefused);
      const left = page.items.filter(({ metadata }) => BigInt(metadata?.resourceVersion ?? 0) <= begunAt);
      while (left.length > 0) {
        this.#stop.signal.throwIfAborted();
        if (!this.#exists(migration)) throw new MigrationError('the migration was deleted');
        const batch = left.splice(0, batchSize);
        await Promise.all(batch.map((object) => this.#rewrite(resource, object)));
        count += batch.length;
      }
      token = page.metadata.continue;
    } while (token);
    return count;
  }

  /** A merge patch creates nothing. An object that has been written or deleted since the list needs no rewrite. */
  async #rewrite(resource: Resource, object: KubernetesObject): Promise<void> {
    const patch = { metadata: { resourceVersion: object.metadata?.resourceVersion } };
    const options = { type: 'merge', fieldManager: rewriteManager, ignoresResult: true } as const;
    try {
      await this.#context.client.patch(resource, objectKey(object), patch, options);
    } catch (error) {
      if (isApiError(error, 'Conflict') || (isApiError(error, 'NotFound') && !isNotServed(error))) return;
      endIfRefused(error, `${keyOf(object)}: `);
    }
  }

  #report(migration: Migration, detail = ''): Promise<Migration> {
    const message = `The migration is running${detail}`;
    return this.#write(migration, [{ type: 'Running', status: 'True', reason: 'MigrationRunning', message }]);
  }

  async #end(migration: Migration, type: 'Succeeded' | 'Failed', message: string): Promise<void> {
    await this.#write(migration, [
      { type: 'Running', status: 'False', reason: 'MigrationCompleted', message: 'Migration completed' },
      { type, status: 'True', reason: `StorageVersionMigration${type}`, message },
    ]);
  }

  #write(migration: Migration, changes: readonly Omit<Condition, 'lastTransitionTime'>[]): Promise<Migration> {
    const lastTransitionTime = formatTime(this.#context.now());
    const conditions = changes.reduce<Condition[]>(
      (list, one) =>
        withCondition(list, { ...one, message: one.message?.slice(0, mostMessageLength), lastTransitionTime }),
      migration.status?.conditions ?? [],
    );
    const next = { ...migration, status: { ...migration.status, conditions } };
    return this.#context.client.update(storageversionmigrations, next, { subresource: 'status' });
  }
}

function endIfRefused(error: unknown, subject = ''): never {
  if (!isRefusal(error)) throw error;
  throw new MigrationError(`migration encountered unhandled error: ${subject}${errorMessage(error)}`);
}
