// The `shardSelector` of a list or a watch: replicas of a controller divide the objects among themselves by ranges of a
// hash of their UID or namespace. Clients compute the same hash, so it must be Kubernetes' 64-bit FNV-1a.
import { parse } from '../../apimachinery/cel/parser.ts';
import { dottedName, type Expression, SyntaxProblem } from '../../apimachinery/cel/syntax.ts';
import { badRequest } from '../status-errors.ts';
import type { StoredObject } from './stored-object.ts';

const uidField = 'object.metadata.uid';
const fields: readonly string[] = [uidField, 'object.metadata.namespace'];
const hashCount = 2n ** 64n;

interface ShardRange {
  readonly field: string;
  readonly start: bigint;
  /** Exclusive. */
  readonly end: bigint;
}

export interface Shard {
  /** The selector in its canonical form, which a list repeats as its `shardInfo`. */
  readonly selector: string;
  readonly holds: (stored: StoredObject) => boolean;
}

function hashOf(text: string): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of Buffer.from(text)) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}

/** Reading a UID decodes the object, and each page of each shard looks at all objects. An entry goes with its object. */
const uidHashes = new WeakMap<StoredObject, bigint>();

const hashOfUid = (stored: StoredObject): bigint =>
  uidHashes.getOrInsertComputed(stored, () => hashOf(stored.metadataOnly.metadata?.uid ?? ''));

const hashOfNamespace = (stored: StoredObject): bigint => hashOf(stored.namespace);

const inHex = (bound: bigint): string => `0x${bound.toString(16).padStart(16, '0')}`;

function refuse(why: string): never {
  throw badRequest(`invalid shard selector: ${why}`);
}

function boundOf(node: Expression, name: string): bigint {
  const text = node.kind === 'literal' ? node.value : undefined;
  if (typeof text !== 'string') refuse(`${name} must be a string literal (e.g. '0xff')`);
  if (/^0x[0-9a-f]{16}$/.test(text) || text === inHex(hashCount)) return BigInt(text);

  const advice = /^0x[0-9a-f]{1,15}$/.test(text) ? ` (did you mean "${inHex(BigInt(text))}"?)` : '';
  refuse(`${name} must be a 0x-prefixed 16-digit hex value, got ${JSON.stringify(text)}${advice}`);
}

function rangesOf(node: Expression): ShardRange[] {
  if (node.kind !== 'call') refuse('expected shardRange() call or || operator');
  const { name, args } = node;
  if (name === '_||_') return args.flatMap(rangesOf);
  if (name !== 'shardRange' || node.isMethod) {
    refuse(`unsupported function ${JSON.stringify(name)}; only shardRange() and || are allowed`);
  }
  if (args.length !== 3) refuse(`shardRange() requires exactly 3 arguments, got ${args.length}`);

  const field = dottedName(args[0]!) ?? refuse(`shardRange() first argument: expected field path (e.g. ${uidField})`);
  if (!fields.includes(field)) refuse(`unsupported field path "${field}"; supported: ${fields.join(', ')}`);
  const [start, end] = [boundOf(args[1]!, 'hexStart'), boundOf(args[2]!, 'hexEnd')];
  if (start >= end) refuse(`shard range start ${inHex(start)} must be less than end ${inHex(end)}`);
  return [{ field, start, end }];
}

function treeOf(text: string): Expression {
  if (text.trim() === '') refuse('empty shard selector is not allowed; omit the parameter for unfiltered lists');
  try {
    return parse(text, false);
  } catch (error) {
    if (error instanceof SyntaxProblem) refuse(`CEL parse error: ${error.text}`);
    throw error;
  }
}

/** Reads calls of `shardRange(field, start, end)` that are joined by `||`. Fails with 400. */
export function parseShard(text: string): Shard {
  const ranges = rangesOf(treeOf(text));
  const { field } = ranges[0]!;
  const other = ranges.find((range) => range.field !== field);
  if (other !== undefined) refuse(`all shard ranges must use the same field, got "${field}" and "${other.field}"`);

  const hashOfObject = field === uidField ? hashOfUid : hashOfNamespace;
  return {
    selector: ranges.map(({ start, end }) => `shardRange(${field}, '${inHex(start)}', '${inHex(end)}')`).join(' || '),
    holds(stored) {
      const hash = hashOfObject(stored);
      return ranges.some(({ start, end }) => start <= hash && hash < end);
    },
  };
}
