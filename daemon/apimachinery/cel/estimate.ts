import { creationCosts, times } from './cost.ts';
import type { Extent } from './library/library.ts';
import { accumulator, optionalTarget } from './macros.ts';
import { type Call, type Expression, type Field, type Loop, partsOf } from './syntax.ts';
import type { CelType } from './types.ts';

/**
 * Estimates an expression's worst-case cost, in the units and by the model of upstream. CRDs are accepted and refused
 * by it, so it must come to the same numbers, also where those are too high or too low.
 */

/** How large a value can be, by the steps to it from a variable: names of fields, `@items`, `@keys`, `@values`. Undefined: unknown. */
export type SizeAt = (steps: readonly string[]) => number | undefined;

/** The facts that the cost estimate knows about a value. */
interface Known {
  /** The way to it, beginning with a variable. */
  readonly path?: readonly string[] | undefined;
  readonly most?: number | undefined;
  readonly least?: number | undefined;
  /** For a list or map that the expression makes: how large its keys and its values are at most. */
  readonly parts?: readonly [keys: number, values: number] | undefined;
}

interface Estimate extends Known {
  readonly cost: number;
}

type Scope = ReadonlyMap<string, Known>;

const unlimited = Number.POSITIVE_INFINITY;
const fixedTypes: ReadonlySet<string> = new Set(['bool', 'int', 'uint', 'double', 'timestamp', 'duration', 'type']);
const isFixed = ({ name, of }: CelType): boolean => (name === 'optional_type' ? isFixed(of[0]!) : fixedTypes.has(name));
const total = (estimates: readonly Estimate[]): number => estimates.reduce((sum, { cost }) => sum + cost, 0);
const largest = (all: readonly Known[]): number => all.reduce((size, { most }) => Math.max(size, most ?? unlimited), 0);
const onward = ({ path = [] }: Known, step: string): readonly string[] => [...path, step];

function joinedParts({ parts: one }: Known, { parts: other }: Known): Known['parts'] {
  return one === undefined || other === undefined
    ? (one ?? other)
    : [Math.max(one[0], other[0]), Math.max(one[1], other[1])];
}

class Estimator {
  readonly #sizeAt: SizeAt;

  constructor(sizeAt: SizeAt) {
    this.#sizeAt = sizeAt;
  }

  of(node: Expression, scope: Scope): Estimate {
    const estimate = this.#bare(node, scope);
    if (estimate.most !== undefined) return estimate;
    const bound = node.kind === 'name' ? scope.get(node.name)?.most : undefined;
    return { ...estimate, most: this.#atPath(estimate.path) ?? (isFixed(node.type!) ? 1 : bound) };
  }

  /** The first step is taken for the variable whatever it is: an element of what `filter` made is looked up as if it were `self`. */
  #atPath(path: Known['path']): number | undefined {
    return path === undefined || path.length === 0 ? undefined : this.#sizeAt(path.slice(1));
  }

  #bare(node: Expression, scope: Scope): Estimate {
    switch (node.kind) {
      case 'literal': {
        const { value } = node;
        const size = typeof value === 'string' ? [...value].length : value instanceof Uint8Array ? value.length : 1;
        return { cost: 0, most: size, least: size };
      }
      case 'name': {
        const bound = scope.get(node.name);
        return { cost: 1, path: bound === undefined ? [node.name] : bound.path, parts: bound?.parts };
      }
      case 'field':
        return node.constant === undefined ? this.#field(node, scope) : { cost: 1, path: [node.name] };
      case 'call':
        return this.#call(node, scope);
      case 'loop':
        return this.#loop(node, scope);
      default: {
        const all = partsOf(node).map((part) => this.of(part, scope));
        if (node.kind === 'list')
          return { cost: creationCosts.list + total(all), most: all.length, parts: [1, largest(all)] };
        const [keys = 0, values = 0] = [0, 1].map((side) => largest(all.filter((_, index) => index % 2 === side)));
        return { cost: creationCosts.map + total(all), most: all.length / 2, parts: [keys, values] };
      }
    }
  }

  #field({ of, mode, name }: Field, scope: Scope): Estimate {
    const holder = this.of(of, scope);
    if (mode !== 'read') return { cost: holder.cost + (mode === 'test' ? 0 : 1) };
    const isCounted = of.type!.name === 'map' || of.type!.field !== undefined;
    return { cost: holder.cost + (isCounted ? 1 : 0), path: onward(holder, name) };
  }

  #call(node: Call, scope: Scope): Estimate {
    const args = node.args.map((argument) => this.of(argument, scope));
    const [first, second, third] = args as [Estimate, Estimate, Estimate];
    if (node.name === '_&&_' || node.name === '_||_') return { cost: total(args) };
    if (node.name === 'dyn') return { cost: first.cost + 1, most: first.most, parts: first.parts };
    if (node.name === '_?_:_') {
      const cost = first.cost + Math.max(second.cost, third.cost);
      return { cost, most: largest([second, third]), parts: joinedParts(second, third) };
    }
    const extents = args.map((known, index) => this.#extent(node.args[index]!, known));
    const overloads = node.overloads!;
    const cost = total(args) + Math.max(...overloads.map((overload) => overload.cost?.(...extents) ?? 1));
    const indexed =
      node.name === '_[_]' ? overloads.findLast(({ args: [of] }) => of!.name !== 'optional_type') : undefined;
    if (indexed !== undefined) {
      return {
        cost,
        most: first.parts?.[1],
        path: onward(first, indexed.args[0]!.name === 'list' ? '@items' : '@values'),
      };
    }
    const sizes = overloads.flatMap((overload) => overload.size?.(...extents) ?? []);
    const most = sizes.length === 0 ? undefined : Math.max(...sizes);
    return { cost, most, parts: node.name === '_+_' ? joinedParts(first, second) : undefined };
  }

  #extent(node: Expression, known: Known): Extent {
    const { name: type, of } = node.type!;
    const holdsText = type === 'list' && ['string', 'bytes'].includes(of[0]!.name);
    const element = known.path === undefined ? undefined : this.#atPath(onward(known, '@items'));
    return {
      type,
      most: known.most ?? unlimited,
      least: known.least ?? 0,
      element: holdsText ? (element ?? unlimited) : 0,
      number: node.kind === 'literal' && typeof node.value === 'bigint' ? Number(node.value) : undefined,
    };
  }

  #loop(node: Loop, outer: Scope): Estimate {
    const [range, initial] = [this.of(node.range, outer), this.of(node.initial, outer)];
    const after = new Map(outer).set(node.accumulator, initial);
    const isList = node.range.type!.name === 'list';
    const key = { path: onward(range, isList ? '@indices' : '@keys'), most: range.parts?.[0] };
    const value = { path: onward(range, isList ? '@items' : '@values'), most: range.parts?.[1] };
    const bound = node.names.length === 2 ? [key, value] : [isList ? value : key];
    const within = new Map<string, Known>([
      ...after,
      ...node.names.map((name, index) => [name, bound[index]!] as const),
    ]);
    const [condition, step] = [this.of(node.condition, within), this.of(node.step, within)];
    const result = this.of(node.result, after);
    // Where the name stands, twice, upstream has the whole expression.
    if (node.accumulator === optionalTarget) return { cost: result.cost + 2 * (initial.cost - 1), most: result.most };
    const count = range.most ?? unlimited;
    const cost = total([range, initial, result]) + times(count, condition.cost + step.cost);
    if (node.accumulator !== accumulator) return { cost, most: result.most, parts: result.parts };
    return node.initial.kind === 'literal' ? { cost, most: 1 } : { cost, most: count, parts: step.parts };
  }
}

/** Estimates the cost of a type-checked expression. The cost is infinite if the expression iterates over unbounded input. */
export function estimateCost(tree: Expression, sizeAt: SizeAt): number {
  return new Estimator(sizeAt).of(tree, new Map()).cost;
}
