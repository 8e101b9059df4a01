import { spend } from './cost.ts';
import { fail, noSuchOverload } from './errors.ts';

/** A CEL value. An `int` is a `bigint`, a `double` a `number`. */
export type Value = null | boolean | bigint | number | string | Uint8Array | readonly Value[] | Instance;

/** A value of a type that JavaScript has no likeness of. */
export abstract class Instance {
  /** The name of the value's type in function signatures. */
  abstract get type(): string;

  /** `other` is of the same type. */
  equals(other: this): boolean {
    return this === other;
  }
}

export const isInt64 = (value: bigint): boolean => BigInt.asIntN(64, value) === value;
export const isUint64 = (value: bigint): boolean => BigInt.asUintN(64, value) === value;

/** A value that is represented by an integer, and can therefore be ordered. */
abstract class Count extends Instance {
  readonly value: bigint;

  constructor(value: bigint) {
    super();
    this.value = value;
  }

  override equals(other: this): boolean {
    return this.value === other.value;
  }
}

export class Uint extends Count {
  get type(): 'uint' {
    return 'uint';
  }
}

/** Nanoseconds since 1970. */
export class Timestamp extends Count {
  get type(): 'timestamp' {
    return 'timestamp';
  }
}

/** Nanoseconds. */
export class Duration extends Count {
  get type(): 'duration' {
    return 'duration';
  }
}

export class Optional extends Instance {
  readonly value: Value | undefined;

  constructor(value: Value | undefined) {
    super();
    this.value = value;
  }

  get type(): string {
    return 'optional_type';
  }

  override equals({ value }: this): boolean {
    return this.value === undefined || value === undefined ? this.value === value : equal(this.value, value);
  }
}

/** The result of `type(x)`. */
export class TypeValue extends Instance {
  readonly name: string;

  constructor(name: string) {
    super();
    this.name = name;
  }

  get type(): string {
    return 'type';
  }

  override equals(other: this): boolean {
    return this.name === other.name;
  }
}

/** A map, or an object: its fields are read in the same way. */
export abstract class CelMap extends Instance {
  get type(): string {
    return 'map';
  }

  abstract keys(): readonly Value[];

  /** Undefined: there is no such key. */
  abstract get(key: Value): Value | undefined;

  has(key: Value): boolean {
    return this.get(key) !== undefined;
  }

  get size(): number {
    return this.keys().length;
  }

  /** As `get`, for a name in an expression. */
  field(name: string): Value | undefined {
    return this.get(name);
  }

  override equals(other: this): boolean {
    return this.size === other.size && this.keys().every((key) => equalParts(this.get(key)!, other.get(key)));
  }
}

/** Numbers of different types are one key when they are worth the same. */
const keyOf = (key: Value): unknown =>
  key instanceof Uint ? key.value : Number.isInteger(key) ? BigInt(key as number) : key;

/** A map that an expression has made. */
export class MadeMap extends CelMap {
  readonly #entries = new Map<unknown, readonly [key: Value, value: Value]>();

  constructor(entries: Iterable<readonly [Value, Value]> = []) {
    super();
    for (const [key, value] of entries) this.set(key, value);
  }

  set(key: Value, value: Value): void {
    this.#entries.set(keyOf(key), [key, value]);
  }

  keys(): readonly Value[] {
    return Array.from(this.#entries.values(), ([key]) => key);
  }

  override get size(): number {
    return this.#entries.size;
  }

  get(key: Value): Value | undefined {
    return this.#entries.get(keyOf(key))?.[1];
  }
}

/** The result of `Type{field: value}`. */
export class MadeMessage extends MadeMap {
  readonly typeName: string;

  constructor(typeName: string) {
    super();
    this.typeName = typeName;
  }
}

/** A list that its schema declares to be a set or a map: order does not count, and adding to it merges. */
export class UnorderedList extends Array<Value> {
  static override get [Symbol.species](): ArrayConstructor {
    return Array;
  }

  /** Tells elements apart. */
  declare identify: (item: Value) => unknown;

  static holding(items: Iterable<Value>, identify: UnorderedList['identify']): UnorderedList {
    const list = new UnorderedList();
    for (const item of items) list.push(item);
    list.identify = identify;
    return list;
  }

  byIdentity(items: readonly Value[] = this): Map<unknown, Value> {
    spend(items.length * partCost);
    return new Map(items.map((item) => [this.identify(item), item]));
  }
}

export const isList = (value: Value | undefined): value is readonly Value[] => Array.isArray(value);

const plainTypes: Readonly<Record<string, string>> = {
  boolean: 'bool',
  bigint: 'int',
  number: 'double',
  string: 'string',
};

export function typeOfValue(value: Value): string {
  if (typeof value !== 'object') return plainTypes[typeof value]!;
  if (value instanceof Instance) return value.type;
  return value === null ? 'null' : isList(value) ? 'list' : 'bytes';
}

const longTypeNames: Readonly<Record<string, string>> = {
  null: 'null_type',
  timestamp: 'google.protobuf.Timestamp',
  duration: 'google.protobuf.Duration',
};

/** The name of a type at run time. */
export const longTypeName = (name: string): string => longTypeNames[name] ?? name;

function numberIn(value: Value): bigint | number | undefined {
  if (typeof value === 'bigint' || typeof value === 'number') return value;
  return value instanceof Uint ? value.value : undefined;
}

/** Upstream counts only the outermost elements of what it compares, but lists that hold one another can have billions. */
const partCost = 0.02;

function equalParts(left: Value, right: Value | undefined): boolean {
  spend(partCost);
  return right !== undefined && equal(left, right);
}

export function equal(left: Value, right: Value): boolean {
  if (typeof left === typeof right && typeof left !== 'object') return left === right;
  if (numberIn(left) !== undefined) return numberIn(right) !== undefined && compare(left, right, false) === 0;
  if (left === null || typeof left !== 'object' || typeOfValue(left) !== typeOfValue(right)) return left === right;
  if (left instanceof Instance) return left.equals(right as Instance);
  if (left instanceof Uint8Array) return Buffer.compare(left, right as Uint8Array) === 0;
  const others = right as readonly Value[];
  if (left.length !== others.length) return false;
  if (!(left instanceof UnorderedList)) return left.every((item, index) => equalParts(item, others[index]));
  const known = left.byIdentity();
  // Without the count, `[1, 1]` would equal the set of 1 and 2.
  return (
    others.every((item) => equalParts(item, known.get(left.identify(item)))) &&
    left.byIdentity(others).size === known.size
  );
}

const order = <T>(left: T, right: T): number => (left < right ? -1 : left > right ? 1 : 0);

/** By code points. JavaScript puts those that it keeps in two halves before some that it does not. */
function compareTexts(left: string, right: string): number {
  let at = 0;
  while (at < left.length && left.charCodeAt(at) === right.charCodeAt(at)) at++;
  return (left.codePointAt(at) ?? -1) - (right.codePointAt(at) ?? -1);
}

/**
 * Returns a negative number, zero or a positive number. Fails for values without an order; a NaN among numbers gives
 * NaN unless `mustOrder`.
 */
export function compare(left: Value, right: Value, mustOrder = true): number {
  const [one, other] = [numberIn(left), numberIn(right)];
  if (one !== undefined && other !== undefined) {
    if (Number.isNaN(one) || Number.isNaN(other)) return mustOrder ? fail('NaN values cannot be ordered') : Number.NaN;
    return typeof one === typeof other ? order(one, other) : order(Number(one), Number(other));
  }
  if (typeOfValue(left) !== typeOfValue(right)) noSuchOverload();
  if (left instanceof Count) return order(left.value, (right as Count).value);
  if (left instanceof Uint8Array) return Buffer.compare(left, right as Uint8Array);
  if (typeof left === 'string') return compareTexts(left, right as string);
  return typeof left === 'object' ? noSuchOverload() : order<unknown>(left, right);
}
