import { own } from '../../apimachinery/own-keys.ts';
import { overloadsOf } from './signatures.ts';
import { type CelType, dyn, isAnything, typeNamed, typeText, Unification, unknownType } from './types.ts';

/** A node of the evaluator's parser, with the text it stands for. */
export interface ParsedNode {
  readonly op: string;
  readonly args: unknown;
  readonly start: number;
  readonly end: number;
  readonly pos: number;
  readonly input: string;
}

export interface TypeProblem {
  /** Index in the expression. */
  readonly at: number;
  readonly text: string;
}

type Names = ReadonlyMap<string, CelType>;

const bool = typeNamed('bool');
const int = typeNamed('int');
const list = (of: CelType): CelType => typeNamed('list', of);
const optional = (of: CelType): CelType => typeNamed('optional_type', of);

/** Names that stand for types: `type(x) == int`. */
const typeNames: Names = new Map(
  [
    ...['bool', 'bytes', 'double', 'int', 'string', 'uint', 'type'].map((name) => [name, typeNamed(name)] as const),
    ['list', list(dyn)] as const,
    ['map', typeNamed('map', dyn, dyn)] as const,
    ['null_type', typeNamed('null')] as const,
    ['google.protobuf.Timestamp', typeNamed('timestamp')] as const,
    ['google.protobuf.Duration', typeNamed('duration')] as const,
  ].map(([name, type]) => [name, typeNamed('type', type)] as const),
);

/** Operators by what messages call them. */
const operatorNames: Readonly<Record<string, string>> = { in: '@in', '!_': '!_', '-_': '-_' };

/** A dotted name, if the node is one. */
function dottedName(node: ParsedNode): string | undefined {
  if (node.op === 'id') return node.args as string;
  if (node.op !== '.') return undefined;
  const [left, name] = node.args as [ParsedNode, string];
  const before = dottedName(left);
  return before === undefined ? undefined : `${before}.${name}`;
}

/** Where the original says that an expression is: at its operator, the dot of a field or the parenthesis of a call. */
function placeOf({ op, args, start, pos, input }: ParsedNode): number {
  const after = (end: number, sign: string) => Math.max(input.indexOf(sign, end), start);
  if (op === 'call') return after(start, '(');
  if (op === 'rcall') {
    const [name, { end }] = args as [string, ParsedNode];
    return after(after(after(end, '.'), name), '(');
  }
  if (op === '.' || op === '.?') return Math.max(input.lastIndexOf('.', pos - 1), start);
  if (!Array.isArray(args) || op === 'list' || op === 'map') return start;
  const [{ end }] = args as [ParsedNode];
  return after(end, op === '[]' || op === '[?]' ? '[' : op === '?:' ? '?' : op);
}

/** Finds what is wrong with the types of one expression, as the original's checker does. */
class Check {
  readonly problems: TypeProblem[] = [];
  readonly #types = new Unification();

  readonly #names: Names;
  readonly #mayMix: boolean;

  constructor(names: Names, mayMix: boolean) {
    this.#names = names;
    this.#mayMix = mayMix;
  }

  typeOf(node: ParsedNode, names: Names): CelType {
    return this.#types.resolve(this.#typeOf(node, names));
  }

  /** The type of the whole expression. */
  result(node: ParsedNode): CelType {
    return this.#types.resolve(this.#typeOf(node, this.#names), dyn);
  }

  #refuse(node: ParsedNode, text: string): CelType {
    this.problems.push({ at: placeOf(node), text });
    return unknownType;
  }

  #typeOf(node: ParsedNode, names: Names): CelType {
    const { op } = node;
    switch (op) {
      case 'value':
        return typeOfLiteral(node.args);
      case 'id': {
        const name = node.args as string;
        return names.get(name) ?? typeNames.get(name) ?? this.#undeclared(node, name);
      }
      case '.':
      case '.?': {
        const name = op === '.' ? dottedName(node) : undefined;
        const known = name === undefined ? undefined : (names.get(name) ?? typeNames.get(name));
        return known ?? this.#field(node, names);
      }
      case 'call': {
        const [name, args] = node.args as [string, readonly ParsedNode[]];
        if (name === 'has' && args.length === 1) {
          if (args[0]!.op !== '.') return this.#refuse(args[0]!, 'invalid argument to has() macro');
          this.#field(args[0]!, names, node);
          return bool;
        }
        return this.#call(
          node,
          name,
          undefined,
          args.map((arg) => this.typeOf(arg, names)),
        );
      }
      case 'rcall':
        return this.#method(node, names);
      case 'list':
        return list(this.#joined(node.args as readonly ParsedNode[], names));
      case 'map': {
        const entries = node.args as readonly (readonly [ParsedNode, ParsedNode])[];
        const keys = this.#joined(
          entries.map(([key]) => key),
          names,
        );
        return typeNamed(
          'map',
          keys,
          this.#joined(
            entries.map(([, value]) => value),
            names,
          ),
        );
      }
      case '&&':
      case '||':
        return this.#logical(node.args as readonly ParsedNode[], names);
      default: {
        const args = (Array.isArray(node.args) ? node.args : [node.args]) as readonly ParsedNode[];
        const types = args.map((arg) => this.typeOf(arg, names));
        return this.#call(node, operatorNames[op] ?? operatorName(op), undefined, types);
      }
    }
  }

  #undeclared(node: ParsedNode, name: string): CelType {
    return this.#refuse(node, `undeclared reference to '${name}' (in container '')`);
  }

  /** `place`: where what is wrong is said to be. */
  #field(node: ParsedNode, names: Names, place = node): CelType {
    const [operand, name] = node.args as [ParsedNode, string];
    const type = this.typeOf(operand, names);
    const isOptional = type.name === 'optional_type';
    const target = isOptional ? type.of[0]! : type;
    const found = this.#fieldOf(place, target, name);
    return isOptional || node.op === '.?' ? optional(found) : found;
  }

  #fieldOf(node: ParsedNode, target: CelType, name: string): CelType {
    if (target.name === 'map') return target.of[1]!;
    if (target.field !== undefined) {
      return target.field(name) ?? this.#refuse(node, `undefined field '${name}'`);
    }
    if (!isAnything(target) && target.isParameter !== true) {
      this.#refuse(node, `type '${typeText(target)}' does not support field selection`);
    }
    return dyn;
  }

  #logical(args: readonly ParsedNode[], names: Names): CelType {
    const types = args.map((arg) => this.typeOf(arg, names));
    const isRight = args.map((arg, index) => this.#mustBeBool(arg, types[index]!));
    return isRight.every(Boolean) ? bool : unknownType;
  }

  #mustBeBool(node: ParsedNode, type: CelType): boolean {
    if (this.#types.accepts([type], [bool])) return true;
    this.#refuse(node, `expected type 'bool' but found '${typeText(type)}'`);
    return false;
  }

  /** The one type of all elements of a literal. */
  #joined(items: readonly ParsedNode[], names: Names): CelType {
    let joined: CelType | undefined;
    for (const item of items) {
      const type = this.typeOf(item, names);
      if (joined === undefined) joined = type;
      else if (!this.#types.accepts([joined], [type])) {
        if (this.#mayMix) return dyn;
        joined = this.#refuse(item, `expected type '${typeText(joined)}' but found '${typeText(type)}'`);
      } else if (isAnything(type)) joined = type;
    }
    return joined ?? this.#types.fresh();
  }

  #call(node: ParsedNode, name: string, target: CelType | undefined, args: readonly CelType[]): CelType {
    const overloads = overloadsOf(name);
    if (overloads === undefined) return this.#undeclared(node, name);
    const given = target === undefined ? args : [target, ...args];
    let result: CelType | undefined;
    for (const overload of overloads) {
      if (overload.isMethod !== (target !== undefined)) continue;
      const parameters = new Map<string, CelType>();
      const own = (type: CelType): CelType => {
        if (type.isParameter !== true) return type.of.length === 0 ? type : { ...type, of: type.of.map(own) };
        const known = parameters.get(type.name) ?? this.#types.fresh();
        parameters.set(type.name, known);
        return known;
      };
      if (!this.#types.accepts(given, overload.args.map(own))) continue;
      const type = this.#types.resolve(own(overload.result));
      result = result === undefined || typeText(result) === typeText(type) ? type : dyn;
    }
    if (result !== undefined) return result;
    const texts = given.map((type) => typeText(this.#types.resolve(type, dyn)));
    const receiver = target === undefined ? '' : `${texts.shift()}.`;
    return this.#refuse(node, `found no matching overload for '${name}' applied to '${receiver}(${texts.join(', ')})'`);
  }

  #method(node: ParsedNode, names: Names): CelType {
    const [name, target, args] = node.args as [string, ParsedNode, readonly ParsedNode[]];
    // A library that not all expressions have: `cel` is a name where they do.
    if (name === 'bind' && args.length === 3 && dottedName(target) === 'cel' && names.has('cel')) {
      const [variable, bound, result] = args as [ParsedNode, ParsedNode, ParsedNode];
      return this.typeOf(result, new Map([...names, [variable.args as string, this.typeOf(bound, names)]]));
    }
    const macro = own(macros, name)?.[args.length];
    if (macro !== undefined) {
      const bound = args.slice(0, macro.names).map(({ args: bound }) => bound as string);
      const range = this.typeOf(target, names);
      const types = macro.range(range) ?? this.#notARange(target, range);
      const inner = new Map([...names, ...bound.map((one, index) => [one, types[index] ?? dyn] as const)]);
      const rest = args.slice(macro.names);
      return macro.type({
        types: rest.map((arg) => this.typeOf(arg, inner)),
        bound: types,
        range,
        mustBeBool: (index, type) => this.#mustBeBool(rest[index]!, type),
        call: (operator, ...of) => this.#call(node, operator, undefined, of),
        method: (method, on, ...of) => this.#call(node, method, on, of),
      });
    }
    const types = args.map((arg) => this.typeOf(arg, names));
    const prefix = dottedName(target);
    const qualified = `${prefix}.${name}`;
    if (prefix !== undefined && overloadsOf(qualified) !== undefined) {
      return this.#call(node, qualified, undefined, types);
    }
    return this.#call(node, name, this.typeOf(target, names), types);
  }

  #notARange(node: ParsedNode, type: CelType): readonly CelType[] {
    const what = `expression of type '${typeText(type)}' cannot be range of a comprehension`;
    this.#refuse(node, `${what} (must be list, map, or dynamic)`);
    return [unknownType, unknownType];
  }
}

const operatorName = (op: string): string =>
  op === '[]' ? '_[_]' : op === '[?]' ? '_[?_]' : op === '?:' ? '_?_:_' : `_${op}_`;

function typeOfLiteral(value: unknown): CelType {
  if (value === null) return typeNamed('null');
  if (value instanceof Uint8Array) return typeNamed('bytes');
  const names: Readonly<Record<string, string>> = {
    string: 'string',
    bigint: 'int',
    number: 'double',
    boolean: 'bool',
  };
  return typeNamed(names[typeof value] ?? 'uint');
}

/** What a macro has come to be called with. */
interface Expansion {
  /** Of the arguments after the names. */
  readonly types: readonly CelType[];
  /** Of the names. */
  readonly bound: readonly CelType[];
  readonly range: CelType;
  mustBeBool(index: number, type: CelType): boolean;
  call(operator: string, ...types: CelType[]): CelType;
  method(name: string, target: CelType, ...types: CelType[]): CelType;
}

interface Macro {
  readonly names: number;
  /** What the names stand for over a value of this type; undefined when nothing can be looped over. */
  range(type: CelType): readonly CelType[] | undefined;
  type(expansion: Expansion): CelType;
}

/** Elements of lists and keys of maps. */
function elements(type: CelType): readonly CelType[] | undefined {
  if (type.name === 'list' || type.name === 'map') return [type.of[0]!];
  return isAnything(type) || type.isParameter ? [dyn] : undefined;
}

/** Indexes and elements of lists, keys and values of maps. */
function entries(type: CelType): readonly CelType[] | undefined {
  if (type.name === 'list') return [int, type.of[0]!];
  if (type.name === 'map') return type.of;
  return isAnything(type) || type.isParameter ? [dyn, dyn] : undefined;
}

/** What is kept when there is a condition is the result of a conditional expression. */
const kept = ({ types, call }: Expansion, made: CelType): CelType =>
  types.length === 1 ? made : call('_?_:_', types[0]!, made, made);

const quantified = ({ types, mustBeBool }: Expansion): CelType => {
  mustBeBool(0, types[0]!);
  return bool;
};
const counted = ({ types, call }: Expansion): CelType => {
  call('_?_:_', types[0]!, int, int);
  return bool;
};
const mapped = (expansion: Expansion): CelType => kept(expansion, list(expansion.types.at(-1)!));
const filtered = ({ types, bound, call }: Expansion): CelType =>
  call('_?_:_', types[0]!, list(bound[0]!), list(bound[0]!));
const value = (type: CelType): readonly CelType[] => [type.name === 'optional_type' ? type.of[0]! : dyn];

const over = (range: Macro['range'], names: number, type: Macro['type']): Macro => ({ names, range, type });

/** By name and number of arguments. */
const macros: Readonly<Record<string, Readonly<Record<number, Macro>>>> = {
  all: { 2: over(elements, 1, quantified), 3: over(entries, 2, quantified) },
  exists: { 2: over(elements, 1, quantified), 3: over(entries, 2, quantified) },
  exists_one: { 2: over(elements, 1, counted) },
  existsOne: { 2: over(elements, 1, counted), 3: over(entries, 2, counted) },
  map: { 2: over(elements, 1, mapped), 3: over(elements, 1, mapped) },
  filter: { 2: over(elements, 1, filtered) },
  transformList: { 3: over(entries, 2, mapped), 4: over(entries, 2, mapped) },
  transformMap: Object.fromEntries(
    [3, 4].map((count) => [
      count,
      over(entries, 2, (of) => kept(of, typeNamed('map', of.bound[0]!, of.types.at(-1)!))),
    ]),
  ),
  transformMapEntry: Object.fromEntries(
    [3, 4].map((count) => [count, over(entries, 2, (of) => kept(of, of.types.at(-1)!))]),
  ),
  sortBy: { 2: over(elements, 1, ({ range }) => range) },
  optMap: {
    2: over(value, 1, ({ range, types, method }) => {
      method('hasValue', range);
      return optional(types[0]!);
    }),
  },
  optFlatMap: {
    2: over(value, 1, ({ range, types, method }) => {
      method('hasValue', range);
      return types[0]!;
    }),
  },
};

export interface TypedExpression {
  readonly type: CelType;
  /** In the order of the text; the type says nothing when there are any. */
  readonly problems: readonly TypeProblem[];
}

/** The type of a parsed expression whose variables have these types. `mayMix`: lists and maps may hold values of several. */
export function checkTypes(tree: ParsedNode, variables: ReadonlyMap<string, CelType>, mayMix = false): TypedExpression {
  const check = new Check(variables, mayMix);
  const type = check.result(tree);
  return { type, problems: check.problems.sort((one, other) => one.at - other.at) };
}
