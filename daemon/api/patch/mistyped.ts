import { fieldOf, type Held, keyElement, type Shape } from '../../apimachinery/codec/value-shape.ts';
import { goSyntax, goValue } from '../../apimachinery/go-value.ts';
import { isObject } from '../../apimachinery/json-value.ts';
import { elementText } from './field-set.ts';

/** Values of an applied configuration that are not of the type that the schema has there, in upstream's words. */
export function mistypedFields(value: unknown, shape: Shape, path = ''): string[] {
  if (value === null || value === undefined || shape.kind === 'deduced') return [];
  const expected = (what: string) => [`${path}: expected ${what}, got &{${goValue(value)}}`];
  if (shape.kind === 'leaf') return shape.holds === undefined ? [] : mistypedLeaf(value, shape.holds, path);
  if (shape.kind === 'struct' || shape.kind === 'map') {
    if (!isObject(value)) return expected('map');
    const problems: string[] = [];
    for (const name in value) {
      for (const problem of mistypedFields(value[name], fieldOf(shape, name).shape, `${path}.${name}`))
        problems.push(problem);
    }
    return problems;
  }
  if (!Array.isArray(value)) return expected('list');
  return value.flatMap((item, index) => {
    if (shape.kind === 'set') return [];
    if (item === null) return [`${path}: element ${index}: associative list with keys may not have a null element`];
    if (!isObject(item)) return [`${path}: element ${index}: associative list with keys may not have non-map elements`];
    const key = keyElement(shape, item);
    return key === undefined ? [] : mistypedFields(item, shape.element, path + elementText(key));
  });
}

function mistypedLeaf(value: unknown, holds: Held, path: string): string[] {
  if (typeof holds === 'object') {
    if (!Array.isArray(value)) return [`${path}: expected list, got &{${goValue(value)}}`];
    return value.flatMap((item, index) => mistypedFields(item, holds.list, `${path}[${index}]`));
  }
  if (typeof value === (holds === 'numeric' ? 'number' : holds)) return [];
  if (holds === 'numeric' && typeof value === 'bigint') return [];
  if (holds === 'numeric') return [`${path}: expected numeric (int or float), got ${goKind(value)}`];
  const found = holds === 'boolean' ? `&{${goValue(value)}}` : `&value.valueUnstructured{Value:${goSyntax(value)}}`;
  return [`${path}: expected ${holds}, got ${found}`];
}

function goKind(value: unknown): string {
  if (Array.isArray(value)) return '[]interface {}';
  return typeof value === 'object' ? 'map[string]interface {}' : typeof value === 'boolean' ? 'bool' : typeof value;
}
