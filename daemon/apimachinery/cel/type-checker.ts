import type { Functions, Overload } from './library/library.ts';
import {
  type Call,
  dottedName,
  type Entries,
  type Expression,
  type Field,
  type Item,
  type Loop,
  type Name,
  type Problem,
} from './syntax.ts';
import {
  type CelType,
  dyn,
  isAnything,
  mostGeneral,
  sameType,
  typeNamed,
  typeText,
  Unification,
  unknownType,
} from './types.ts';
import { TypeValue, typeOfValue } from './values.ts';

/** The variables and functions that an expression may name. */
export interface Declarations {
  readonly variables: ReadonlyMap<string, CelType>;
  readonly functions: Functions;
  /** The type that `name{...}` makes, if there is one. */
  readonly message?: ((name: string) => CelType | undefined) | undefined;
}

/** The names that loops have bound, innermost first. */
type Scope = { readonly name: string; readonly type: CelType; readonly outer: Scope } | undefined;

const bool = typeNamed('bool');
const optional = (of: CelType): CelType => typeNamed('optional_type', of);

/** Names that stand for types: `type(x) == int`. */
const typeNames: ReadonlyMap<string, CelType> = new Map([
  ...['bool', 'bytes', 'double', 'int', 'string', 'uint', 'type'].map((name) => [name, typeNamed(name)] as const),
  ['list', typeNamed('list', dyn)],
  ['map', typeNamed('map', dyn, dyn)],
  ['optional_type', optional(dyn)],
  ['null_type', typeNamed('null')],
  ['google.protobuf.Timestamp', typeNamed('timestamp')],
  ['google.protobuf.Duration', typeNamed('duration')],
  ['net.IP', typeNamed('net.IP')],
  ['net.CIDR', typeNamed('net.CIDR')],
]);

/** `{x: x}` doubles a type, and can be said again and again. */
const largestType = 500;
const sizeOf = ({ of }: CelType): number => of.reduce((size, part) => size + sizeOf(part), 1);

/** Finds the types of one expression and what is wrong with them, as upstream's checker does. */
class Check {
  readonly problems: Problem[] = [];
  readonly #types = new Unification();
  readonly #declared: Declarations;
  readonly #seen: Expression[] = [];

  constructor(declared: Declarations) {
    this.#declared = declared;
  }

  whole(tree: Expression): void {
    this.#check(tree, undefined);
    for (const node of this.#seen) node.type = this.#types.resolve(node.type!, dyn);
  }

  #check(node: Expression, scope: Scope): CelType {
    const type = this.#types.resolve(this.#typeOf(node, scope));
    node.type = sizeOf(type) > largestType ? this.#refuse(node, 'the type of the expression is too large') : type;
    this.#seen.push(node);
    return node.type;
  }

  #refuse({ at }: Expression, text: string): CelType {
    this.problems.push({ at, text });
    return unknownType;
  }

  #undeclared(node: Expression, name: string): CelType {
    return this.#refuse(node, `undeclared reference to '${name}'`);
  }

  #expect(node: Expression, wanted: CelType, found: CelType): boolean {
    if (this.#types.accepts([found], [wanted])) return true;
    this.#refuse(node, `expected type '${typeText(wanted)}' but found '${typeText(found)}'`);
    return false;
  }

  #typeOf(node: Expression, scope: Scope): CelType {
    switch (node.kind) {
      case 'literal':
        return typeNamed(typeOfValue(node.value));
      case 'name':
        for (let bound = scope; bound !== undefined; bound = bound.outer)
          if (bound.name === node.name) return bound.type;
        return this.#declared.variables.get(node.name) ?? this.#typeName(node) ?? this.#undeclared(node, node.name);
      case 'field':
        return this.#typeName(node) ?? this.#field(node, scope);
      case 'call':
        return this.#call(node, scope);
      case 'list':
        return typeNamed('list', this.#joined(node.items.map((item) => this.#item(item, scope))));
      case 'entries':
        return node.message === undefined ? this.#map(node, scope) : this.#message(node, node.message, scope);
      case 'loop':
        return this.#loop(node, scope);
    }
  }

  #typeName(node: Name | Field): CelType | undefined {
    const type = typeNames.get(dottedName(node) ?? '');
    if (type === undefined) return undefined;
    node.constant = new TypeValue(type.name);
    return typeNamed('type', type);
  }

  #field(node: Field, scope: Scope): CelType {
    const type = this.#check(node.of, scope);
    const isOptional = type.name === 'optional_type';
    const found = this.#fieldOf(node, isOptional ? type.of[0]! : type);
    if (node.mode === 'test') return bool;
    return isOptional || node.mode === 'optional' ? optional(found) : found;
  }

  #fieldOf(node: Field, target: CelType): CelType {
    if (target.name === 'map') return target.of[1]!;
    if (target.field !== undefined)
      return target.field(node.name) ?? this.#refuse(node, `undefined field '${node.name}'`);
    if (target.isParameter) this.#types.accepts([dyn], [target]);
    else if (!isAnything(target)) this.#refuse(node, `type '${typeText(target)}' does not support field selection`);
    return dyn;
  }

  /** Returns the type that an element contributes to a list or map literal. */
  #item({ value, isOptional }: Item, scope: Scope): CelType {
    const type = this.#check(value, scope);
    if (!isOptional || isAnything(type)) return type;
    if (type.name === 'optional_type') return type.of[0]!;
    this.#refuse(value, `expected type '${typeText(optional(type))}' but found '${typeText(type)}'`);
    return type;
  }

  #joined(types: readonly CelType[]): CelType {
    if (types.length === 0) return this.#types.fresh();
    return types.reduce((joined, type) => (this.#types.accepts([joined], [type]) ? mostGeneral(joined, type) : dyn));
  }

  #map({ entries }: Entries, scope: Scope): CelType {
    const keys = entries.map(({ key }) => this.#check(key, scope));
    return typeNamed('map', this.#joined(keys), this.#joined(entries.map((entry) => this.#item(entry, scope))));
  }

  #message(node: Entries, name: string, scope: Scope): CelType {
    const type = this.#declared.message?.(name);
    if (type === undefined) return this.#undeclared(node, name);
    for (const entry of node.entries) {
      const field = entry.key.kind === 'literal' ? String(entry.key.value) : '';
      const found = this.#item(entry, scope);
      const wanted = type.field?.(field) ?? this.#refuse(entry.key, `undefined field '${field}'`);
      if (this.#types.accepts([found], [wanted])) continue;
      const types = `is '${typeText(wanted)}' but provided type is '${typeText(found)}'`;
      this.#refuse(entry.key, `expected type of field '${field}' ${types}`);
    }
    return type;
  }

  #loop(node: Loop, outer: Scope): CelType {
    const range = this.#check(node.range, outer);
    const accumulated = this.#check(node.initial, outer);
    const after = { name: node.accumulator, type: accumulated, outer };
    const bound = this.#elementsOf(node, range);
    const within = node.names.reduce<Scope>(
      (scope, name, index) => ({ name, type: bound[index]!, outer: scope }),
      after,
    );
    this.#expect(node.condition, bool, this.#check(node.condition, within));
    this.#expect(node.step, accumulated, this.#check(node.step, within));
    return this.#check(node.result, after);
  }

  /** The types of the names that a loop binds. */
  #elementsOf(node: Loop, range: CelType): readonly CelType[] {
    if (range.name === 'map') return range.of;
    if (range.name === 'list') return node.names.length === 1 ? range.of : [typeNamed('int'), range.of[0]!];
    if (isAnything(range) || range.isParameter) {
      this.#types.accepts([dyn], [range]);
      return [dyn, dyn];
    }
    const what = `expression of type '${typeText(range)}' cannot be range of a comprehension`;
    this.#refuse(node.range, `${what} (must be list, map, or dynamic)`);
    return [unknownType, unknownType];
  }

  #call(node: Call, scope: Scope): CelType {
    const { functions } = this.#declared;
    const qualified = node.isMethod ? `${dottedName(node.args[0]!)}.${node.name}` : '';
    if (functions.has(qualified)) Object.assign(node, { name: qualified, isMethod: false, args: node.args.slice(1) });
    const given = node.args.map((argument) => this.#check(argument, scope));
    if (node.name === '_&&_' || node.name === '_||_') {
      const areRight = node.args.map((argument, index) => this.#expect(argument, bool, given[index]!));
      return areRight.every(Boolean) ? bool : unknownType;
    }
    const all = functions.get(node.name);
    if (all === undefined) return this.#undeclared(node, node.name);
    let result: CelType | undefined;
    node.overloads = all.filter((overload) => {
      const type = overload.isMethod === node.isMethod ? this.#resultOf(overload, given) : undefined;
      if (type !== undefined) result = result === undefined || sameType(result, type) ? type : dyn;
      return type !== undefined;
    });
    if (result !== undefined) return result;
    const texts = given.map((type) => typeText(this.#types.resolve(type, dyn)));
    const receiver = node.isMethod ? `${texts.shift()}.` : '';
    return this.#refuse(
      node,
      `found no matching overload for '${node.name}' applied to '${receiver}(${texts.join(', ')})'`,
    );
  }

  /** Returns the overload's result type, or undefined if it does not accept these arguments. */
  #resultOf(overload: Overload, given: readonly CelType[]): CelType | undefined {
    const parameters = new Map<string, CelType>();
    const instantiate = (type: CelType): CelType => {
      if (type.isParameter !== true) return type.of.length === 0 ? type : { ...type, of: type.of.map(instantiate) };
      const known = parameters.get(type.name) ?? this.#types.fresh();
      parameters.set(type.name, known);
      return known;
    };
    return this.#types.accepts(given, overload.args.map(instantiate))
      ? this.#types.resolve(instantiate(overload.result))
      : undefined;
  }
}

/** Gives each node its type and each call its overloads. Those say nothing when there are problems. */
export function checkTypes(tree: Expression, declared: Declarations): Problem[] {
  const check = new Check(declared);
  check.whole(tree);
  return check.problems;
}
