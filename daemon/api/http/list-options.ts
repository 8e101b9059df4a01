import type { ResourceRequest } from '../filters/request-info.ts';
import { selectionOf } from '../registry/selection.ts';
import type { FieldError, ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { invalid } from '../status-errors.ts';
import { integerParameter } from './options.ts';

const forbidden = (field: string, why: string): FieldError => ({
  type: 'FieldValueForbidden',
  field,
  detail: `Forbidden: ${why}`,
});
const match = 'resourceVersionMatch';
const continued = forbidden(match, `${match} is forbidden when continue is provided`);

/** Which options of a list or a watch go together (`ValidateListOptions`). Fails with 422, one cause for each broken rule. */
export function checkListOptions(query: URLSearchParams, isWatch: boolean): void {
  const version = query.get('resourceVersion') ?? '';
  const wanted = query.get(match) ?? '';
  const isContinued = (query.get('continue') ?? '') !== '';
  const sendsInitial = query.has('sendInitialEvents');
  if (wanted === '' && !sendsInitial) {
    // A watch from no version in particular begins with the state, as if that had been asked for.
    const isFromState = isWatch && (version === '' || version === '0');
    if (isFromState && isContinued) refuse([continued]);
    return;
  }
  const supported = isWatch ? ['NotOlderThan'] : ['Exact', 'NotOlderThan', ''];
  const rules: readonly (readonly [isBroken: boolean, error: FieldError])[] = [
    [
      isWatch && sendsInitial && wanted !== 'NotOlderThan',
      forbidden(match, 'sendInitialEvents requires setting resourceVersionMatch to NotOlderThan'),
    ],
    [
      isWatch && !sendsInitial,
      forbidden(match, `${match} is forbidden for watch unless sendInitialEvents is provided`),
    ],
    [
      !isWatch && wanted !== '' && version === '',
      forbidden(match, `${match} is forbidden unless resourceVersion is provided`),
    ],
    [wanted !== '' && isContinued, continued],
    [
      wanted !== '' && !supported.includes(wanted),
      {
        type: 'FieldValueNotSupported',
        field: match,
        detail: `Unsupported value: ${JSON.stringify(wanted)}: supported values: ${supported.map((one) => JSON.stringify(one)).join(', ')}`,
      },
    ],
    [
      !isWatch && wanted === 'Exact' && version === '0',
      forbidden(match, `${match} "exact" is forbidden for resourceVersion "0"`),
    ],
    [!isWatch && sendsInitial, forbidden('sendInitialEvents', 'sendInitialEvents is forbidden for list')],
  ];
  const errors = rules.filter(([isBroken]) => isBroken).map(([, error]) => error);
  if (errors.length > 0) refuse(errors);
}

function refuse(errors: readonly FieldError[]): never {
  throw invalid({ group: 'meta.k8s.io', kind: 'ListOptions' }, '', errors);
}

export function selectionFrom(row: ResourceDescriptor, request: ResourceRequest, query: URLSearchParams) {
  const fieldSelector = query.get('fieldSelector') ?? '';
  return selectionOf(row, {
    namespace: row.handle.namespaced ? request.namespace : '',
    labelSelector: query.get('labelSelector') ?? '',
    shardSelector: query.get('shardSelector') ?? '',
    // A watch of one object by its path is a watch of that name.
    fieldSelector: request.name === '' ? fieldSelector : `metadata.name=${request.name}`,
  });
}

export function selectorsOf(query: URLSearchParams): {
  readonly labelSelector: string;
  readonly fieldSelector: string;
} {
  return { labelSelector: query.get('labelSelector') ?? '', fieldSelector: query.get('fieldSelector') ?? '' };
}

export function listParameters(query: URLSearchParams) {
  // A list is over before it counts, but it is a number all the same.
  integerParameter(query, 'timeoutSeconds');
  return {
    resourceVersion: query.get('resourceVersion') ?? undefined,
    resourceVersionMatch: query.get('resourceVersionMatch') ?? undefined,
    limit: integerParameter(query, 'limit'),
    continue: query.get('continue') ?? undefined,
  };
}
