import type { LabelMatcher } from '../../daemon/apimachinery/label-selector.ts';
import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import type { Event, Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import type { ListeningPort } from '../../daemon/lib/socket-tables.ts';
import type { Component } from '../../proto/generated/balsa/control/v1/control.ts';
import type { ControlClient } from '../client/services.ts';
import type { NotChecked } from './explanation.ts';

export interface ReadOptions {
  /** The read only improves a hint: a failure is not reported. */
  readonly quiet?: boolean;
  /** The read can only lead to a note: a failure is reported, but the object may still be called healthy. */
  readonly optional?: boolean;
}

export interface Selection extends ReadOptions {
  /** Absent: all namespaces. */
  readonly namespace?: string | undefined;
  readonly labels?: LabelMatcher;
  /** Selects by name. Only `thorough` facts support it. */
  readonly name?: string;
  /** Selects the pods of one node. */
  readonly nodeName?: string;
}

/** Where an object is, or would be. */
export interface Place {
  readonly resource: Resource;
  readonly namespace?: string | undefined;
  readonly name: string;
}

export interface LogRange {
  readonly tailLines?: number;
  readonly sinceSeconds?: number;
  readonly timestamps?: boolean;
}

export type { ListeningPort };

/** Describes a resource that is not built in, as far as reading it needs. */
export function customResource<T extends KubernetesObject>(
  apiVersion: string,
  kind: string,
  resource: string,
  namespaced = true,
): Resource<T> {
  const [group = '', version = ''] = apiVersion.split('/');
  return { group, version, kind, resource, namespaced, verbs: [], subresources: [], definition: '' };
}

/** An active check: it does what a client would do. */
export interface Attempt<T> {
  /** Names it for the user. Attempts of one name are made once. */
  readonly what: string;
  /** Ends within seconds. Rejects if the check cannot be made; a failure that it finds is a result. */
  run(client: ControlClient): Promise<T>;
  /** Describes the result for the list of checks. Undefined leaves the attempt out. */
  outcome(result: T): string | number | undefined;
}

/**
 * The cluster's state, as checks read it. Every answer is immediate, and `undefined` means "not known": not read yet, not held, or
 * forbidden. A check concludes nothing from that. Only `null` means that an object does not exist.
 */
export interface Facts {
  /** Milliseconds since 1970. */
  readonly now: number;
  /** False for a survey of objects in memory, which leaves out the checks that cost much. */
  readonly thorough: boolean;
  /** Whether attempts are made. */
  readonly isActive: boolean;
  /** Some objects are only supposed to be as they are, so a pod's status is no result of them; see what-if.ts. */
  readonly isSupposed?: true;
  /** Runs the checks of one object, given by `keyOfName`. Only supposed facts need to know whose reads they answer. */
  whileChecking?<T>(object: string, check: () => T): T;
  get<T extends KubernetesObject>(
    resource: Resource<T>,
    namespace: string | undefined,
    name: string,
    options?: ReadOptions,
  ): T | null | undefined;
  list<T extends KubernetesObject>(resource: Resource<T>, selection?: Selection): readonly T[] | undefined;
  /** As `list`, for a resource that is only known by a name such as `widgets.example.com`. */
  listByName(resource: string, namespace: string, options?: ReadOptions): readonly KubernetesObject[] | undefined;
  /** Newest first; none of an earlier object of the same name. */
  events(object: KubernetesObject): readonly Event[];
  /** The Warning events, newest first. One request serves a whole namespace. */
  warnings(object: KubernetesObject): readonly Event[];
  warningsIn(namespace: string): readonly Event[];
  attempt<T>(attempt: Attempt<T>): T | undefined;
  /** Runs `check` with all its reads optional. */
  optionally<T>(check: () => T): T;
  /** Runs `check` with all its reads quiet. */
  quietly<T>(check: () => T): T;
  /** Null: the server has no such kind. */
  resourceOf(apiVersion: string, kind: string): Resource | null | undefined;
  /** Records what was checked. */
  record(what: string): void;
  logTail(pod: Pod, container: string, previous: boolean, range?: LogRange): readonly string[] | undefined;
  /** The last lines of a workload's deleted pod that had failed, below a heading. */
  keptLog?(workload: KubernetesObject): readonly string[] | undefined;
  listeningPorts(pod: Pod): readonly ListeningPort[] | undefined;
  /** Whether a TCP port accepts a connection at the pod's loopback address. */
  acceptsConnection(pod: Pod, port: number): boolean | undefined;
  /** The components of each server, by its name; undefined for one that does not answer. */
  serverComponents(): ReadonlyMap<string, readonly Component[] | undefined> | undefined;
  /** Records what could not be checked. `essential`: without it, the object cannot be called healthy. */
  skip(notChecked: NotChecked, essential: boolean): void;
}
