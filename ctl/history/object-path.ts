import { collectionPath, lookupResource, type ServedResource } from '../../daemon/rpc/resource-lookup.ts';
import { UsageError } from '../command-line/usage-error.ts';
import type { ObjectReference } from '../objects/objects.ts';
import type { GetText } from './pages.ts';

/** Finds the API path of what a command line names. The object need not exist. */
export async function objectPath(
  get: GetText,
  { resource, namespace, name }: ObjectReference,
): Promise<{ readonly served: ServedResource; readonly path: string }> {
  if (/^\.\.?$|[/%]/.test(name)) throw new UsageError(`${name}: no object can have this name`);
  const served = await lookupResource(
    { json: async ({ path }) => ({ status: 200, value: JSON.parse(await get(path)) }) },
    resource,
  );
  return { served, path: `${collectionPath(served, namespace || 'default')}/${encodeURIComponent(name)}` };
}
