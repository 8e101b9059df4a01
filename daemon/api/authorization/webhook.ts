import type { ResourceAttributes, SubjectAccessReview } from '../../apimachinery/types/authorization-v1.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { ReviewWebhook } from '../authentication/review-webhook.ts';
import type { Attributes, AuthorizedResource, Authorizer, Decision } from './authorizer.ts';
import { fieldRequirements, labelRequirements } from './selector-attributes.ts';

/** kube-apiserver's `--authorization-webhook-cache-authorized-ttl` and `-unauthorized-ttl`. */
const allowedTtlMs = 300_000;
const refusedTtlMs = 30_000;

export function accessReviewTtlMs({ status }: SubjectAccessReview): number {
  return status?.allowed === true ? allowedTtlMs : refusedTtlMs;
}

/**
 * Asks another server, by SubjectAccessReview. Its answers are learnt by `prepare`; what was never asked has none, and a server that
 * does not answer has no opinion: unless another authorizer allows the request, it fails.
 */
export class WebhookAuthorizer implements Authorizer {
  readonly #webhook: ReviewWebhook<SubjectAccessReview>;
  readonly #logger: Logger;
  readonly #failures = new WeakMap<Attributes, string>();

  constructor(webhook: ReviewWebhook<SubjectAccessReview>, logger: Logger) {
    this.#webhook = webhook;
    this.#logger = logger;
  }

  async prepare(attributes: Attributes): Promise<void> {
    try {
      await this.#webhook.ask(reviewOf(attributes));
    } catch (error) {
      this.#failures.set(attributes, errorMessage(error));
      this.#logger.warn({ err: error }, 'the authorization webhook does not answer');
    }
  }

  authorize(attributes: Attributes): Decision | undefined {
    const error = this.#failures.get(attributes);
    if (error !== undefined) return { allowed: false, reason: '', error };
    const status = this.#webhook.answered(reviewOf(attributes))?.status;
    if (!status) return undefined;
    const { allowed, denied, reason = '' } = status;
    if (denied !== true) return { allowed: allowed === true, reason };
    const torn = allowed ? 'webhook subject access review returned both allow and deny response' : undefined;
    return { allowed: false, reason, isFinal: true, error: torn };
  }
}

const withoutEmpty = <T extends object>(fields: T): Partial<T> =>
  Object.fromEntries(
    Object.entries(fields).filter(([, value]) => value !== undefined && value.length !== 0),
  ) as Partial<T>;

function reviewOf({ identity, verb, resource, path }: Attributes): SubjectAccessReview {
  const { name, uid, groups, extra } = identity;
  const user = withoutEmpty({ user: name, uid, groups: [...groups], extra: extra as Record<string, string[]> });
  return {
    apiVersion: 'authorization.k8s.io/v1',
    kind: 'SubjectAccessReview',
    metadata: {},
    spec:
      resource === undefined
        ? { ...user, nonResourceAttributes: withoutEmpty({ path, verb }) }
        : { ...user, resourceAttributes: resourceAttributes(verb, resource) },
  };
}

function resourceAttributes(verb: string, target: AuthorizedResource): ResourceAttributes {
  const { group, version, resource, subresource, namespace, name } = target;
  const [fields, labels] = [fieldRequirements(target.fieldSelector), labelRequirements(target.labelSelector)];
  return {
    ...withoutEmpty({ namespace, verb, group, version, resource, subresource, name }),
    ...(fields.length > 0 && { fieldSelector: { requirements: fields } }),
    ...(labels.length > 0 && { labelSelector: { requirements: labels } }),
  };
}
