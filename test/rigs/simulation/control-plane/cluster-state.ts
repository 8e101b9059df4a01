import { claimNameOf } from '../../../../daemon/apimachinery/attached-volume.ts';
import { isPodTerminal } from '../../../../daemon/apimachinery/conditions.ts';
import { keyOf } from '../../../../daemon/apimachinery/object-key.ts';
import type { KubernetesObject, Resource } from '../../../../daemon/apimachinery/resource.ts';
import type { PersistentVolume, Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, persistentvolumes } from '../../../../daemon/apimachinery/types/resources.ts';

/** One committed change of one object. */
export interface Write<T = KubernetesObject> {
  /** A controller's service account, `kube-scheduler`, `apiserver`, or one of the simulation's: `user`, `drain`, `node`, `helm`. */
  readonly writer: string;
  readonly byLeader: boolean;
  /** False when the writer got a timeout instead. */
  readonly isAnswered: boolean;
  readonly at: number;
  readonly before: T | undefined;
  readonly after: T | undefined;
  /** `after`, or `before` of a removal. */
  readonly object: T;
}

type Kind<T extends KubernetesObject> = Pick<Resource<T>, 'kind' | '__object'>;

/** What the store holds and has held, without any lag. */
export class ClusterState {
  /** No decision rests on a state older than this, even one that passes through a status and so through two informers. */
  readonly lagWindowMs: number;
  readonly #objects = new Map<string, Map<string, KubernetesObject>>();
  readonly #writes = new Map<string, Write[]>();

  constructor(maxLagMs: number) {
    this.lagWindowMs = 2 * maxLagMs + 2000;
  }

  apply(write: Write): void {
    const kind = write.object.kind!;
    if (!this.#objects.has(kind)) {
      this.#objects.set(kind, new Map());
      this.#writes.set(kind, []);
    }
    this.#writes.get(kind)!.push(write);
    if (write.after) this.#objects.get(kind)!.set(keyOf(write.after), write.after);
    else this.#objects.get(kind)!.delete(keyOf(write.object));
  }

  get<T extends KubernetesObject>({ kind }: Kind<T>, name = '', namespace?: string): T | undefined {
    return this.#objects.get(kind)?.get(namespace ? `${namespace}/${name}` : name) as T | undefined;
  }

  list<T extends KubernetesObject>({ kind }: Kind<T>, namespace?: string): T[] {
    const all = [...(this.#objects.get(kind)?.values() ?? [])] as T[];
    return namespace === undefined ? all : all.filter(({ metadata }) => metadata?.namespace === namespace);
  }

  everything(): KubernetesObject[] {
    return [...this.#objects.values()].flatMap((objects) => [...objects.values()]);
  }

  ownedBy<T extends KubernetesObject>(resource: Kind<T>, owner: KubernetesObject): T[] {
    return this.list(resource, owner.metadata?.namespace).filter((one) => isOwnedBy(one, owner));
  }

  ownerOf<T extends KubernetesObject>(resource: Kind<T>, dependent: KubernetesObject): T | undefined {
    return this.list(resource, dependent.metadata?.namespace).find((one) => isOwnedBy(dependent, one));
  }

  /** The writes of a kind within the last `ms`, oldest first. */
  writes<T extends KubernetesObject>({ kind }: Kind<T>, ms = this.lagWindowMs): Write<T>[] {
    const writes = (this.#writes.get(kind) ?? []) as Write<T>[];
    const since = performance.now() - ms;
    return writes.slice(writes.findLastIndex(({ at }) => at < since) + 1);
  }

  /** All that a lagging reader may see under a name; undefined stands for its absence. */
  recent<T extends KubernetesObject>(resource: Kind<T>, name = '', namespace?: string): (T | undefined)[] {
    const older = this.writes(resource).filter(
      ({ object: { metadata } }) => metadata?.name === name && metadata.namespace === namespace,
    );
    return [...older.map(({ before }) => before), this.get(resource, name, namespace)];
  }

  /** The versions of this very object that a lagging reader may see. */
  versions<T extends KubernetesObject>({ kind, metadata }: T): T[] {
    return this.recent<T>({ kind: kind! }, metadata?.name, metadata?.namespace).filter(
      (one): one is T => one?.metadata?.uid === metadata?.uid,
    );
  }
}

export const isOwnedBy = ({ metadata }: KubernetesObject, owner: KubernetesObject): boolean =>
  metadata?.ownerReferences?.some(({ uid }) => uid === owner.metadata?.uid) === true;

export const isTerminating = (object?: KubernetesObject): boolean => object?.metadata?.deletionTimestamp !== undefined;

/** Whether the write is the one that deletes the object, or marks it for deletion. */
export const beginsDeletion = ({ before, after }: Write): boolean =>
  before !== undefined && !isTerminating(before) && (after === undefined || isTerminating(after));

export const claimNamesOf = ({ metadata, spec }: Pod): string[] =>
  spec.volumes?.flatMap((volume) => claimNameOf(metadata.name!, volume) ?? []) ?? [];

export const volumesOf = (pod: Pod, state: ClusterState): PersistentVolume[] =>
  claimNamesOf(pod).flatMap((name) => {
    const claim = state.get(persistentvolumeclaims, name, pod.metadata.namespace);
    return state.get(persistentvolumes, claim?.spec.volumeName) ?? [];
  });

export const bindsPod = ({ before, after }: Write<Pod>): boolean =>
  !before?.spec.nodeName && Boolean(after?.spec.nodeName);

/** Whether the pod's containers may be running. */
export const isOnNode = (pod: Pod): boolean => Boolean(pod.spec.nodeName) && !isPodTerminal(pod);

export const ordinalOf = ({ metadata }: KubernetesObject): number => Number(metadata?.name?.split('-').at(-1));
