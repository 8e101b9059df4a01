import { isApiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import { computeHash, stableStringify } from '../../apimachinery/hash.ts';
import { controllerOf, makeControllerReference } from '../../apimachinery/owner-reference.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { ControllerRevision } from '../../apimachinery/types/apps-v1.ts';
import type { PodTemplateSpec } from '../../apimachinery/types/core-v1.ts';
import type { LabelSelector } from '../../apimachinery/types/meta-v1.ts';
import { controllerrevisions } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import type { ControllerContext } from '../controller-context.ts';
import { joinKey, objectKey } from '../object-key.ts';
import { assertStillThere, claimSelected } from './claim.ts';
import { refersTo } from './owner-reference.ts';
import { indexByController } from './pod-index.ts';
import { equalTemplates } from './template-equality.ts';

/** How much of its owner's name a revision's name keeps, to leave room for the hash. */
const maxNamePrefix = 223;

/** A StatefulSet or DaemonSet, as far as its history is concerned. */
export interface HistoryOwner extends KubernetesObject {
  readonly metadata: NonNullable<KubernetesObject['metadata']>;
  readonly spec: {
    readonly selector: LabelSelector;
    readonly template: PodTemplateSpec;
    readonly revisionHistoryLimit?: number;
  };
  readonly status?: { readonly collisionCount?: number };
}

/** The patch that brings an owner's template back: what `kubectl rollout undo` applies. kubectl compares its bytes, so the keys are sorted. */
function templatePatch(template: PodTemplateSpec): Record<string, unknown> {
  return JSON.parse(stableStringify({ spec: { template: { ...template, $patch: 'replace' } } }));
}

/** The template a revision holds. */
export function templateOf(revision: ControllerRevision): PodTemplateSpec {
  const spec = (revision.data as { spec?: { template?: PodTemplateSpec & { $patch?: string } } } | undefined)?.spec;
  const { $patch: _patch, ...template } = spec?.template ?? { spec: { containers: [] } };
  return template as PodTemplateSpec;
}

/** The templates an owner has had, one ControllerRevision each, numbered in the order of their last use. */
export class RevisionHistory {
  readonly #context: ControllerContext;
  readonly #ownerResource: Resource;
  readonly #hashLabel: string;
  readonly #informer: Informer<ControllerRevision>;

  /** `hashLabel` names the label of a revision that holds the hash of its template. `enqueue` gets the owner's key when one changes. */
  constructor(context: ControllerContext, ownerResource: Resource, hashLabel: string, enqueue: (key: string) => void) {
    this.#context = context;
    this.#ownerResource = ownerResource;
    this.#hashLabel = hashLabel;
    const changed = (revision: ControllerRevision): void => {
      const owner = controllerOf(revision);
      if (owner !== undefined && refersTo(owner, ownerResource))
        enqueue(joinKey(revision.metadata.namespace, owner.name));
    };
    this.#informer = context.watch(controllerrevisions, {
      onAdd: changed,
      onUpdate: (_revision, old) => changed(old),
      onDelete: changed,
    });
    indexByController(this.#informer);
  }

  hashOf(revision: ControllerRevision): string {
    return revision.metadata.labels?.[this.#hashLabel] ?? '';
  }

  /** Reads the API if `revisions`, which come from the cache, lack the name. */
  async named(
    owner: HistoryOwner,
    revisions: readonly ControllerRevision[],
    name: string,
  ): Promise<ControllerRevision | undefined> {
    const cached = revisions.find((revision) => revision.metadata.name === name);
    return cached ?? unlessNotFound(this.#context.client.get(controllerrevisions, { ...objectKey(owner), name }));
  }

  /** Oldest first; orphans that the owner selects are adopted. */
  async list(owner: HistoryOwner): Promise<ControllerRevision[]> {
    const { client } = this.#context;
    const revisions = await claimSelected(this.#informer, {
      client,
      resource: controllerrevisions,
      owner,
      ownerResource: this.#ownerResource,
    });
    return revisions.sort(compareRevisions);
  }

  /**
   * The revision of the owner's template as it is now: found and, if it was an older one, numbered again, or made. A name
   * taken by another template is answered by `collided`, which has to count one more collision.
   */
  async current(
    owner: HistoryOwner,
    revisions: readonly ControllerRevision[],
    collided: (count: number) => Promise<void>,
  ): Promise<ControllerRevision> {
    const data = templatePatch(owner.spec.template);
    const isCurrent = (revision: ControllerRevision): boolean =>
      equalTemplates(templateOf(revision), owner.spec.template);
    const next = (revisions.at(-1)?.revision ?? 0) + 1;
    const equal = revisions.findLast(isCurrent);
    if (equal !== undefined) {
      if (equal === revisions.at(-1) && equal.revision !== revisions.at(-2)?.revision) return equal;
      return this.#context.client.update(controllerrevisions, { ...equal, revision: next });
    }
    // The revision may be missing because the garbage collector knows of the owner's deletion, and the cache does not.
    await assertStillThere({ client: this.#context.client, owner, ownerResource: this.#ownerResource });
    const collisionCount = owner.status?.collisionCount ?? 0;
    const hash = computeHash(data, collisionCount);
    const { name, namespace } = owner.metadata;
    const wanted: ControllerRevision = {
      apiVersion: 'apps/v1',
      kind: 'ControllerRevision',
      metadata: {
        name: `${name?.slice(0, maxNamePrefix)}-${hash}`,
        ...(namespace === undefined ? {} : { namespace }),
        labels: { ...owner.spec.template.metadata?.labels, [this.#hashLabel]: hash },
        ...(owner.metadata.annotations === undefined ? {} : { annotations: owner.metadata.annotations }),
        ownerReferences: [makeControllerReference(this.#ownerResource, owner)],
      },
      data,
      revision: next,
    };
    try {
      return await this.#context.client.create(controllerrevisions, wanted);
    } catch (error) {
      if (!isApiError(error, 'AlreadyExists')) throw error;
      const existing = await this.#context.client.get(controllerrevisions, objectKey(wanted));
      // The revision may be left from an earlier owner of this name. Another hash would restart the pods that were adopted from it.
      if (isCurrent(existing)) return existing;
      await collided(collisionCount + 1);
      throw error;
    }
  }

  /** Deletes the oldest beyond `revisionHistoryLimit` that are not in use. `counted` of those in use count towards the limit. */
  async truncate(
    owner: HistoryOwner,
    revisions: readonly ControllerRevision[],
    inUse: ReadonlySet<string>,
    counted = 0,
  ): Promise<void> {
    const idle = revisions.filter((revision) => !inUse.has(revision.metadata.name ?? ''));
    const surplus = idle.length + counted - (owner.spec.revisionHistoryLimit ?? 10);
    for (const revision of idle.slice(0, Math.max(0, surplus))) {
      // The cache may be behind a rollback to this revision.
      const { uid = '', resourceVersion = '' } = revision.metadata;
      const preconditions = { uid, resourceVersion };
      await unlessNotFound(this.#context.client.delete(controllerrevisions, objectKey(revision), { preconditions }));
    }
  }
}

function compareRevisions(a: ControllerRevision, b: ControllerRevision): number {
  const age = (revision: ControllerRevision): string =>
    `${revision.metadata.creationTimestamp} ${revision.metadata.name}`;
  return (a.revision ?? 0) - (b.revision ?? 0) || (age(a) < age(b) ? -1 : 1);
}
