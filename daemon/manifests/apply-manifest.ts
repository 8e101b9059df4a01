// Applies one manifest: creates its object, or updates it with one write. It never deletes an object.
import { isApiError, unlessNotFound } from '../apimachinery/api-error.ts';
import { schemaNameOfKind } from '../apimachinery/codec/schema.ts';
import { parseExact, stringifyExact } from '../apimachinery/exact-json.ts';
import { equalJson, type JsonObject } from '../apimachinery/json-value.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import { retry } from '../lib/retry.ts';
import { collectionPath, type JsonReader, type ServedResource } from '../rpc/resource-lookup.ts';
import type { AppliedRecord, AppliedRecords } from './applied-records.ts';
import {
  appliedByK3s,
  appliedByKubectl,
  appliedServerSide,
  fieldManager,
  serverSideEntry,
} from './earlier-appliers.ts';
import type { ManifestWithBody } from './manifest-files.ts';
import { type EarlierManifests, mergeManifest, outlineOf } from './three-way-merge.ts';

type AnyObject = KubernetesObject & JsonObject;

export interface ApplyContext {
  readonly api: JsonReader;
  readonly records: AppliedRecords;
  readonly signal: AbortSignal;
}

/** A manifest that was saved with `kubectl get` has them. */
const serversMetadata = [
  'creationTimestamp',
  'deletionGracePeriodSeconds',
  'deletionTimestamp',
  'generation',
  'managedFields',
  'resourceVersion',
  'selfLink',
  'uid',
] as const;

const isRace = (error: unknown): boolean => isApiError(error, 'Conflict') || isApiError(error, 'AlreadyExists');

function earlierManifests(live: AnyObject, record: AppliedRecord | undefined, definition: string): EarlierManifests {
  const entry = serverSideEntry(live);
  if (entry !== undefined && (record === undefined || entry.time !== record.serverSideTime)) {
    const manifests = [appliedServerSide(live, entry, definition), ...(record ? [record.outline] : [])];
    return { manifests, nulls: 'replacing' };
  }
  return record ? { manifests: [record.outline], nulls: 'new' } : { manifests: appliedByK3s(live), nulls: 'replacing' };
}

export async function applyManifest(
  { api, records, signal }: ApplyContext,
  resource: ServedResource,
  { id, namespace, name, body }: ManifestWithBody,
): Promise<void> {
  const manifest = parseExact(body) as AnyObject;
  for (const field of serversMetadata) delete manifest.metadata?.[field];
  const definition = schemaNameOfKind(resource.group, resource.version, resource.kind) ?? '';
  const collection = collectionPath(resource, namespace);
  const path = `${collection}/${encodeURIComponent(name)}`;

  const write = async (method: 'POST' | 'PUT', object: JsonObject): Promise<void> => {
    const query = { fieldManager, fieldValidation: 'Strict' };
    await api.json({ method, path: method === 'PUT' ? path : collection, query, body: stringifyExact(object), signal });
  };

  const update = async (live: AnyObject, earlier: EarlierManifests): Promise<void> => {
    const merged = mergeManifest(live, manifest, earlier, definition);
    if (equalJson(merged, live)) return;
    try {
      await write('PUT', merged);
    } catch (error) {
      if (!isApiError(error, 'Invalid')) throw error;
      // A field that the merge has kept may rule out one of the manifest, as a probe's `httpGet` rules out `exec`. Try again
      // without all that `kubectl apply` would remove: the fields of its own last manifest, and those that are null in this one.
      const manifests = [...earlier.manifests, ...appliedByKubectl(live)];
      const cleared = mergeManifest(live, manifest, { manifests, nulls: 'all' }, definition);
      if (equalJson(cleared, merged)) throw error;
      await write('PUT', cleared);
    }
  };

  const attempt = async (): Promise<void> => {
    const record = await records.get(id);
    const live = (await unlessNotFound(api.json<AnyObject>({ method: 'GET', path, parse: parseExact, signal })))?.value;
    if (live === undefined) await write('POST', manifest);
    else await update(live, earlierManifests(live, record, definition));

    const applied = { outline: outlineOf(manifest, definition), serverSideTime: live && serverSideEntry(live)?.time };
    if (!equalJson(applied, record)) await records.set(id, applied);
  };
  await retry(attempt, { isRetryable: isRace, maxAttempts: 5, intervalMs: 50, signal });
}
