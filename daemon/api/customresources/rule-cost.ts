import { own } from '../../apimachinery/own-keys.ts';
import { isJsonObject, type JsonSchema, propertySchema } from './json-schema.ts';
import { mostElements } from './schema-sizes.ts';

/**
 * What rules cost at worst, in the units and by the model of the original: definitions are accepted and refused by it, so it
 * must come to the same numbers. Of what is not known here no harm is thought.
 */

/** A value of which something is known: its schema, or how long it is at most. */
interface Sized {
  readonly schema?: JsonSchema;
  readonly length?: number;
  readonly isText?: boolean;
  readonly element?: Sized;
}

interface Cost {
  readonly cost: number;
  readonly value: Sized;
}

interface Node {
  readonly op: string;
  readonly args: unknown;
}

type Scope = Readonly<Record<string, Sized>>;

const unknown: Sized = {};
const scalar: Sized = { length: 1 };
const listCost = 10;
const mapCost = 30;

/** Reading text, and matching it with a pattern, by their lengths. */
const reading = (length: number): number => Math.ceil(length * 0.1);
const matching = (length: number, pattern: number): number => times(reading(length + 1), Math.ceil(pattern * 0.25));
const times = (left: number, right: number): number => (left === 0 || right === 0 ? 0 : left * right);

const lengthOf = ({ schema, length }: Sized): number | undefined =>
  length ?? (schema === undefined ? undefined : mostElements(schema));

const isText = ({ schema, isText: known }: Sized): boolean =>
  known === true || (schema?.type === 'string' && !['date-time', 'date', 'duration'].includes(schema.format ?? ''));

const isMap = ({ schema }: Sized): boolean => typeof schema?.additionalProperties === 'object';

function elementOf({ schema, element }: Sized): Sized {
  if (element !== undefined) return element;
  const below = schema?.items ?? schema?.additionalProperties;
  return typeof below === 'object' ? { schema: below } : unknown;
}

interface Loop {
  /** Once, and for each element beside what the arguments cost. */
  readonly once: number;
  readonly each: number;
}

/** Macros that look at every element. */
const loops: Readonly<Record<string, Loop>> = {
  all: { once: 1, each: 3 },
  exists: { once: 1, each: 4 },
  exists_one: { once: 2, each: 2 },
  existsOne: { once: 2, each: 2 },
  filter: { once: 11, each: 13 },
  map: { once: 11, each: 12 },
  transformList: { once: 11, each: 12 },
  transformMap: { once: 31, each: 3 },
};

function loop(name: string, { once, each }: Loop, receiver: Cost, args: readonly Node[], scope: Scope): Cost {
  const bodies = ['map', 'transformList', 'transformMap'].includes(name) ? args.length - (args.length > 2 ? 2 : 1) : 1;
  const names = args.filter(({ op }, index) => op === 'id' && index < args.length - 1).slice(0, Math.max(bodies, 1));
  const element = elementOf(receiver.value);
  // One name over a map is that of its keys, whose length no schema says.
  const item = names.length > 1 || !isMap(receiver.value) ? element : { length: 0, isText: true };
  const inner: Scope = { ...scope, [String(names[names.length - 1]?.args)]: item };
  const parts = args.slice(names.length).map((node) => estimate(node, inner));
  const body = parts.reduce((total, { cost }) => total + cost, 0);
  const length = lengthOf(receiver.value) ?? 0;
  const made = name === 'filter' ? element : (parts[parts.length - 1]?.value ?? unknown);
  return {
    cost: receiver.cost + once + times(length, each + body),
    value: each > 4 ? { length, element: made } : scalar,
  };
}

/** Of methods that read text or lists: what they cost beside their arguments, and what comes of them. */
function method([name, receiver, args]: readonly [string, Node, readonly Node[]], scope: Scope): Cost {
  if (name === 'bind' && receiver.op === 'id' && receiver.args === 'cel') {
    const [variable, value, body] = args as [Node, Node, Node];
    const bound = estimate(value, scope);
    const result = estimate(body, { ...scope, [String(variable.args)]: bound.value });
    return { cost: listCost + bound.cost + result.cost, value: result.value };
  }
  const on = estimate(receiver, scope);
  const found = own(loops, name);
  if (found !== undefined) return loop(name, found, on, args, scope);
  const others = args.map((node) => estimate(node, scope));
  const before = others.reduce((total, one) => total + one.cost, on.cost);
  const length = lengthOf(on.value) ?? 0;
  const argument = lengthOf(others[0]?.value ?? unknown) ?? 0;
  const element = elementOf(on.value);
  const answer = (cost: number, value: Sized = scalar): Cost => ({ cost: before + cost, value });
  switch (name) {
    case 'goMatch':
    case 'matches':
      return answer(matching(length, argument));
    case 'find':
      return answer(matching(length, argument), { length, isText: true });
    case 'findAll':
      return answer(matching(length, argument), { length });
    case 'contains':
      return answer(times(reading(length), reading(argument)));
    case 'startsWith':
    case 'endsWith':
      return answer(reading(argument));
    case 'lowerAscii':
    case 'upperAscii':
    case 'trim':
    case 'substring':
      return answer(reading(length), { length, isText: true });
    case 'replace':
      return answer(Math.ceil(length * 0.2), { isText: true });
    case 'split':
      return answer(Math.ceil(length * 0.2), { length });
    case 'join': {
      const whole = times(length, lengthOf(element) ?? 0) + times(argument, Math.max(length - 1, 0));
      return answer(reading(whole), { length: whole, isText: true });
    }
    case 'isSorted':
    case 'sum':
    case 'max':
    case 'min':
    case 'indexOf':
    case 'lastIndexOf':
      if (isText(on.value)) return answer(reading(length));
      return answer(times(length, 1 + (isText(element) ? reading(lengthOf(element) ?? 0) : 0)));
    default:
      return answer(1, unknown);
  }
}

function call([name, args]: readonly [string, readonly Node[]], scope: Scope): Cost {
  if (name === 'has') return { cost: 0, value: scalar };
  const given = args.map((node) => estimate(node, scope));
  const before = given.reduce((total, one) => total + one.cost, 0);
  const [first = unknown] = given.map(({ value }) => value);
  if (name === 'url') return { cost: before + reading(lengthOf(first) ?? 0), value: unknown };
  if (name !== 'string') return { cost: before + 1, value: name === 'size' ? scalar : unknown };
  // A number as text is taken to be as long as can be.
  const isNumber = first.schema?.type === 'integer' || first.schema?.type === 'number' || first === scalar;
  return { cost: before + 1, value: isNumber ? { length: Number.POSITIVE_INFINITY, isText: true } : { isText: true } };
}

const comparisons: ReadonlySet<string> = new Set(['<', '<=', '>', '>=']);

function operator(op: string, args: readonly Node[], scope: Scope): Cost {
  const sides = args.map((node) => estimate(node, scope));
  const before = sides.reduce((total, side) => total + side.cost, 0);
  const values = sides.map(({ value }) => value);
  const lengths = values.flatMap((value) => lengthOf(value) ?? []);
  const ofText = values.some(isText);
  if (op === '&&' || op === '||') return { cost: before, value: scalar };
  if (op === '==' || op === '!=' || (comparisons.has(op) && ofText)) {
    return { cost: before + reading(Math.min(...lengths, lengths.length === 0 ? 1 : Infinity)), value: scalar };
  }
  if (op === 'in') {
    const list = values[1] ?? unknown;
    return { cost: before + (isMap(list) ? 1 : (lengthOf(list) ?? 1)), value: scalar };
  }
  if (op !== '+') return { cost: before + 1, value: scalar };
  const length = lengths.reduce((total, one) => total + one, 0);
  if (ofText) return { cost: before + reading(length), value: { length, isText: true } };
  const list = values.find((value) => value.element !== undefined || value.schema?.type === 'array');
  return { cost: before + 1, value: list === undefined ? scalar : { length, element: elementOf(list) } };
}

function selected([left, name]: readonly [Node, string], scope: Scope): Cost {
  const { cost, value } = estimate(left, scope);
  const schema = propertySchema(value.schema, name) ?? propertySchema(value.schema, name.replace(/^__(.*)__$/, '$1'));
  if (schema === undefined) return { cost: cost + 1, value: unknown };
  // Of an entry of a map that is named like a field, the schema is not asked how long it is.
  const isEntry = isMap(value) && own(value.schema?.properties, name) === undefined;
  return { cost: cost + 1, value: isEntry && mostElements(schema) === 0 ? { schema, length: 1 } : { schema } };
}

function estimate(node: Node, scope: Scope): Cost {
  const args = node.args as readonly Node[];
  switch (node.op) {
    case 'value': {
      const { args: value } = node;
      if (typeof value === 'string') return { cost: 0, value: { length: [...value].length, isText: true } };
      return { cost: 0, value: value instanceof Uint8Array ? { length: value.length } : scalar };
    }
    case 'id':
      return { cost: 1, value: scope[String(node.args)] ?? unknown };
    case '.':
    case '.?':
      return selected(node.args as [Node, string], scope);
    case '[]':
    case '[?]': {
      const [on, index] = args.map((one) => estimate(one, scope));
      return { cost: on!.cost + index!.cost + 1, value: elementOf(on!.value) };
    }
    case 'call':
      return call(node.args as [string, readonly Node[]], scope);
    case 'rcall':
      return method(node.args as [string, Node, readonly Node[]], scope);
    case 'list': {
      const items = args.map((one) => estimate(one, scope));
      const cost = items.reduce((total, one) => total + one.cost, listCost);
      return { cost, value: { length: items.length, element: items[0]?.value ?? unknown } };
    }
    case 'map': {
      const entries = (node.args as readonly (readonly Node[])[]).flat().map((one) => estimate(one, scope));
      return { cost: entries.reduce((total, one) => total + one.cost, mapCost), value: unknown };
    }
    case '?:': {
      const [condition, yes, no] = args.map((one) => estimate(one, scope));
      const longer = (lengthOf(yes!.value) ?? 0) >= (lengthOf(no!.value) ?? 0) ? yes! : no!;
      return { cost: condition!.cost + Math.max(yes!.cost, no!.cost), value: longer.value };
    }
    case '-_':
      // A negative number is a literal.
      if ((node.args as Node).op === 'value') return { cost: 0, value: scalar };
      return { cost: estimate(node.args as Node, scope).cost + 1, value: scalar };
    case '!_':
      return { cost: estimate(node.args as Node, scope).cost + 1, value: scalar };
    default:
      return Array.isArray(node.args) ? operator(node.op, args, scope) : { cost: 0, value: unknown };
  }
}

/** What one evaluation of a rule costs at worst. */
export function estimateRule(tree: unknown, schema: JsonSchema): number {
  return isJsonObject(tree) ? estimate(tree as unknown as Node, { self: { schema }, oldSelf: { schema } }).cost : 0;
}
