import type { Resource } from '../../daemon/apimachinery/resource.ts';
import { resourceName, resourcePath } from '../../daemon/client/resource-path.ts';
import type { ControlClient } from '../client/services.ts';
import type { ObjectReference } from '../objects/objects.ts';
import { resolveKind } from './discovery.ts';
import type { Parameters } from './http-server.ts';
import type { Target } from './protocol.ts';

export function textIn(parameters: Parameters, name: string): string {
  const value = parameters[name];
  if (typeof value !== 'string') throw new Error(`${name}: expected a string`);
  return value;
}

export function nonEmptyTextIn(parameters: Parameters, name: string): string {
  const value = textIn(parameters, name);
  if (value === '') throw new Error(`${name}: must not be empty`);
  return value;
}

export function wholeNumberIn(parameters: Parameters, name: string): number {
  const value = parameters[name];
  if (typeof value !== 'number' || !Number.isInteger(value) || value < 0)
    throw new Error(`${name}: expected a whole number`);
  return value;
}

/** The object that a request from the page names. Throws if it names none. */
export function targetIn({ kind, namespace, name }: Parameters): Target {
  if (typeof kind !== 'string' || typeof namespace !== 'string' || typeof name !== 'string' || name === '')
    throw new Error('expected the kind, namespace and name of an object');
  return { kind, namespace, name };
}

export interface Located extends Target {
  readonly resource: Resource;
  readonly reference: ObjectReference;
  readonly path: string;
}

/** Returns the object that the parameters name, with its API path. */
export async function locate(client: ControlClient, parameters: Parameters): Promise<Located> {
  const { kind, namespace: given, name } = targetIn(parameters);
  const resource = await resolveKind(client, kind);
  if (resource.namespaced && given === '') throw new Error(`a ${kind} needs a namespace`);
  // An owner reference does not say whether the owner has a namespace.
  const key = { namespace: resource.namespaced ? given : '', name };
  return {
    kind,
    ...key,
    resource,
    reference: { resource: resourceName(resource), ...key },
    path: resourcePath(resource, key),
  };
}
