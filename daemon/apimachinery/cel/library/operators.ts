import { goFloat } from '../../go-value.ts';
import { reading, spend } from '../cost.ts';
import { fail } from '../errors.ts';
import {
  type CelMap,
  compare,
  equal,
  isInt64,
  isList,
  isUint64,
  longTypeName,
  type MadeMap,
  Optional,
  typeOfValue,
  Uint,
  UnorderedList,
  type Value,
} from '../values.ts';
import { type Extent, forEach, type Library, orderedTypes } from './library.ts';

export const int = (value: bigint): bigint => (isInt64(value) ? value : fail('integer overflow'));
export const uint = (value: bigint): Uint => (isUint64(value) ? new Uint(value) : fail('unsigned integer overflow'));

/** For the signatures of what the evaluator does itself. */
export const notCalled = (): never => {
  throw new Error('a function that does not evaluate all its arguments was called with them');
};

/** A key as a message shows it. */
export function keyText(key: Value): string {
  if (typeof key === 'number') return goFloat(key);
  return key instanceof Uint
    ? String(key.value)
    : typeof key === 'object'
      ? longTypeName(typeOfValue(key))
      : String(key);
}

const arithmetic: Readonly<Record<string, (left: bigint, right: bigint) => bigint>> = {
  '+': (left, right) => left + right,
  '-': (left, right) => left - right,
  '*': (left, right) => left * right,
  '/': (left, right) => (right === 0n ? fail('division by zero') : left / right),
  // The remainder of the one division that overflows does so too.
  '%': (left, right) =>
    right === 0n ? fail('modulus by zero') : left - (left < 0n ? int(left / right) : left / right) * right,
};

const relations: Readonly<Record<string, (order: number) => boolean>> = {
  '<': (order) => order < 0,
  '<=': (order) => order <= 0,
  '>': (order) => order > 0,
  '>=': (order) => order >= 0,
};

const numbers = ['int', 'uint', 'double'];
const comparablePairs = [
  ...orderedTypes.map((type) => [type, type]),
  ...numbers.flatMap((one) => numbers.filter((other) => other !== one).map((other) => [one, other])),
];

const shorter = (left: Extent, right: Extent): number => reading(Math.min(left.most, right.most));
const together = (left: Extent, right: Extent): number => left.most + right.most;
const joining = { cost: (left: Extent, right: Extent) => reading(together(left, right)), size: together };

/** Values of Kubernetes' own types are compared in a step. */
const comparedAtOnce: ReadonlySet<string> = new Set([
  'net.IP',
  'net.CIDR',
  'kubernetes.Quantity',
  'kubernetes.Semver',
  'kubernetes.URL',
]);

function addLists(left: readonly Value[], right: readonly Value[]): readonly Value[] {
  // Upstream copies nothing here, and so counts nothing. Doubling a list must not fill the heap.
  spend(Math.floor((left.length + right.length) / 20));
  if (!(left instanceof UnorderedList)) return [...left, ...right];
  return UnorderedList.holding(left.byIdentity([...left, ...right]).values(), left.identify);
}

function indexIn(key: Value): number {
  if (typeof key === 'bigint' || key instanceof Uint) return Number(key instanceof Uint ? key.value : key);
  if (typeof key !== 'number') fail(`unsupported index type '${longTypeName(typeOfValue(key))}' in list`);
  return Number.isInteger(key) ? key : fail(`unsupported index value ${goFloat(key)} in list`);
}

function partOf(holder: Value | undefined, key: Value): Value | undefined {
  if (isList(holder)) return holder[indexIn(key)];
  return holder !== undefined && typeOfValue(holder) === 'map' ? (holder as CelMap).get(key) : undefined;
}

const optionalPart = (holder: Value, key: Value): Optional =>
  new Optional(partOf(holder instanceof Optional ? holder.value : holder, key));

/** `a[b]`, whatever the types are. */
export function index(holder: Value, key: Value): Value {
  if (holder instanceof Optional) return optionalPart(holder, key);
  const value = partOf(holder, key);
  return value === undefined
    ? fail(`${isList(holder) ? 'index out of bounds' : 'no such key'}: ${keyText(key)}`)
    : value;
}

/** Adds to the map that a loop is making. */
function insert(map: MadeMap, key: Value, value: Value): MadeMap {
  if (map.get(key) !== undefined) fail(`insert failed: key ${keyText(key)} already exists`);
  map.set(key, value);
  return map;
}

export const operators: Library = {
  '_?_:_(bool, A, A): A': notCalled,
  '@not_strictly_false(bool): bool': notCalled,
  '!_(bool): bool': (value: boolean) => !value,
  '-_(double): double': (value: number) => -value,
  '-_(int): int': (value: bigint) => int(-value),
  '_==_(A, A): bool': { run: equal, cost: (left, right) => (comparedAtOnce.has(left.type) ? 1 : shorter(left, right)) },
  '_!=_(A, A): bool': { run: (left: Value, right: Value) => !equal(left, right), cost: shorter },
  ...forEach(Object.entries(relations), ([sign, holds]) =>
    forEach(comparablePairs, ([left, right]) => ({
      [`_${sign}_(${left}, ${right}): bool`]: {
        run: (one: Value, other: Value) => holds(compare(one, other)),
        ...((left === 'string' || left === 'bytes') && { cost: shorter }),
      },
    })),
  ),
  ...forEach(Object.entries(arithmetic), ([sign, work]) => ({
    [`_${sign}_(int, int): int`]: (left: bigint, right: bigint) => int(work(left, right)),
    [`_${sign}_(uint, uint): uint`]: (left: Uint, right: Uint) => uint(work(left.value, right.value)),
  })),
  '_+_(double, double): double': (left: number, right: number) => left + right,
  '_-_(double, double): double': (left: number, right: number) => left - right,
  '_*_(double, double): double': (left: number, right: number) => left * right,
  '_/_(double, double): double': (left: number, right: number) => left / right,
  '_+_(string, string): string': { ...joining, run: (left: string, right: string) => left + right },
  '_+_(bytes, bytes): bytes': {
    ...joining,
    run: (left: Uint8Array, right: Uint8Array) => Buffer.concat([left, right]),
  },
  '_+_(list(A), list(A)): list(A)': { run: addLists, size: together },
  '@in(A, list(A)): bool': {
    run: (value: Value, list: readonly Value[]) => list.some((item) => equal(value, item)),
    cost: (_, list) => list.most,
  },
  '@in(A, map(A, B)): bool': (key: Value, map: CelMap) => map.has(key),
  '_[_](list(A), int): A': index,
  '_[_](map(A, B), A): B': index,
  '_[_](optional_type(list(V)), int): optional_type(V)': index,
  '_[_](optional_type(map(K, V)), K): optional_type(V)': index,
  '_[?_](list(V), int): optional_type(V)': optionalPart,
  '_[?_](optional_type(list(V)), int): optional_type(V)': optionalPart,
  '_[?_](map(K, V), K): optional_type(V)': optionalPart,
  '_[?_](optional_type(map(K, V)), K): optional_type(V)': optionalPart,
  'cel.@mapInsert(map(K, V), K, V): map(K, V)': insert,
  'cel.@mapInsert(map(K, V), map(K, V)): map(K, V)': (map: MadeMap, more: CelMap) => {
    spend(more.size - 1);
    return more.keys().reduce((all: MadeMap, key) => insert(all, key, more.get(key)!), map);
  },
};
