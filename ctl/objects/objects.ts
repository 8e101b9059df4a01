// Reads and patches the objects that a command line names, in words such as `deploy`, which the server resolves.
// Errors have gRPC's codes. For a resource that the code knows, use `apiOf` of ctl/client/api-client.ts.

import { parseExact, stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { type KubernetesObject, type ObjectList, withItemTypes } from '../../daemon/apimachinery/resource.ts';
import { GetRequest, GetRequest_Format, type PatchResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { type PatchOptions, patchTypes } from '../client/api-client.ts';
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

type ObjectQuery = Partial<GetRequest> & Pick<GetRequest, 'resource'>;

/** A request for everything of a resource; `change` narrows it down. */
export const wholeRequest = (change: ObjectQuery): GetRequest =>
  GetRequest.create({ format: GetRequest_Format.JSON, ...change });

export async function get<T>(client: ControlClient, what: ObjectQuery, signal?: AbortSignal): Promise<T> {
  const { body } = await client.get(wholeRequest(what), { signal });
  return parseExact(body.toString('utf8')) as T;
}

export const list = async <T extends KubernetesObject>(
  client: ControlClient,
  what: ObjectQuery,
): Promise<readonly T[]> => withItemTypes(await get<ObjectList<T>>(client, what)).items;

export interface WatchEvent<T> {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK' | 'ERROR';
  readonly object: T;
}

/** Changes, beginning with what is there; leaving the loop hangs up. */
export async function* watch<T>(client: ControlClient, what: ObjectQuery): AsyncIterable<WatchEvent<T>> {
  for await (const { event } of client.watch(wholeRequest(what)))
    yield parseExact(event.toString('utf8')) as WatchEvent<T>;
}

export function patch(
  client: ControlClient,
  { resource, name, namespace }: ObjectReference,
  change: unknown,
  { type, subresource = '' }: PatchOptions = { type: 'merge' },
): Promise<PatchResponse> {
  const patch = Buffer.from(stringifyExact(change));
  return client.patch({ resource, name, namespace, subresource, type: patchTypes[type], patch });
}
