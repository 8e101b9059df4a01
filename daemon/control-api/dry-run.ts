import {
  type DryRunRequest,
  DryRunRequest_Verb,
  type WriteResponse,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { apiError } from '../apimachinery/api-error.ts';
import { collectionPath, lookupResource } from '../rpc/resource-lookup.ts';
import type { RestCaller, RestRequest } from '../rpc/rest-caller.ts';

const requests: Partial<Record<DryRunRequest_Verb, Pick<RestRequest, 'method' | 'contentType'>>> = {
  [DryRunRequest_Verb.CREATE]: { method: 'POST' },
  [DryRunRequest_Verb.DELETE]: { method: 'DELETE' },
  [DryRunRequest_Verb.MERGE_PATCH]: { method: 'PATCH', contentType: 'application/merge-patch+json' },
  [DryRunRequest_Verb.JSON_PATCH]: { method: 'PATCH', contentType: 'application/json-patch+json' },
  [DryRunRequest_Verb.STRATEGIC_MERGE_PATCH]: {
    method: 'PATCH',
    contentType: 'application/strategic-merge-patch+json',
  },
};

/** A deletion with a body takes its options from the body alone. */
const deleteOptions = JSON.stringify({ kind: 'DeleteOptions', apiVersion: 'v1', dryRun: ['All'] });

/** A method of its own, because a server that ignored a field of `Patch` or `Delete` would write. */
export async function dryRun(caller: RestCaller, request: DryRunRequest): Promise<WriteResponse> {
  const how = requests[request.verb];
  if (how === undefined) throw apiError('BadRequest', 'verb: create, delete or a type of patch');
  if (/^\.{0,2}$/.test(request.name)) throw apiError('BadRequest', 'name: expected the name of an object');
  const collection = collectionPath(await lookupResource(caller, request.resource), request.namespace || 'default');
  const { value } = await caller.json({
    ...how,
    path: how.method === 'POST' ? collection : `${collection}/${encodeURIComponent(request.name)}`,
    query: { dryRun: 'All' },
    body: how.method === 'DELETE' ? deleteOptions : Buffer.from(request.body).toString('utf8'),
  });
  return { body: Buffer.from(JSON.stringify(value)) };
}
