import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { type FieldSet, isMember, makeNode } from './field-set.ts';

/** Paths of field sets, such as `['f:metadata', 'f:labels']`. */
export type ResetFields = readonly (readonly string[])[];

const status: ResetFields = [['f:status']];
const spec: ResetFields = [['f:spec']];
const parsed = new WeakMap<readonly string[], ResetFields>();

/** Returns the fields that a write to this endpoint cannot change. The writer neither owns them nor takes them from other managers. */
export function resetFieldsOf(
  row: Pick<ResourceDescriptor, 'handle' | 'resetFields'>,
  subresource: string,
): ResetFields {
  const named = row.resetFields?.[subresource];
  if (named !== undefined) {
    return parsed.getOrInsertComputed(named, () => named.map((path) => path.split('.').map((name) => `f:${name}`)));
  }
  if (subresource === 'status') return spec;
  return row.handle.subresources.includes('status') ? status : [];
}

function withoutPath(set: FieldSet, [element = '', ...below]: readonly string[]): FieldSet {
  if (!(element in set)) return set;
  const { [element]: node, ...rest } = set;
  if (below.length === 0) return rest;
  const { '.': _itself, ...children } = withoutPath(node!, below);
  const left = makeNode(isMember(node), children);
  return left === undefined ? rest : { ...set, [element]: left };
}

/** `set` without these fields and all below them. */
export const withoutReset = (set: FieldSet, reset: ResetFields): FieldSet => reset.reduce(withoutPath, set);
