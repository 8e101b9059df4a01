// The two shapes of a rule. A rule is pure: it does no I/O, and remembers nothing.
import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import type { Problem } from './problem.ts';

/** A kind of objects, or those of them that match `fieldSelector`. */
export type Source<T extends KubernetesObject = KubernetesObject> = Resource<T> & {
  readonly fieldSelector?: string;
  /** Returns the part of an object that the rules need, so that a long list does not fill the heap. */
  keep?(object: T): T;
};

export interface ObjectFacts {
  readonly now: number;
  /** Takes one of the rule's own sources. */
  list<T extends KubernetesObject>(source: Source<T>): readonly T[];
  get<T extends KubernetesObject>(source: Source<T>, namespace: string | undefined, name: string): T | undefined;
  /** False for a source in `mayRead` that could not be read, and so looks empty. */
  isKnown(source: Source): boolean;
}

/** The type of a method, so that the rules for different kinds fit into one table. */
type Judge<T> = { judge(object: T): readonly Problem[] }['judge'];

/**
 * Judges objects one at a time, so that an object on which it throws hides no other. It does not run while one of its
 * sources is unreadable. The leader runs it on its informers, and a server on what the caller of `status` may list.
 */
export interface ObjectRule<T extends KubernetesObject = KubernetesObject> {
  readonly name: string;
  readonly judges: Source<T>;
  readonly reads?: readonly Source[];
  /** Sources without which it still runs. */
  readonly mayRead?: readonly Source[];
  /** Like `mayRead`, for sources that only some objects call for. It is asked after the others were read. */
  mayAlsoRead?(facts: ObjectFacts): readonly Source[];
  /** Builds what the rule needs once for each pass, such as an index, and returns the judge of one object. */
  prepare(facts: ObjectFacts): Judge<T>;
}

export interface ServerFacts {
  readonly now: number;
  /** The status of one server, with the members and the nodes. Only administrators get its components. */
  readonly reply: StatusResponse;
  /** By member ID: the status of each server that has answered, also the one of `reply`. */
  readonly answers: ReadonlyMap<bigint, StatusResponse>;
  /** The nodes that `balsactl status` has asked in vain. */
  readonly silentNodes?: ReadonlySet<string>;
}

/** Judges what the servers say of themselves. It runs in `balsactl status` and on the leader. */
export interface ServerRule {
  readonly name: string;
  judge(facts: ServerFacts): readonly Problem[];
}
