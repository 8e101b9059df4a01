import { DecodeError, decodeObject } from '../../apimachinery/codec/decode.ts';
import { typeOfBody } from '../codec/decode-body.ts';
import { isTrue } from '../filters/request-info.ts';
import { deleteProblems } from '../registry/deletion.ts';
import { type DeleteRequest, unsafeOption, unsafeOptionProblem } from '../registry/deletion-plan.ts';
import { badRequest, invalid } from '../status-errors.ts';
import { readOptionalBody } from './body.ts';
import type { Exchange } from './exchange.ts';
import { dryRunProblems, integerParameter } from './options.ts';

const body = { kind: 'DeleteOptions', version: 'v1', definition: 'io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions' };
/** Where upstream has the types that options are read with; refusals print it. */
const scheme = 'k8s.io/apimachinery/pkg/apis/meta/internalversion/scheme/register.go:27';

type Options = DeleteRequest & { readonly dryRun?: readonly string[] };

/** Options of a deletion: from the body when there is one, and then from nothing else; else from the query. Fails with 400 or 422. */
export async function readDeleteOptions(
  exchange: Exchange,
  query: URLSearchParams,
  isCollection = false,
): Promise<{ readonly options: DeleteRequest; readonly dryRun: boolean }> {
  const sent = await readOptionalBody(exchange, body, badRequest);
  const options = sent === undefined ? fromQuery(query) : fromBody(sent.value ?? {});
  const { dryRun = [] } = options;
  const problems = [...deleteProblems(options), ...dryRunProblems(dryRun)];
  if (isCollection && options[unsafeOption] === true && problems.length === 0) {
    problems.push(unsafeOptionProblem('is not allowed with DELETECOLLECTION, try again after removing the option'));
  }
  if (problems.length > 0) throw invalid({ group: 'meta.k8s.io', kind: body.kind }, '', problems);
  return { options, dryRun: dryRun.length > 0 };
}

/** Options are those of every group: their `apiVersion` may be any. */
function fromBody(value: unknown): Options {
  const { apiVersion, kind } = typeOfBody(value, badRequest);
  if (apiVersion.split('/').length > 2) throw badRequest(`unexpected GroupVersion string: ${apiVersion}`);
  if (kind !== '' && kind !== body.kind) {
    throw badRequest(`no kind "${kind}" is registered for version "${apiVersion || 'v1'}" in scheme "${scheme}"`);
  }
  try {
    return decodeObject<Options>(body.definition, value).object;
  } catch (error) {
    if (error instanceof DecodeError) throw badRequest(error.message);
    throw error;
  }
}

function fromQuery(query: URLSearchParams): Options {
  const grace = integerParameter(query, 'gracePeriodSeconds');
  const policy = query.get('propagationPolicy');
  const orphan = query.get('orphanDependents');
  return {
    ...(grace === undefined ? {} : { gracePeriodSeconds: grace }),
    ...(policy === null ? {} : { propagationPolicy: policy }),
    ...(orphan === null ? {} : { orphanDependents: isTrue(orphan) }),
    ...(isTrue(query.get(unsafeOption)) && { [unsafeOption]: true }),
    dryRun: query.getAll('dryRun').filter((value) => value !== ''),
  };
}
