import { creationCosts, reading, spend, times } from '../cost.ts';
import { fail, noSuchOverload } from '../errors.ts';
import { type CelMap, compare, Duration, equal, isList, typeOfValue, Uint, type Value } from '../values.ts';
import { type Extent, forEach, type Library, orderedTypes } from './library.ts';
import { int, uint } from './operators.ts';

/** Kubernetes' list library, and CEL's extensions for lists and sets. */

type List = readonly Value[];

const has = (list: List, value: Value): boolean => list.some((item) => equal(item, value));
const hasAll = (list: List, wanted: List): boolean => wanted.every((value) => has(list, value));

const extreme = (name: string, sign: number) => (list: List) =>
  list.length === 0
    ? fail(`${name} called on empty list`)
    : list.reduce((best, item) => (compare(item, best) * sign > 0 ? item : best));

const sums: Readonly<Record<string, readonly [zero: Value, add: (left: never, right: never) => Value]>> = {
  int: [0n, (left: bigint, right: bigint) => int(left + right)],
  uint: [new Uint(0n), (left: Uint, right: Uint) => uint(left.value + right.value)],
  double: [0, (left: number, right: number) => left + right],
  duration: [new Duration(0n), (left: Duration, right: Duration) => new Duration(int(left.value + right.value))],
};

function slice(list: List, from: bigint, to: bigint): List {
  const refuse = (why: string) => fail(`cannot slice(${from}, ${to}), ${why}`);
  if (from < 0n || to < 0n) refuse('negative indexes not supported');
  if (from > to) refuse('start index must be less than or equal to end index');
  if (to > list.length) refuse(`list is length ${list.length}`);
  return list.slice(Number(from), Number(to));
}

function flatten(list: List, depth = 1n): List {
  if (depth < 0n) fail('level must be non-negative');
  return list.flatMap((item) => {
    if (depth === 0n || !isList(item)) return [item];
    spend(item.length / 10);
    return flatten(item, depth - 1n);
  });
}

function sortedBy(list: List, keys: List): List {
  if (keys.some((key) => typeOfValue(key) !== typeOfValue(keys[0]!))) fail('list elements must have the same type');
  return [...list.keys()].sort((one, other) => compare(keys[one]!, keys[other]!)).map((index) => list[index]!);
}

const walking = (list: Extent): number => times(list.most, 1 + reading(list.element));

/** For what makes a list in so many steps for each of so many elements. Upstream takes those for the size of the result. */
function making<T extends Extent[]>(count: (...args: T) => number, each: (...args: T) => number = () => 1) {
  return {
    cost: (...args: T) => Math.ceil(times(count(...args), each(...args))) + creationCosts.list + 1,
    size: count,
  };
}

const known = (index: Extent, otherwise: number): number => Math.max(index.number ?? otherwise, 0);
const squared = (list: Extent): number => times(list.most, list.most);
const sorting = (type: string) => () => (type === 'string' || type === 'bytes' ? 2.1 : 2);
const crossing = (factor: number) => (one: Extent, other: Extent) => 1 + factor * times(one.most, other.most);

export const lists: Library = {
  ...forEach(['bytes', 'list(A)', 'map(A, B)'], (type) => {
    const run = (value: List | Uint8Array | CelMap) => BigInt('length' in value ? value.length : value.size);
    return { [`size(${type}): int`]: run, [`(${type}).size(): int`]: run };
  }),
  ...forEach(orderedTypes, (type) => ({
    [`(list(${type})).isSorted(): bool`]: {
      run: (list: List) => list.every((item, index) => index === 0 || compare(list[index - 1]!, item) <= 0),
      cost: walking,
    },
    [`(list(${type})).min(): ${type}`]: { run: extreme('min', -1), cost: walking },
    [`(list(${type})).max(): ${type}`]: { run: extreme('max', 1), cost: walking },
    [`(list(${type})).sort(): list(${type})`]: {
      run: (list: List) => sortedBy(list, list),
      ...making(squared, sorting(type)),
    },
    [`(list(T)).@sortByAssociatedKeys(list(${type})): list(T)`]: {
      run: sortedBy,
      ...making((_: Extent, keys: Extent) => squared(keys), sorting(type)),
    },
  })),
  ...forEach(Object.entries(sums), ([type, [zero, add]]) => ({
    [`(list(${type})).sum(): ${type}`]: {
      run: (list: List) =>
        list.reduce(
          (sum, item) => (typeOfValue(item) === type ? add(sum as never, item as never) : noSuchOverload()),
          zero,
        ),
      cost: walking,
    },
  })),
  '(list(A)).indexOf(A): int': {
    run: (list: List, value: Value) => BigInt(list.findIndex((item) => equal(item, value))),
    cost: walking,
  },
  '(list(A)).lastIndexOf(A): int': {
    run: (list: List, value: Value) => BigInt(list.findLastIndex((item) => equal(item, value))),
    cost: walking,
  },
  // For devices' attributes, which may be one value or a list.
  '(dyn).includes(dyn): bool': {
    run: (target: Value, value: Value) => has(isList(target) ? target : [target], value),
    cost: walking,
  },
  '(list(T)).slice(int, int): list(T)': {
    run: slice,
    ...making((list: Extent, from: Extent, to: Extent) =>
      Math.max(Math.min(known(to, list.most), list.most) - known(from, 0), 0),
    ),
  },
  '(list(list(T))).flatten(): list(T)': { run: flatten, ...making((list: Extent) => list.most) },
  '(list(dyn)).flatten(int): list(dyn)': {
    run: flatten,
    ...making(
      (list: Extent, _: Extent) => list.most,
      (_, depth) => known(depth, Number.POSITIVE_INFINITY),
    ),
  },
  'lists.range(int): list(int)': {
    run: (count: bigint) =>
      count < 0n
        ? fail(`lists.range: size must be non-negative, got ${count}`)
        : Array.from({ length: Number(count) }, (_, index) => BigInt(index)),
    ...making((count: Extent) => known(count, Number.POSITIVE_INFINITY)),
  },
  '(list(T)).reverse(): list(T)': { run: (list: List) => list.toReversed(), ...making((list: Extent) => list.most) },
  '(list(T)).distinct(): list(T)': {
    run: (list: List) => list.filter((item, index) => !has(list.slice(0, index), item)),
    ...making(squared, () => 2),
  },
  'sets.contains(list(T), list(T)): bool': { run: hasAll, cost: crossing(1) },
  'sets.equivalent(list(T), list(T)): bool': {
    run: (one: List, other: List) => hasAll(one, other) && hasAll(other, one),
    cost: crossing(2),
  },
  'sets.intersects(list(T), list(T)): bool': {
    run: (one: List, other: List) => one.some((value) => has(other, value)),
    cost: crossing(1),
  },
};
