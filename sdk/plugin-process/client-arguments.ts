// Nothing checks a plug-in's types, so its calls of the client may have any arguments.
import { isObject } from '../../daemon/apimachinery/json-value.ts';
import { apiVersionOf, type Resource } from '../../daemon/apimachinery/resource.ts';

const takesKey: readonly string[] = ['get', 'patch', 'delete', 'createSubresource'];

/** Throws for a namespace or a selector in the place of the options, which would select every object of the cluster. */
export function checkSelection(method: string, options: unknown): void {
  if (typeof options === 'string' && options !== '')
    throw new TypeError(`${method} takes options, such as { namespace, labelSelector }`);
  for (const name of ['labelSelector', 'fieldSelector'])
    if (isObject(options) && isObject(options[name])) throw new TypeError(`${name} must be a string, such as 'a=b'`);
}

/** Returns the arguments of a call as the API takes them. Throws if they would do something else than was meant. */
export function argumentsOf(method: string, resource: Resource, given: readonly unknown[]): unknown[] {
  // JSON would turn an undefined argument into null.
  const args = given.slice(0, given.findLastIndex((each) => each !== undefined) + 1);
  if (method === 'deleteCollection') checkSelection(method, args[0]);
  if (method === 'patch' && !isObject(args[2]))
    throw new TypeError("patch takes { type: 'merge' }, or strategic, json or apply, after the patch");
  // The API needs the kind of a custom object.
  const isWhole = ['create', 'update'].includes(method) && !(isObject(args[1]) && args[1]['subresource'] === 'scale');
  if (isWhole && isObject(args[0])) args[0] = { apiVersion: apiVersionOf(resource), kind: resource.kind, ...args[0] };
  return args;
}

/** Returns what is wrong with the arguments of a call that has failed. The API's own answer is often just "not found". */
export function misuseOf(method: string, { namespaced }: Resource, [key]: readonly unknown[]): string | undefined {
  if (takesKey.includes(method) && !(isObject(key) && key['name'] && (key['namespace'] || !namespaced)))
    return `${method} takes ${namespaced ? '{ name, namespace }' : '{ name }'} after the resource`;
  return undefined;
}
