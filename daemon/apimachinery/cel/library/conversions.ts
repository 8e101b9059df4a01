import { isUtf8 } from 'node:buffer';
import { goFloat } from '../../go-value.ts';
import { reading, spend } from '../cost.ts';
import { fail } from '../errors.ts';
import { isInt64, isUint64, longTypeName, TypeValue, typeOfValue, Uint, type Value } from '../values.ts';
import { forEach, type Library, orderedTypes } from './library.ts';
import { int, uint } from './operators.ts';

export const notConvertible = (to: string): never =>
  fail(`type conversion error from 'string' to '${longTypeName(to)}'`);

/** Upstream reads numbers in one step, however long they are. */
function isWritten(text: string, pattern: RegExp): boolean {
  spend(Math.floor(text.length / 100));
  return pattern.test(text);
}

function readInteger(text: string, type: 'int' | 'uint'): bigint {
  const isWhole = isWritten(text, type === 'int' ? /^[+-]?\d+$/ : /^\d+$/) && Math.abs(Number(text)) < 1e20;
  const value = isWhole ? BigInt(text) : notConvertible(type);
  return (type === 'int' ? isInt64(value) : isUint64(value)) ? value : notConvertible(type);
}

function readDouble(text: string): number {
  if (/^nan$/i.test(text)) return Number.NaN;
  if (/^[+-]?inf(inity)?$/i.test(text))
    return text.startsWith('-') ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  const isDecimal = isWritten(text, /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i);
  return isDecimal && Number.isFinite(Number(text)) ? Number(text) : notConvertible('double');
}

function readBool(text: string): boolean {
  if (['1', 't', 'T', 'true', 'True', 'TRUE'].includes(text)) return true;
  return ['0', 'f', 'F', 'false', 'False', 'FALSE'].includes(text) ? false : notConvertible('bool');
}

export const conversions: Library = {
  'type(A): type(A)': (value: Value) => new TypeValue(typeOfValue(value)),
  'dyn(A): dyn': (value: Value) => value,
  ...forEach(orderedTypes, (type) => ({ [`${type}(${type}): ${type}`]: (value: Value) => value })),
  'bool(string): bool': readBool,
  'bytes(string): bytes': {
    run: (text: string) => Buffer.from(text),
    cost: (text) => reading(text.most),
    size: (text) => text.most * 4,
  },
  'double(int): double': (value: bigint) => Number(value),
  'double(uint): double': ({ value }: Uint) => Number(value),
  'double(string): double': readDouble,
  'int(uint): int': ({ value }: Uint) => int(value),
  'int(double): int': (value: number) =>
    Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : fail('integer overflow'),
  'int(string): int': (text: string) => readInteger(text, 'int'),
  'uint(int): uint': uint,
  'uint(double): uint': (value: number) => uint(value >= 0 && value < 2 ** 64 ? BigInt(Math.trunc(value)) : -1n),
  'uint(string): uint': (text: string) => new Uint(readInteger(text, 'uint')),
  'string(bool): string': String,
  'string(int): string': String,
  'string(uint): string': ({ value }: Uint) => String(value),
  'string(double): string': goFloat,
  'string(bytes): string': {
    run: (bytes: Uint8Array) =>
      isUtf8(bytes) ? Buffer.from(bytes).toString() : fail('invalid UTF-8 in bytes, cannot convert to string'),
    cost: (bytes) => reading(bytes.most),
    size: (bytes) => bytes.most,
  },
};
