// Reads and writes Kubernetes objects through the control API, with the caller's rights. Errors have gRPC's codes.

import { parseExact, stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { type KubernetesObject, type ObjectList, withItemTypes } from '../../daemon/apimachinery/resource.ts';
import {
  type GetRequest,
  GetRequest_Format,
  type PatchRequest,
  type PatchResponse,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { isNotFound } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { UsageError } from '../command-line/usage-error.ts';

/** The object that a command line names: `deployment/web` or `deployment web`, in a namespace (empty: default). */
export interface ObjectReference {
  readonly resource: string;
  readonly name: string;
  readonly namespace: string;
}

/** Throws an Error that says how to write it. */
export function parseReference(
  resource: string,
  name: string | undefined,
  namespace: string | undefined,
): ObjectReference {
  const [type = '', inSlashes] = resource.split('/');
  const found = name ?? inSlashes;
  if (type === '' || found === undefined || found === '' || (name !== undefined && inSlashes !== undefined))
    throw new UsageError(`${[resource, name].join(' ').trim()}: name one object, as in deployment/web`);
  return { resource: type, name: found, namespace: namespace ?? '' };
}

/** `deployment.apps/web`, as the server names what it has changed. */
export function typedName({ apiVersion = '', kind = '', metadata }: KubernetesObject): string {
  const [group] = apiVersion.includes('/') ? apiVersion.split('/') : [];
  return `${kind.toLowerCase()}${group === undefined ? '' : `.${group}`}/${metadata?.name}`;
}

export const inNamespace = (namespace: string | undefined): string => (namespace ? ` in namespace ${namespace}` : '');

/** Returns kubectl's line for an empty list. */
export const noneFound = (
  { namespace, allNamespaces }: { readonly namespace?: string; readonly allNamespaces?: boolean },
  noun = 'resources',
): string => `No ${noun} found${allNamespaces ? '' : ` in ${namespace || 'default'} namespace.`}\n`;

/** A request for everything of a resource; `change` narrows it down. */
export const wholeRequest = (change: Partial<GetRequest> & Pick<GetRequest, 'resource'>): GetRequest => ({
  namespace: '',
  allNamespaces: false,
  name: '',
  labelSelector: '',
  fieldSelector: '',
  format: GetRequest_Format.JSON,
  ...change,
});

export async function get<T>(
  client: ControlClient,
  what: Partial<GetRequest> & Pick<GetRequest, 'resource'>,
  signal?: AbortSignal,
): Promise<T> {
  const { body } = await client.get(wholeRequest(what), { signal });
  return parseExact(body.toString('utf8')) as T;
}

export const list = async <T extends KubernetesObject>(
  client: ControlClient,
  what: Partial<GetRequest> & Pick<GetRequest, 'resource'>,
): Promise<readonly T[]> => withItemTypes(await get<ObjectList<T>>(client, what)).items;

export interface WatchEvent<T> {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK' | 'ERROR';
  readonly object: T;
}

/** Changes, beginning with what is there; leaving the loop hangs up. */
export async function* watch<T>(
  client: ControlClient,
  what: Partial<GetRequest> & Pick<GetRequest, 'resource'>,
): AsyncIterable<WatchEvent<T>> {
  for await (const { event } of client.watch(wholeRequest(what)))
    yield parseExact(event.toString('utf8')) as WatchEvent<T>;
}

export function patch(
  client: ControlClient,
  { resource, name, namespace }: ObjectReference,
  change: Pick<PatchRequest, 'type'> & { readonly patch: unknown; readonly subresource?: string },
): Promise<PatchResponse> {
  const whole: PatchRequest = {
    resource,
    name,
    namespace,
    subresource: change.subresource ?? '',
    type: change.type,
    patch: Buffer.from(stringifyExact(change.patch)),
  };
  return client.patch(whole);
}

/** Sends `object` to a path of the Kubernetes API, and returns it as stored. */
export async function write<T>(client: ControlClient, method: 'POST' | 'PUT', path: string, object: T): Promise<T> {
  const request = { path, replace: method === 'PUT', body: Buffer.from(stringifyExact(object)) };
  const { body } = await client.write(request);
  return parseExact(body.toString('utf8')) as T;
}

/** Parses the answer to a GET without rounding its numbers. Returns undefined if there is no such object. */
export async function parseIfFound<T>(answer: Promise<string>): Promise<T | undefined> {
  try {
    return parseExact(await answer) as T;
  } catch (error) {
    if (isNotFound(error)) return undefined;
    throw error;
  }
}
