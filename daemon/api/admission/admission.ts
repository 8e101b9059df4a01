import type { TLSSocket } from 'node:tls';
import type { ApiError } from '../../apimachinery/api-error.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { forbidden, qualifiedResource } from '../status-errors.ts';
import { type AdmissionStep, type Timing, timingOf } from './metrics.ts';

export type AdmissionOperation = 'CREATE' | 'UPDATE' | 'DELETE' | 'CONNECT';

/** `definition`: its schema, where it has one. */
export interface ObjectKind {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
  readonly definition?: string;
}

/** The details of a request that admission shares with the audit log and other records. */
export interface RequestNotes {
  /** The connection on which the request came. */
  readonly socket?: TLSSocket;
  /** Goes into the audit log's record; what `showsContent` of an object, only where that is recorded too. */
  annotate(key: string, value: string, showsContent?: boolean): void;
  /** Webhooks took so many milliseconds. */
  waited(ms: number): void;
}

/** One write on its way into the store. */
export interface AdmissionRequest {
  readonly operation: AdmissionOperation;
  /** Set when an UPDATE is a patch or an apply. */
  readonly verb?: 'patch' | undefined;
  readonly row: ResourceDescriptor;
  readonly namespace: string;
  readonly name: string;
  readonly subresource: string;
  /** The object to store; plugins change it in place, except the spec in a status write, which may be that of `old`. Absent on DELETE. */
  readonly object?: KubernetesObject;
  /**
   * The kind of `object`, if it differs from the resource's kind: the options of a connection (`pods/exec`), an
   * `Eviction` posted to `pods/eviction`.
   */
  readonly objectKind?: ObjectKind;
  /** The currently stored object, which plugins must not change. Absent on CREATE. */
  readonly old?: KubernetesObject;
  readonly identity: Identity;
  readonly dryRun: boolean;
  readonly warn: (text: string) => void;
  readonly notes?: RequestNotes;
  /** Fields of the request's `CreateOptions`, `UpdateOptions` or `DeleteOptions`. */
  readonly options?: object | undefined;
}

/** An update or a deletion, as far as it is known before its body is read. */
export interface StoredTarget extends Pick<AdmissionRequest, 'row' | 'name' | 'identity'> {
  readonly operation: 'UPDATE' | 'DELETE';
  readonly old: KubernetesObject;
}

/** The 403 of a plug-in. An object that has no name yet goes by the start of the one it would get. */
export function refusal(
  { row, name, object }: Pick<AdmissionRequest, 'row' | 'name' | 'object'>,
  why: string,
): ApiError {
  return forbidden(row.handle, name || object?.metadata?.name || (object?.metadata?.generateName ?? ''), why);
}

/**
 * A step that each write passes: `admit` may change the object, `validate` sees the final one. Both refuse by throwing an
 * `ApiError`.
 */
export interface AdmissionPlugin {
  readonly name: string;
  readonly operations: readonly AdmissionOperation[];
  /** Asked also where the object is no object of the resource (`objectKind`). */
  readonly seesAll?: boolean;
  /** `pods` or `pods.apps`-like qualified names (`deployments.apps`); absent: every resource. */
  readonly resources?: readonly string[];
  /**
   * Returns true, or a promise of it, when it has changed the object in a way that those before it must see: all are asked
   * once more then, with `again`.
   */
  readonly admit?: (request: AdmissionRequest, again: boolean) => unknown;
  readonly validate?: (request: AdmissionRequest) => void | Promise<void>;
  /**
   * Refuses an update or a deletion by the stored object alone, before the request is applied to it. The error of a patch and
   * the answer to a repeated deletion show that object, and neither waits for `admit`.
   */
  readonly screen?: (request: StoredTarget) => void;
}

/** The plug-ins that have a part in one step of a request. */
interface TimedPlugins {
  readonly timing: Timing;
  readonly parts: readonly { readonly run: NonNullable<AdmissionPlugin['admit']>; readonly timing: Timing }[];
}

type Selected = Readonly<Record<AdmissionStep, TimedPlugins>>;

function stepOf(plugins: readonly AdmissionPlugin[], type: AdmissionStep, operation: AdmissionOperation): TimedPlugins {
  const parts = plugins.flatMap(({ name, [type]: run }) =>
    run === undefined ? [] : [{ run, timing: timingOf(type, operation, name) }],
  );
  return { timing: timingOf(type, operation), parts };
}

/** All are asked once more when one says that it has changed the object. */
async function take({ timing, parts }: TimedPlugins, request: AdmissionRequest): Promise<void> {
  const started = performance.now();
  let since = started;
  let isChanged = false;
  for (let again = false; ; again = true) {
    // An iterator that lives across an `await` allocates at each step.
    for (let index = 0; index < parts.length; index++) {
      const part = parts[index]!;
      try {
        const result = part.run(request, again);
        if ((result instanceof Promise ? await result : result) === true) isChanged = true;
      } catch (error) {
        part.timing.observe(true, since);
        timing.observe(true, started);
        throw error;
      }
      since = part.timing.observe(false, since);
    }
    if (again || !isChanged) break;
  }
  timing.observe(false, started);
}

/** The plug-ins in their order. */
export class AdmissionChain {
  readonly #plugins: readonly AdmissionPlugin[];
  readonly #screening: readonly AdmissionPlugin[];
  readonly #selected = new WeakMap<ResourceDescriptor, Map<string, Selected>>();

  constructor(plugins: readonly AdmissionPlugin[]) {
    this.#plugins = plugins;
    this.#screening = plugins.filter(({ screen }) => screen !== undefined);
  }

  screen(request: StoredTarget): void {
    for (const { screen } of this.#screening) screen!(request);
  }

  admit(request: AdmissionRequest): Promise<void> {
    return take(this.#select(request).admit, request);
  }

  validate(request: AdmissionRequest): Promise<void> {
    return take(this.#select(request).validate, request);
  }

  #select({ operation, row, objectKind }: AdmissionRequest): Selected {
    const isOther = objectKind !== undefined;
    const key = isOther ? `other ${operation}` : operation;
    const known = this.#selected.get(row) ?? new Map<string, Selected>();
    let selected = known.get(key);
    if (selected === undefined) {
      const name = qualifiedResource(row.handle);
      const plugins = this.#plugins.filter(
        (plugin) =>
          plugin.operations.includes(operation) &&
          (!isOther || plugin.seesAll === true) &&
          (plugin.resources === undefined || plugin.resources.includes(name)),
      );
      selected = { admit: stepOf(plugins, 'admit', operation), validate: stepOf(plugins, 'validate', operation) };
      this.#selected.set(row, known.set(key, selected));
    }
    return selected;
  }
}
