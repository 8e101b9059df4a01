import { type Environment, Optional } from '@marcbachmann/cel-js';
import { sortedBy } from './list-extension.ts';
import { celMap } from './map-value.ts';

/** What the evaluator hands to macros, as far as these need it. */
interface Node {
  readonly op: string;
  readonly args: unknown;
}
interface Scope {
  forkWithVariable(name: string, type: unknown): Scope;
  reuse(parent: Scope): Scope;
  setIterValue(value: unknown, evaluator: Evaluator): Scope;
}
interface Checker {
  check(node: Node, scope: Scope): unknown;
  getType(name: string): unknown;
  createError(code: string, message: string, node: Node): Error;
}
interface Evaluator {
  run(node: Node, scope: Scope): unknown;
}
interface Call {
  readonly args: readonly Node[];
  readonly receiver: Node;
}
type Step = (bound: readonly unknown[], node: Node) => unknown;

/** A name that a macro binds. */
function nameOf(node: Node, checker: Checker): string {
  if (node.op === 'id') return node.args as string;
  throw checker.createError('invalid_macro_argument', 'argument must be a simple name', node);
}

/**
 * A macro whose first arguments are names: `act` gets the receiver's value and a function that evaluates one of the other
 * arguments with those names bound.
 */
function binding(names: number, type: string, act: (value: unknown, step: Step, rest: readonly Node[]) => unknown) {
  return ({ args, receiver }: Call) => {
    const rest = args.slice(names);
    let scopes: readonly Scope[] = [];
    return {
      async: false,
      typeCheck(checker: Checker, _macro: unknown, outer: Scope) {
        checker.check(receiver, outer);
        let scope = outer;
        scopes = args.slice(0, names).map((node) => {
          scope = scope.forkWithVariable(nameOf(node, checker), checker.getType('dyn'));
          return scope;
        });
        for (const node of rest) checker.check(node, scope);
        return checker.getType(type);
      },
      evaluate(evaluator: Evaluator, _macro: unknown, outer: Scope) {
        const step: Step = (bound, node) => {
          let scope = outer;
          for (const [index, own] of scopes.entries()) scope = own.reuse(scope).setIterValue(bound[index], evaluator);
          return evaluator.run(node, scope);
        };
        return act(evaluator.run(receiver, outer), step, rest);
      },
    };
  };
}

/** Index and element of a list, key and value of a map. */
function entriesOf(value: unknown): [unknown, unknown][] {
  if (Array.isArray(value)) return value.map((item, index) => [BigInt(index), item]);
  if (value instanceof Map) return [...value];
  if (typeof value === 'object' && value !== null) return Object.entries(value);
  throw new Error('no such overload');
}

/** Whether one element settles it with `wanted`; an element that fails counts only when no other does. */
function quantifier(wanted: boolean) {
  return (value: unknown, step: Step, [predicate]: readonly Node[]): boolean => {
    let failure: unknown;
    for (const entry of entriesOf(value)) {
      try {
        if (step(entry, predicate!) === wanted) return wanted;
      } catch (error) {
        failure ??= error;
      }
    }
    if (failure !== undefined) throw failure;
    return !wanted;
  };
}

const existsOne = (value: unknown, step: Step, [predicate]: readonly Node[]): boolean =>
  entriesOf(value).filter((entry) => step(entry, predicate!) === true).length === 1;

/** Entries that pass the filter, if there is one, each with what the last argument makes of it. */
function transformed(value: unknown, step: Step, rest: readonly Node[]): [unknown, unknown][] {
  const transform = rest[rest.length - 1]!;
  return entriesOf(value)
    .filter((entry) => rest.length === 1 || step(entry, rest[0]!) === true)
    .map((entry) => [entry[0], step(entry, transform)]);
}

const asMap = (entries: Iterable<readonly [unknown, unknown]>): object =>
  celMap(Object.fromEntries([...entries].map(([key, value]) => [String(key), value])));

function mergedEntries(value: unknown, step: Step, rest: readonly Node[]): object {
  const merged = new Map<string, unknown>();
  for (const [, made] of transformed(value, step, rest)) {
    for (const [key, item] of entriesOf(made)) {
      if (merged.has(String(key))) throw new Error(`insert failed: key ${String(key)} already exists`);
      merged.set(String(key), item);
    }
  }
  return asMap(merged);
}

function isZero(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return !value;
  return (Array.isArray(value) || Object.getPrototypeOf(value) === Object.prototype) && Object.keys(value).length === 0;
}

/** Comprehensions over index and element or key and value, and those over optional values. */
export function registerComprehensions(environment: Environment): void {
  environment
    .registerFunction('list.all(ast, ast, ast): bool', binding(2, 'bool', quantifier(false)))
    .registerFunction('list.exists(ast, ast, ast): bool', binding(2, 'bool', quantifier(true)))
    .registerFunction('list.existsOne(ast, ast, ast): bool', binding(2, 'bool', existsOne))
    .registerFunction(
      'list.existsOne(ast, ast): bool',
      binding(1, 'bool', (value, step, [predicate]) => {
        const items = Array.isArray(value) ? value : entriesOf(value).map(([key]) => key);
        return items.filter((item) => step([item], predicate!) === true).length === 1;
      }),
    )
    .registerFunction(
      'list.sortBy(ast, ast): list<dyn>',
      binding(1, 'list', (list, step, [key]) => sortedBy(list as unknown[], (item) => step([item], key!))),
    );
  for (const args of ['ast, ast, ast', 'ast, ast, ast, ast']) {
    environment
      .registerFunction(
        `list.transformList(${args}): list<dyn>`,
        binding(2, 'list', (value, step, rest) => transformed(value, step, rest).map(([, item]) => item)),
      )
      .registerFunction(
        `list.transformMap(${args}): map<dyn, dyn>`,
        binding(2, 'map', (value, step, rest) => asMap(transformed(value, step, rest))),
      )
      .registerFunction(`list.transformMapEntry(${args}): map<dyn, dyn>`, binding(2, 'map', mergedEntries));
  }
  const present = (value: unknown): unknown[] => {
    if (!(value instanceof Optional)) throw new Error('no such overload');
    return value.hasValue() ? [value.value()] : [];
  };
  environment
    .registerFunction('presentItems(list): list<dyn>', (items: unknown) =>
      entriesOf(items).flatMap(([, item]) => present(item)),
    )
    .registerFunction('presentEntries(map): map<string, dyn>', (entries: unknown) =>
      asMap(entriesOf(entries).flatMap(([key, item]) => present(item).map((value) => [key, value] as const))),
    );
  const ofOptional = (act: (value: unknown) => unknown) =>
    binding(1, 'optional', (optional, step, [transform]) => {
      if (!(optional instanceof Optional)) throw new Error('no such overload');
      return optional.hasValue() ? act(step([optional.value()], transform!)) : Optional.none();
    });
  environment
    .registerFunction('OptionalNamespace.ofNonZeroValue(dyn): optional<dyn>', (_: unknown, value: unknown) =>
      isZero(value) ? Optional.none() : Optional.of(value),
    )
    .registerFunction('optional.optMap(ast, ast): optional<dyn>', ofOptional(Optional.of))
    .registerFunction(
      'optional.optFlatMap(ast, ast): optional<dyn>',
      ofOptional((value) => value),
    );
}
