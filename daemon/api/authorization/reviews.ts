import type { Identity } from '../../apimachinery/identity.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { SelfSubjectReview } from '../../apimachinery/types/authentication-v1.ts';
import type {
  LocalSubjectAccessReview,
  NonResourceRule,
  ResourceRule,
  SelfSubjectAccessReview,
  SelfSubjectRulesReview,
  SubjectAccessReview,
} from '../../apimachinery/types/authorization-v1.ts';
import type { ResourceApi, VirtualResource } from '../resource-api.ts';
import { badRequest, invalid } from '../status-errors.ts';
import { type Errors, invalid as invalidField } from '../validation/field-error.ts';
import type { Attributes } from './authorizer.ts';
import { fieldSelectorOf, labelSelectorOf, type SelectorRequirement } from './selector-attributes.ts';

const authorization = { group: 'authorization.k8s.io', version: 'v1' };

interface SelectorAttributes {
  readonly rawSelector?: string;
  readonly requirements?: readonly SelectorRequirement[];
}

/** A selector as a request would have it; one that says it both ways is refused. */
function selectorOf(selector: SelectorAttributes | undefined, field: string, kind: string): string | undefined {
  if (selector === undefined) return undefined;
  const { rawSelector = '', requirements = [] } = selector;
  const problem =
    rawSelector !== '' && requirements.length > 0
      ? 'may not specified at the same time as requirements'
      : rawSelector === '' && requirements.length === 0
        ? 'must specify one of requirements or rawSelector'
        : undefined;
  if (problem !== undefined) {
    const at = `spec.resourceAttributes.${field}`;
    const isMissing = rawSelector === '';
    throw invalid({ group: authorization.group, kind }, '', [
      isMissing
        ? { type: 'FieldValueRequired', field: `${at}.requirements`, detail: `Required value: ${problem}` }
        : {
            type: 'FieldValueInvalid',
            field: `${at}.rawSelector`,
            detail: `Invalid value: ${JSON.stringify(rawSelector)}: ${problem}`,
          },
    ]);
  }
  return rawSelector || (field === 'fieldSelector' ? fieldSelectorOf : labelSelectorOf)(requirements);
}

interface AccessSpec {
  readonly resourceAttributes?: {
    readonly namespace?: string;
    readonly verb?: string;
    readonly group?: string;
    readonly version?: string;
    readonly resource?: string;
    readonly subresource?: string;
    readonly name?: string;
    readonly fieldSelector?: SelectorAttributes;
    readonly labelSelector?: SelectorAttributes;
  };
  readonly nonResourceAttributes?: { readonly path?: string; readonly verb?: string };
}

/** `namespace`: of the request, for a review that is local to one. */
function validateReview({ kind = '', metadata, spec }: SubjectAccessReview, namespace?: string): void {
  const errors: Errors = [];
  const { resourceAttributes: wanted, nonResourceAttributes: path } = spec;
  const choices = '`resourceAttributes`, `nonResourceAttributes`';
  if (!wanted && !path) invalidField(errors, 'spec', '', `must specify one of: ${choices}`);
  if (wanted && path) {
    invalidField(
      errors,
      'spec',
      '{resourceAttributes, nonResourceAttributes}',
      `must specify exactly one of: ${choices}`,
    );
  }
  if (!kind.startsWith('Self') && !spec.user && !spec.groups)
    invalidField(errors, 'spec.user', '', 'at least one of user or group must be specified');
  if (Object.keys(metadata).some((name) => name !== 'namespace' && name !== 'managedFields')) {
    invalidField(
      errors,
      'metadata',
      metadata,
      namespace === undefined ? 'must be empty' : 'must be empty except for namespace',
    );
  }
  if (namespace !== undefined) {
    if (wanted && wanted.namespace !== namespace)
      invalidField(
        errors,
        'spec.resourceAttributes.namespace',
        wanted.namespace ?? '',
        'must match metadata.namespace',
      );
    if (path) invalidField(errors, 'spec.nonResourceAttributes', path, 'disallowed on this kind of request');
  }
  // Upstream has forgotten the kind by now.
  if (errors.length > 0) throw invalid({ group: authorization.group, kind: '' }, '', errors);
}

function attributesOf(identity: Identity, spec: AccessSpec, kind: string): Attributes {
  const { resourceAttributes: wanted, nonResourceAttributes: path } = spec;

  if (wanted === undefined) return { identity, verb: path!.verb ?? '', path: path!.path ?? '' };
  const fieldSelector = selectorOf(wanted.fieldSelector, 'fieldSelector', kind);
  const labelSelector = selectorOf(wanted.labelSelector, 'labelSelector', kind);
  return {
    identity,
    verb: wanted.verb ?? '',
    resource: {
      ...(fieldSelector === undefined ? {} : { fieldSelector }),
      ...(labelSelector === undefined ? {} : { labelSelector }),
      group: wanted.group ?? '',
      version: wanted.version || '*',
      resource: wanted.resource ?? '',
      subresource: wanted.subresource ?? '',
      namespace: wanted.namespace ?? '',
      name: wanted.name ?? '',
    },
  };
}

async function answer(api: ResourceApi, attributes: Attributes) {
  await api.authorizer.prepare(attributes);
  const decision = api.authorizer.authorize(attributes);
  return {
    allowed: decision.allowed,
    ...(decision.isFinal ? { denied: true } : {}),
    ...(decision.reason === '' ? {} : { reason: decision.reason }),
    evaluationError: decision.error,
  };
}

/** Conditional authorization is behind a gate that is off: its options are dropped, and every answer is a plain one. */
const unconditional = (spec: object): object => ({ ...spec, authorizationOptions: undefined });

function subjectOf(spec: SubjectAccessReview['spec']): Identity {
  return {
    name: spec.user ?? '',
    groups: spec.groups ?? [],
    ...(spec.uid ? { uid: spec.uid } : {}),
    ...(spec.extra === undefined ? {} : { extra: spec.extra }),
  };
}

const subjectAccessReviews: VirtualResource = {
  kind: {
    ...authorization,
    kind: 'SubjectAccessReview',
    resource: 'subjectaccessreviews',
    namespaced: false,
    definition: 'io.k8s.api.authorization.v1.SubjectAccessReview',
  },
  async create({ api, body }) {
    const { spec } = body as SubjectAccessReview;
    validateReview(body as SubjectAccessReview);
    const identity = subjectOf(spec);
    return {
      ...body,
      spec: unconditional(spec),
      status: await answer(api, attributesOf(identity, spec ?? {}, 'SubjectAccessReview')),
    };
  },
};

const localSubjectAccessReviews: VirtualResource = {
  kind: {
    ...authorization,
    kind: 'LocalSubjectAccessReview',
    resource: 'localsubjectaccessreviews',
    namespaced: true,
    definition: 'io.k8s.api.authorization.v1.LocalSubjectAccessReview',
  },
  async create({ api, body, namespace }) {
    const { spec } = body as LocalSubjectAccessReview;
    body.metadata = { namespace, ...body.metadata };
    validateReview(body as SubjectAccessReview, namespace);
    const identity = subjectOf(spec);
    return {
      ...body,
      spec: unconditional(spec),
      status: await answer(api, attributesOf(identity, spec ?? {}, 'LocalSubjectAccessReview')),
    };
  },
};

const selfSubjectAccessReviews: VirtualResource = {
  kind: {
    ...authorization,
    kind: 'SelfSubjectAccessReview',
    resource: 'selfsubjectaccessreviews',
    namespaced: false,
    definition: 'io.k8s.api.authorization.v1.SelfSubjectAccessReview',
  },
  async create({ api, body, write }) {
    const { spec } = body as SelfSubjectAccessReview;
    validateReview(body as SubjectAccessReview);
    return {
      ...body,
      spec: unconditional(spec),
      status: await answer(api, attributesOf(write.identity, spec ?? {}, 'SelfSubjectAccessReview')),
    };
  },
};

const selfSubjectRulesReviews: VirtualResource = {
  kind: {
    ...authorization,
    kind: 'SelfSubjectRulesReview',
    resource: 'selfsubjectrulesreviews',
    namespaced: false,
    definition: 'io.k8s.api.authorization.v1.SelfSubjectRulesReview',
  },
  async create({ api, body, write }) {
    const { spec } = body as SelfSubjectRulesReview;
    const namespace = spec?.namespace ?? '';
    if (namespace === '') throw badRequest('no namespace on request');
    const { rules, errors: unresolved } = api.rbac.rulesFor(write.identity, namespace);
    const errors = [
      ...unresolved,
      ...(api.authorizer.asksOthers ? ['webhook authorizer does not support user rule resolution'] : []),
    ];
    const resourceRules: ResourceRule[] = [];
    const nonResourceRules: NonResourceRule[] = [];
    for (const rule of rules) {
      if ((rule.resources ?? []).length > 0) {
        const { verbs, apiGroups, resources, resourceNames } = rule;
        resourceRules.push({ verbs, apiGroups, resources, ...(resourceNames === undefined ? {} : { resourceNames }) });
      }
      if ((rule.nonResourceURLs ?? []).length > 0) {
        nonResourceRules.push({ verbs: rule.verbs, nonResourceURLs: rule.nonResourceURLs });
      }
    }
    const status = {
      resourceRules,
      nonResourceRules,
      incomplete: errors.length > 0,
      ...(errors.length > 0 ? { evaluationError: errors.join(', ') } : {}),
    };
    return { ...body, status };
  },
};

const selfSubjectReviews: VirtualResource = {
  kind: {
    group: 'authentication.k8s.io',
    version: 'v1',
    kind: 'SelfSubjectReview',
    resource: 'selfsubjectreviews',
    namespaced: false,
    definition: 'io.k8s.api.authentication.v1.SelfSubjectReview',
  },
  async create({ body, write }) {
    const { name, uid, groups, extra } = write.identity;
    const review: SelfSubjectReview = {
      ...(body as KubernetesObject),
      metadata: { creationTimestamp: formatTime() },
      status: {
        userInfo: {
          username: name || undefined,
          ...(uid === undefined ? {} : { uid }),
          groups: [...groups],
          ...(extra === undefined ? {} : { extra: extra as Record<string, string[]> }),
        },
      },
    };
    return review;
  },
};

export const reviews: readonly VirtualResource[] = [
  subjectAccessReviews,
  localSubjectAccessReviews,
  selfSubjectAccessReviews,
  selfSubjectRulesReviews,
  selfSubjectReviews,
];
