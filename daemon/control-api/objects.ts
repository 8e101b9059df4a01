import { isDeepStrictEqual } from 'node:util';
import {
  type ApplyRequest,
  type ApplyResponse,
  ApplyResponse_Outcome,
  type DeleteRequest,
  type GetRequest,
  GetRequest_Format,
  type GetResponse,
  type PatchRequest,
  PatchRequest_Type,
  type PatchResponse,
  type WriteRequest,
  type WriteResponse,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { ApiError, apiError } from '../apimachinery/api-error.ts';
import type { KubernetesObject, ObjectList } from '../apimachinery/resource.ts';
import { heapBytes } from '../lib/heap-size.ts';
import { collectionPath, lookupKind, lookupResource, type ServedResource } from '../rpc/resource-lookup.ts';
import type { RestCaller, RestRequest } from '../rpc/rest-caller.ts';
import { boundedText } from '../rpc/rest-response.ts';
import { type ApplyDocument, readApplyDocuments } from './apply-documents.ts';
import { kubectlLeftoverWarning } from './kubectl-leftovers.ts';
import { removedFieldsWarning } from './removed-fields.ts';

const tableType = 'application/json;as=Table;v=v1;g=meta.k8s.io,application/json';

/** A reply is one message, which is in memory several times. The store may hold far more, as it keeps large objects compressed. */
const maxReplyBytes = heapBytes / 5;

const emptyToUndefined = (text: string): string | undefined => (text === '' ? undefined : text);

async function listRequest(
  caller: RestCaller,
  request: GetRequest,
): Promise<{ rest: RestRequest; resource: ServedResource }> {
  const resource = await lookupResource(caller, request.resource);
  const collection = collectionPath(resource, request.allNamespaces ? undefined : request.namespace || 'default');
  const rest: RestRequest = {
    method: 'GET',
    path: request.name === '' ? collection : `${collection}/${encodeURIComponent(request.name)}`,
    query: {
      labelSelector: emptyToUndefined(request.labelSelector),
      fieldSelector: emptyToUndefined(request.fieldSelector),
    },
    accept: request.format === GetRequest_Format.TABLE ? tableType : 'application/json',
  };
  return { rest, resource };
}

export async function getObjects(caller: RestCaller, request: GetRequest): Promise<GetResponse> {
  const { rest, resource } = await listRequest(caller, request);
  const { body } = await caller.stream(rest);
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of body as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes <= maxReplyBytes) continue;
    const remedy = 'choose a namespace or a selector, or use kubectl';
    throw apiError('BadRequest', `the list of ${typeName(resource)} is too large for this server's memory: ${remedy}`);
  }
  return { body: Buffer.concat(chunks), namespaced: resource.namespaced, type: typeName(resource) };
}

/** Yields each watch event's JSON line, from the present on. */
export async function* watchObjects(
  caller: RestCaller,
  request: GetRequest,
  signal: AbortSignal,
): AsyncIterable<Buffer> {
  const { rest } = await listRequest(caller, { ...request, name: '' });
  const fieldSelector = request.name === '' ? rest.query?.['fieldSelector'] : `metadata.name=${request.name}`;
  const { body } = await caller.stream({ ...rest, query: { ...rest.query, fieldSelector, watch: 'true' }, signal });
  let rest_: Buffer = Buffer.alloc(0);
  for await (const chunk of body) {
    let data: Buffer = Buffer.concat([rest_, chunk as Buffer]);
    for (let end = data.indexOf(10); end !== -1; end = data.indexOf(10)) {
      yield data.subarray(0, end);
      data = data.subarray(end + 1);
    }
    rest_ = data;
  }
}

const typeName = ({ kind, group }: ServedResource): string => `${kind.toLowerCase()}${group === '' ? '' : `.${group}`}`;

const objectName = (resource: ServedResource, name: string): string => `${typeName(resource)}/${name}`;

async function applyOne(caller: RestCaller, document: ApplyDocument, request: ApplyRequest): Promise<ApplyResponse> {
  const { apiVersion, kind, name, namespace } = document;
  if (name === undefined) throw apiError('BadRequest', `${kind}: metadata.name must be set`);
  const resource = await lookupKind(caller, apiVersion, kind);
  const path = `${collectionPath(resource, namespace || request.namespace || 'default')}/${encodeURIComponent(name)}`;
  const before = await caller.json<KubernetesObject>({ method: 'GET', path }).catch((error: unknown) => {
    if (error instanceof ApiError && error.code === 404) return undefined;
    throw error;
  });
  const { value: after } = await caller.json<KubernetesObject>({
    method: 'PATCH',
    path,
    query: { fieldManager: 'balsactl', force: String(request.force), dryRun: request.dryRun ? 'All' : undefined },
    contentType: 'application/apply-patch+yaml',
    body: document.json,
  });
  // A dry run keeps the resource version, also for a change.
  const isUnchanged = request.dryRun
    ? isDeepStrictEqual(before?.value, after)
    : before?.value.metadata?.resourceVersion === after.metadata?.resourceVersion;
  const outcome =
    before === undefined
      ? ApplyResponse_Outcome.CREATED
      : isUnchanged
        ? ApplyResponse_Outcome.UNCHANGED
        : ApplyResponse_Outcome.CONFIGURED;
  const warnings = [
    removedFieldsWarning(before?.value, after),
    kubectlLeftoverWarning(JSON.parse(document.json), after),
  ];
  return { object: objectName(resource, name), outcome, error: '', warning: warnings.filter(Boolean).join(', and ') };
}

/** Applies each document in order; one that is refused does not stop the rest. */
export async function* applyObjects(caller: RestCaller, request: ApplyRequest): AsyncIterable<ApplyResponse> {
  for (const document of await readApplyDocuments(request.documents, caller.identity)) {
    try {
      yield await applyOne(caller, document, request);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      const shown = `${document.kind.toLowerCase()}/${document.name ?? ''}`;
      yield { object: shown, outcome: ApplyResponse_Outcome.REFUSED, error: error.message, warning: '' };
    }
  }
}

const patchTypes: Partial<Record<PatchRequest_Type, string>> = {
  [PatchRequest_Type.MERGE]: 'application/merge-patch+json',
  [PatchRequest_Type.JSON]: 'application/json-patch+json',
};

export async function patchObject(caller: RestCaller, request: PatchRequest): Promise<PatchResponse> {
  const contentType = patchTypes[request.type];
  if (contentType === undefined) throw apiError('BadRequest', 'type: a merge patch or a JSON patch');
  const resource = await lookupResource(caller, request.resource);
  const object = `${collectionPath(resource, request.namespace || 'default')}/${encodeURIComponent(request.name)}`;
  const { value } = await caller.json<KubernetesObject>({
    method: 'PATCH',
    path: request.subresource === '' ? object : `${object}/${encodeURIComponent(request.subresource)}`,
    query: { fieldManager: 'balsactl' },
    contentType,
    body: Buffer.from(request.patch).toString('utf8'),
  });
  return { object: objectName(resource, request.name), body: Buffer.from(JSON.stringify(value)) };
}

export async function writeObject(caller: RestCaller, { path, replace, body }: WriteRequest): Promise<WriteResponse> {
  if (!/^\/apis?\/[!-~]+$/.test(path)) throw apiError('BadRequest', 'path: expected one below /api/ or /apis/');
  const answer = await caller.stream({
    method: replace ? 'PUT' : 'POST',
    path,
    body: Buffer.from(body).toString('utf8'),
  });
  return { body: Buffer.from(await boundedText(answer.body)) };
}

export async function deleteObjects(caller: RestCaller, request: DeleteRequest): Promise<string[]> {
  const resource = await lookupResource(caller, request.resource);
  const collection = collectionPath(resource, request.namespace || 'default');
  let targets: { name: string; uid?: string | undefined }[] = [{ name: request.name, uid: request.uid }];
  if (request.name === '') {
    if (request.labelSelector.trim() === '')
      throw apiError('BadRequest', 'name an object, or select with a label selector');
    const { value } = await caller.json<ObjectList<KubernetesObject>>({
      method: 'GET',
      path: collection,
      query: { labelSelector: request.labelSelector },
    });
    targets = value.items.map(({ metadata }) => ({ name: metadata?.name ?? '', uid: metadata?.uid }));
  }
  const grace =
    request.gracePeriodSeconds === undefined ? {} : { gracePeriodSeconds: Number(request.gracePeriodSeconds) };
  const options = { kind: 'DeleteOptions', apiVersion: 'v1', propagationPolicy: 'Background', ...grace };
  for (const { name, uid } of targets) {
    // The selector chose this object, not a later one of its name.
    const body = JSON.stringify({ ...options, ...(uid === undefined ? {} : { preconditions: { uid } }) });
    await caller.json({ method: 'DELETE', path: `${collection}/${encodeURIComponent(name)}`, body });
  }
  return targets.map(({ name }) => objectName(resource, name));
}
