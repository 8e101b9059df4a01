import type { ApiError } from '../../apimachinery/api-error.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { Identity } from '../../client/api-client.ts';
import type { ResourceRow } from '../resources/resource-row.ts';
import { forbidden, qualifiedResource } from '../status-errors.ts';
import { observeStep } from './metrics.ts';

export type AdmissionOperation = 'CREATE' | 'UPDATE' | 'DELETE' | 'CONNECT';

/** `definition`: its schema, where it has one. */
export interface ObjectKind {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
  readonly definition?: string;
}

/** What admission tells of a request to those who keep records of it. */
export interface RequestNotes {
  /** Goes into the audit log's record. */
  annotate(key: string, value: string): void;
  /** Webhooks took so many milliseconds. */
  waited(ms: number): void;
}

/** One write on its way into the store. */
export interface AdmissionRequest {
  readonly operation: AdmissionOperation;
  readonly row: ResourceRow;
  readonly namespace: string;
  readonly name: string;
  readonly subresource: string;
  /** What is to be stored; plug-ins change it in place. Absent on DELETE. */
  readonly object?: KubernetesObject;
  /**
   * What `object` is when it is no object of the resource: the options of a connection (`pods/exec`), an `Eviction` posted to
   * `pods/eviction`.
   */
  readonly objectKind?: ObjectKind;
  /** What is stored now; never changed. Absent on CREATE. */
  readonly old?: KubernetesObject;
  readonly identity: Identity;
  readonly dryRun: boolean;
  readonly warn: (text: string) => void;
  readonly notes?: RequestNotes;
  /** Fields of the request's `CreateOptions`, `UpdateOptions` or `DeleteOptions`. */
  readonly options?: object | undefined;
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
   * Yields true, or a promise of it, when it has changed the object in a way that those before it must see: all are asked
   * once more then, with `again`.
   */
  readonly admit?: (request: AdmissionRequest, again: boolean) => unknown;
  readonly validate?: (request: AdmissionRequest) => void | Promise<void>;
}

interface Selected {
  readonly admit: readonly NonNullable<AdmissionPlugin['admit']>[];
  readonly validate: readonly NonNullable<AdmissionPlugin['validate']>[];
}

/** The plug-ins in their order. */
export class AdmissionChain {
  readonly #plugins: readonly AdmissionPlugin[];
  readonly #selected = new WeakMap<ResourceRow, Map<string, Selected>>();

  constructor(plugins: readonly AdmissionPlugin[]) {
    this.#plugins = plugins;
  }

  async admit(request: AdmissionRequest): Promise<void> {
    const started = performance.now();
    try {
      if (await this.#admitAll(request, false)) await this.#admitAll(request, true);
      observeStep('admit', request.operation, false, started);
    } catch (error) {
      observeStep('admit', request.operation, true, started);
      throw error;
    }
  }

  async #admitAll(request: AdmissionRequest, again: boolean): Promise<boolean> {
    let isChanged = false;
    for (const step of this.#select(request).admit) {
      const result = step(request, again);
      if ((result instanceof Promise ? await result : result) === true) isChanged = true;
    }
    return isChanged;
  }

  async validate(request: AdmissionRequest): Promise<void> {
    const started = performance.now();
    try {
      for (const step of this.#select(request).validate) {
        const result = step(request);
        if (result !== undefined) await result;
      }
      observeStep('validate', request.operation, false, started);
    } catch (error) {
      observeStep('validate', request.operation, true, started);
      throw error;
    }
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
      selected = {
        admit: plugins.flatMap((plugin) => (plugin.admit === undefined ? [] : [plugin.admit])),
        validate: plugins.flatMap((plugin) => (plugin.validate === undefined ? [] : [plugin.validate])),
      };
      this.#selected.set(row, known.set(key, selected));
    }
    return selected;
  }
}
