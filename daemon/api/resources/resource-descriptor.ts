import type { Identity } from '../../apimachinery/identity.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';

/** One broken rule: becomes a `StatusCause`, and one clause of the message of a 422 `Invalid`. */
export interface FieldError {
  readonly type:
    | 'FieldValueRequired'
    | 'FieldValueInvalid'
    | 'FieldValueNotSupported'
    | 'FieldValueDuplicate'
    | 'FieldValueForbidden'
    | 'FieldValueTooLong'
    | 'FieldValueTooShort'
    | 'FieldValueTooMany'
    | 'FieldValueTooFew'
    | 'FieldValueNotFound'
    | 'FieldValueTypeInvalid'
    | 'InternalError';
  /** Such as `spec.containers[0].image`. */
  readonly field: string;
  /** The whole clause after the field, as Kubernetes words it: `Required value: ...`, `Invalid value: "x": ...`. */
  readonly detail: string;
}

/** A column of kubectl's table (`meta/v1 Table`). Priority 0 is shown always, above 0 only with `-o wide`. */
export interface Column<T> {
  readonly name: string;
  readonly type: 'string' | 'integer' | 'number' | 'boolean' | 'date';
  readonly format?: string;
  readonly priority: number;
  readonly description?: string;
  /** `list`: the objects shown in one table, for what depends on the others; empty for the object of a watch event. */
  readonly cell: (object: T, now: Date, list: readonly KubernetesObject[]) => string | number | boolean | null;
  /** The cell cannot do without the whole list, so no table with it is made in chunks. */
  readonly needsList?: true;
}

export interface WriteContext {
  readonly identity: Identity;
  readonly namespace: string;
  readonly subresource: string;
  readonly now: Date;
  readonly dryRun: boolean;
  /** Adds a warning to the response without refusing the write. */
  readonly warn: (text: string) => void;
}

/** The fields that a write to an object or to one subresource may change, and the validation of that write. */
export interface UpdateStrategy<T> {
  /** Returns the warnings for an accepted write. */
  readonly warnings?: (object: T, old: T | undefined) => string[];
  /** In place: resets what this path may not change (status on the main path, everything else on `status`). */
  readonly prepareForUpdate?: (object: T, old: T, context: WriteContext) => void;
  readonly validateUpdate?: (object: T, old: T, context: WriteContext) => FieldError[];
  /** Fields of metadata whose change this path overlooks, where other paths refuse it. */
  readonly overlooks?: readonly string[];
}

/** Conversion between a served version and the stored one (two groups that share a storage, two versions of a group). */
export interface StoredAs<T> {
  readonly handle: Resource;
  /** Neither direction changes its argument. */
  readonly fromStored: (stored: KubernetesObject) => T;
  readonly toStored: (object: T) => KubernetesObject;
}

/** The `autoscaling/v1 Scale` view of an object. */
export interface ScalePaths<T> {
  /** Names of the fields that lead to the wanted replicas. */
  readonly path: readonly string[];
  /** Undefined: a custom resource may have none. */
  readonly replicas: (object: T) => number | undefined;
  readonly statusReplicas: (object: T) => number;
  /** Label selector in its string form. */
  readonly selector: (object: T) => string;
  /** Sets the replicas, changing the object in place. */
  readonly setReplicas: (object: T, replicas: number) => void;
}

/**
 * A resource kind as the API serves it. The whole API is driven by the table of these rows (`table.ts`): nothing in the
 * request path branches on a kind.
 */
export interface ResourceDescriptor<T extends KubernetesObject = KubernetesObject> extends UpdateStrategy<T> {
  readonly handle: Resource<T>;
  readonly singular: string;
  readonly shortNames?: readonly string[];
  readonly categories?: readonly string[];
  /** Is said to all who use this version. */
  readonly deprecation?: string;
  /** Key prefix below `/registry/`, as Kubernetes lays it out: `pods`, `services/specs`, `minions`, `rbac...`. */
  readonly storage: string;
  /** Absent: Name and Age. */
  readonly columns?: readonly Column<T>[];
  /** How kubectl's table sorts a list; absent: as the list is. */
  readonly tableOrder?: (left: T, right: T) => number;
  /** Field selector values beyond `metadata.name` and `metadata.namespace`. */
  readonly selectableFields?: (object: T) => Readonly<Record<string, string>>;
  /** In place, idempotent; also run on objects read with fields an older version did not know. */
  readonly defaults?: (object: T) => void;
  /**
   * A write takes the parts that it leaves alone from the stored object, without decoding, defaulting or encoding them. The kind's
   * strategies must change no part of the old object in place. `defaultStatus`: all that `defaults` does outside the spec.
   */
  readonly reusesParts?: { readonly defaultStatus?: (object: T) => void };
  /** In place: brings an object as it is stored to what this row serves; absent, the stored bytes are what is served. */
  readonly normalizeStored?: (object: T) => void;
  /** Clients compare the bytes of a field with what Go's JSON encoder writes, which escapes `<`, `>` and `&`. */
  readonly escapesAsGo?: true;
  readonly prepareForCreate?: (object: T, context: WriteContext) => void;
  readonly validate?: (object: T, context: WriteContext) => FieldError[];
  readonly statusStrategy?: UpdateStrategy<T>;
  /** Strategies of further subresources whose body is the object: `ephemeralcontainers`, `resize`, `approval`, `finalize`. */
  readonly subresourceStrategies?: Readonly<Record<string, UpdateStrategy<T>>>;
  /**
   * By subresource (empty: the object itself), the fields that its writers never own, such as `metadata.labels`. Default: `spec` for
   * `status`, and `status` for the others.
   */
  readonly resetFields?: Readonly<Record<string, readonly string[]>>;
  /** How this served version reads and writes the objects of another version, the one that is stored. */
  readonly stored?: StoredAs<T>;
  /**
   * Converts objects of other versions of the kind to this row's, where that takes a call to another program; `stored` then
   * only names the stored version.
   */
  readonly convert?: (objects: readonly KubernetesObject[]) => Promise<KubernetesObject[]>;
  /** Where the scale subresource finds its numbers: absent, the resource has none. */
  readonly scale?: ScalePaths<T>;
  /** A deletion is answered with the object, not with a Status. */
  readonly returnsDeleted?: true;
  /** Kind keeps `metadata.generation`: 1 at first, bumped when anything but metadata and status changes. */
  readonly hasGeneration?: boolean;
  /** Fields that may change without a new generation; absent: metadata and status. */
  readonly generationIgnores?: ReadonlySet<string>;
  /** A change of this part of the metadata bumps the generation too. */
  readonly generationCounts?: 'annotations' | 'labels';
  /** The generation is not set at creation: it counts changes only. */
  readonly generationStartsUnset?: true;
  /** PUT of an object that does not exist creates it (default false). */
  readonly allowCreateOnUpdate?: boolean;
  /** PUT without resourceVersion overwrites (default true). */
  readonly allowUnconditionalUpdate?: boolean;
  /** The largest grace period a deletion may wait, in seconds: pods only. */
  readonly gracePeriod?: (object: T, requested: number | undefined) => number;
  /**
   * The first request to delete only marks an object of this kind, in place: a controller removes what it holds first.
   * `finalizers`: those it has, and those that follow from what the caller wishes for its dependents.
   */
  readonly markDeleted?: (object: T, finalizers: string[]) => void;
  /** Nothing is ever owned by an object of this kind: the garbage collector does not look at it. */
  readonly hasNoDependents?: true;
  /** Set if a deletion without a propagation policy keeps the dependents of this kind. */
  readonly orphansByDefault?: { readonly warning?: string };
  /** Whether something other than finalizers of the metadata holds an object that is being deleted. */
  readonly isHeld?: (object: T) => boolean;
}
