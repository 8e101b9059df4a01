import { copyJson, isNumber, jsonKind } from '../json-value.ts';
import { canonicalQuantity, parseQuantity, QuantityError } from '../quantity.ts';
import { parseTime } from '../time.ts';
import { numberText } from '../written-numbers.ts';
import { customSchema } from './custom-schemas.ts';
import { countKeys, mostStrictProblems } from './duplicate-keys.ts';
import { goFields } from './go-fields.ts';
import { type Definition, type FieldType, schemaNamed } from './schema.ts';
import { noteSentEmpty, toldFromNone } from './sent-empty.ts';
import { emptyObject, zeroValue } from './zero-value.ts';

/** A JSON value that does not fit its field; the message is the one Go's JSON decoder gives. */
export class DecodeError extends Error {
  override readonly name = 'DecodeError';
  /** The error message in the words of the converter that patched objects go through. */
  readonly converted: string;

  constructor(message: string, converted = message) {
    super(message);
    this.converted = converted;
  }
}

/** Where the decoder stands, and what it has met that the schema does not know. */
interface DecodeState {
  /** Keys seen in the whole value: a parser that drops duplicate keys leaves fewer than the text had. */
  keys: number;
  readonly unknown: string[];
  /** Nothing is left out for being empty, and nothing is filled in. */
  readonly asSent: boolean;
  /** A field's value that is taken as it is. */
  readonly decodedPart: unknown;
}

/** A value within another. Paths are put in words only for what is wrong. */
interface DecodePosition {
  readonly parent: DecodePosition | undefined;
  readonly key: string | number;
  /** The type that it is a field of; empty within a list or a map. */
  readonly struct: string;
}

const stepsTo = (place: DecodePosition): DecodePosition[] =>
  place.parent === undefined ? [] : [...stepsTo(place.parent), place];

/** `spec.containers[0].name`. */
function pathOf({ parent, key }: DecodePosition): string {
  if (parent?.parent === undefined) return String(key);
  return pathOf(parent) + (typeof key === 'number' ? `[${key}]` : `.${key}`);
}

type Decoder = (value: unknown, state: DecodeState, place: DecodePosition) => unknown;

/** A decoded object, with the fields that decoding dropped. */
export interface Decoded<T> {
  readonly object: T;
  /** `unknown field "spec.foo"`, in the order met. */
  readonly unknownFields: readonly string[];
  readonly keys: number;
}

const timeLayouts = { time: '2006-01-02T15:04:05Z07:00', micro: '2006-01-02T15:04:05.000000Z07:00' };

function mismatch(value: unknown, place: DecodePosition, goType: string): DecodeError {
  const kind = jsonKind(value);
  const what = kind === 'number' && /^(u?int|float)/.test(goType) ? `number ${numberText(value)}` : kind;
  const fields = stepsTo(place).filter(({ struct }) => struct !== '');
  const goPath = fields.map(({ key }) => key).join('.');
  const where = fields.length === 0 ? 'Go value' : `Go struct field ${fields.at(-1)!.struct}.${goPath}`;
  return new DecodeError(`json: cannot unmarshal ${what} into ${where} of type ${goType}`, conversion(value, goType));
}

function goKind(value: unknown): string {
  if (typeof value !== 'number') return jsonKind(value);
  return Number.isInteger(value) ? 'int64' : 'float64';
}

/** Go turns numbers into other numbers and, by its rules though not by JSON's, into text: those it names by both types. */
function conversion(value: unknown, goType: string): string {
  const found = Array.isArray(value) ? 'slice' : typeof value === 'object' ? 'map' : goKind(value);
  if (goType.startsWith('map[')) return `cannot restore map from ${found}`;
  if (goType.startsWith('[]')) return `cannot restore slice from ${found}`;
  if (/^v\d/.test(goType)) return `cannot restore struct from: ${found}`;
  if (typeof value !== 'number' || goType === 'bool') return `unrecognized type: ${goType}`;
  return `cannot convert ${found} to ${goType}`;
}

function decodeInteger(goType: 'int32' | 'int64', limit: number): Decoder {
  return (value, _state, place) => {
    if (typeof value === 'number' && Number.isInteger(value) && value <= limit && value >= -limit - 1) return value;
    throw mismatch(value, place, goType);
  };
}

function decodeString(value: unknown, _state: DecodeState, place: DecodePosition): string {
  if (typeof value === 'string') return value;
  throw mismatch(value, place, 'string');
}

function decodeBytes(value: unknown, _state: DecodeState, place: DecodePosition): string {
  if (typeof value !== 'string') throw mismatch(value, place, '[]uint8');
  const bad = value.search(/[^A-Za-z0-9+/=\r\n]/);
  if (bad >= 0) throw new DecodeError(`illegal base64 data at input byte ${bad}`);
  const plain = value.replace(/[\r\n]/g, '');
  if (plain.length % 4 !== 0 || /=[^=]|={3}/.test(plain)) {
    throw new DecodeError(`illegal base64 data at input byte ${Math.max(0, plain.length - (plain.length % 4))}`);
  }
  return plain;
}

/** Times are kept in UTC: whole seconds for `Time`, microseconds for `MicroTime`. */
function decodeTime(micro: boolean): Decoder {
  return (value, _state, place) => {
    if (typeof value !== 'string') throw mismatch(value, place, 'string');
    if (
      micro ? /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/.test(value) : /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/.test(value)
    ) {
      if (!Number.isNaN(Date.parse(value))) return value;
    }
    const millis = parseTime(value);
    if (millis === undefined) {
      const layout = micro ? timeLayouts.micro : timeLayouts.time;
      throw new DecodeError(
        `parsing time ${JSON.stringify(value)} as "${layout}": cannot parse ${JSON.stringify(value)} as "2006"`,
      );
    }
    const iso = new Date(millis).toISOString();
    if (!micro) return `${iso.slice(0, 19)}Z`;
    const fraction = /\.(\d+)/.exec(value)?.[1] ?? '';
    return `${iso.slice(0, 19)}.${fraction.slice(0, 6).padEnd(6, '0')}Z`;
  };
}

function decodeQuantity(value: unknown, _state: DecodeState, place: DecodePosition): string {
  const amount = typeof value === 'bigint' || typeof value === 'symbol' ? numberText(value) : value;
  if (typeof amount !== 'string' && typeof amount !== 'number') throw mismatch(value, place, 'resource.Quantity');
  try {
    return canonicalQuantity(amount);
  } catch (error) {
    if (error instanceof QuantityError) throw new DecodeError(error.message);
    throw error;
  }
}

/** Amounts of resources are counted in thousandths: less is rounded up. */
function decodeAmount(value: unknown, state: DecodeState, place: DecodePosition): string {
  const quantity = decodeQuantity(value, state, place);
  return /[un]$/.test(quantity) ? parseQuantity(quantity).roundUp(-3).toString() : quantity;
}

function decodeIntOrString(value: unknown, _state: DecodeState, place: DecodePosition): string | number {
  if (typeof value === 'string') return value;
  if (typeof value === 'number' && Number.isInteger(value) && Math.abs(value) <= 0x7fffffff) return value;
  throw mismatch(value, place, typeof value === 'number' ? 'int32' : 'string');
}

/** Numbers that hold their text, as what they are worth. */
function decodeDouble(value: unknown, _state: DecodeState, place: DecodePosition): number {
  const number = typeof value === 'number' ? value : isNumber(value) ? Number(numberText(value)) : Number.NaN;
  if (Number.isFinite(number)) return number;
  throw mismatch(value, place, 'float64');
}

/** A copy of any JSON value; several times as fast as `structuredClone`. */
function copyAny(value: unknown, state: DecodeState): unknown {
  if (typeof value !== 'object' || value === null) {
    return typeof value === 'symbol' ? decodeDouble(value, state, root) : value;
  }
  if (Array.isArray(value)) return value.map((item) => copyAny(item, state));
  const copy: Record<string, unknown> = {};
  for (const key of Object.keys(value)) {
    state.keys++;
    copy[key] = copyAny((value as Record<string, unknown>)[key], state);
  }
  return copy;
}

const scalars: Readonly<Record<string, Decoder>> = {
  string: decodeString,
  boolean: (value, _state, place) => {
    if (typeof value === 'boolean') return value;
    throw mismatch(value, place, 'bool');
  },
  int32: decodeInteger('int32', 0x7fffffff),
  int64: decodeInteger('int64', Number.MAX_SAFE_INTEGER),
  double: decodeDouble,
  byte: decodeBytes,
  any: copyAny,
  object: (value, state, place) => {
    if (typeof value !== 'object' || Array.isArray(value)) throw mismatch(value, place, 'map[string]interface {}');
    return copyAny(value, state);
  },
  'int-or-string': decodeIntOrString,
};

/** `PodSpec` of `io.k8s.api.core.v1.PodSpec`. */
function shortName(definition: string): string {
  return definition.slice(definition.lastIndexOf('.') + 1);
}

/** `v1.PodSpec`, as Go names a type in an error. */
function goTypeName(type: FieldType): string {
  if (Array.isArray(type)) return `[]${goTypeName(type[0] as FieldType)}`;
  if (typeof type === 'object') return `map[string]${goTypeName((type as { map: FieldType }).map)}`;
  const name = type as string;
  if (name.startsWith('@')) return name.split('.').slice(-2).join('.');
  return { boolean: 'bool', byte: '[]uint8', double: 'float64' }[name] ?? name;
}

const structDecoders = new Map<string, Decoder>();

function compileType(type: FieldType): Decoder {
  if (Array.isArray(type)) return compileList(type[0] as FieldType, goTypeName(type));
  if (typeof type === 'object') return compileMap((type as { map: FieldType }).map, goTypeName(type));
  const name = type as string;
  if (name.startsWith('@')) return structDecoder(name.slice(1));
  const scalar = scalars[name];
  if (scalar === undefined) throw new Error(`kubernetes-api.json: no decoder for type ${name}`);
  return scalar;
}

function compileList(element: FieldType, goType: string): Decoder {
  const decode = compileType(element);
  const isStruct = typeof element === 'string' && element.startsWith('@');
  return (value, state, place) => {
    if (!Array.isArray(value)) throw mismatch(value, place, goType);
    const list = new Array<unknown>(value.length);
    for (let i = 0; i < value.length; i++) {
      const item: unknown = value[i];
      list[i] =
        item === null
          ? zeroValue(element)
          : decode(item, state, isStruct ? { parent: place, key: i, struct: '' } : place);
    }
    return list;
  };
}

function compileMap(element: FieldType, goType: string): Decoder {
  const isAmount = typeof element === 'string' && element.endsWith('.resource.Quantity');
  const decode = isAmount ? decodeAmount : compileType(element);
  const isStruct = typeof element === 'string' && element.startsWith('@') && !isAmount;
  return (value, state, place) => {
    if (typeof value !== 'object' || Array.isArray(value)) throw mismatch(value, place, goType);
    const map: Record<string, unknown> = {};
    for (const key of Object.keys(value as object)) {
      state.keys++;
      const item = (value as Record<string, unknown>)[key];
      if (item === null) map[key] = state.asSent ? null : zeroValue(element);
      else map[key] = decode(item, state, isStruct ? { parent: place, key, struct: '' } : place);
    }
    return map;
  };
}

/** Empty lists that say something else than none: no managers resets them, and no policies is refused, not filled in. */
const meantEmpty: ReadonlySet<string> = new Set(['ObjectMeta.managedFields', 'HPAScalingRules.policies']);

interface CompiledField {
  readonly decode: Decoder;
  /** Empty or zero, it is the same as left out. */
  readonly omitEmpty: boolean;
  readonly isToldFromNone: boolean;
}

function compileStruct(name: string, definition: Definition): Decoder {
  const struct = shortName(name);
  let fields: Map<string, CompiledField> | undefined;
  const empty = emptyObject(name);
  const always = Object.keys(empty);
  // Compiled on first use: schemas such as JSONSchemaProps refer to themselves.
  const compile = (): Map<string, CompiledField> => {
    const compiled = new Map<string, CompiledField>();
    for (const [field, schema] of Object.entries(definition.fields ?? {})) {
      const isPointer = goFields(name).get(field)?.isPointer === true;
      const isMessage = typeof schema.t === 'string' && schema.t.startsWith('@');
      compiled.set(field, {
        decode: compileType(schema.t),
        isToldFromNone: toldFromNone.has(`${struct}.${field}`),
        omitEmpty: !isPointer && !isMessage && !meantEmpty.has(`${struct}.${field}`),
      });
    }
    return compiled;
  };
  return (value, state, place) => {
    if (typeof value !== 'object' || Array.isArray(value)) {
      throw mismatch(value, place, name.split('.').slice(-2).join('.'));
    }
    fields ??= compile();
    const result: Record<string, unknown> = {};
    const source = value as Record<string, unknown>;
    // `Object.keys` avoids a deoptimization loop that one object in dictionary mode can start in `for...in`.
    for (const key of Object.keys(source)) {
      state.keys++;
      const item = source[key];
      const field = fields.get(key);
      if (field === undefined) {
        if (state.unknown.length < mostStrictProblems) state.unknown.push(pathOf({ parent: place, key, struct }));
        state.keys += countKeys(item);
        continue;
      }
      if (item === null && state.asSent) result[key] = null;
      if (item === null || item === undefined) continue;
      const isDecoded = typeof item === 'string' ? field.decode === decodeString : item === state.decodedPart;
      const decoded = isDecoded ? item : field.decode(item, state, { parent: place, key, struct });
      if (!field.omitEmpty || state.asSent || !isEmpty(decoded)) result[key] = decoded;
      else if (field.isToldFromNone) noteSentEmpty(result, key);
    }
    if (!state.asSent) for (const key of always) if (result[key] === undefined) result[key] = copyJson(empty[key]);
    return result;
  };
}

function isEmpty(value: unknown): boolean {
  if (typeof value !== 'object') return !value;
  if (Array.isArray(value)) return value.length === 0;
  for (const _ in value as object) return false;
  return true;
}

function structDecoder(name: string): Decoder {
  let decoder = structDecoders.get(name);
  if (decoder === undefined) {
    const definition = schemaNamed(name);
    if (definition.t === 'date-time') decoder = decodeTime(name.endsWith('.MicroTime'));
    else if (name.endsWith('.resource.Quantity')) decoder = decodeQuantity;
    else if (name.endsWith('.RawExtension')) decoder = copyAny;
    else if (definition.t !== undefined) decoder = compileType(definition.t);
    else decoder = compileStruct(name, definition);
    structDecoders.set(name, decoder);
  }
  return decoder;
}

const root: DecodePosition = { parent: undefined, key: '', struct: '' };

/**
 * A copy of `value` that holds only what `definition` knows, with types checked and quantities and times in canonical
 * form, as upstream would write it: without `hostNetwork: false`, with `resources: {}`. `asSent`: with just the fields that it
 * has, as an applied configuration is read. Throws a `DecodeError` at the first value of a wrong type.
 */
export function decodeObject<T>(definition: string, value: unknown, asSent = false, decodedPart?: unknown): Decoded<T> {
  const custom = customSchema(definition);
  if (custom !== undefined) return custom.decode(value, asSent) as Decoded<T>;
  const state: DecodeState = { keys: 0, unknown: [], asSent, decodedPart };
  const object = structDecoder(definition)(value, state, root) as T;
  return { object, unknownFields: state.unknown, keys: state.keys };
}
