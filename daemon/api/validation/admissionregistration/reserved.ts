// What webhooks and policies cannot have: the names of upstream's static configurations, and a say in reviews.
import type { KubernetesObject } from '../../../apimachinery/resource.ts';
import type { ValidatingWebhookConfiguration } from '../../../apimachinery/types/admissionregistration-v1.ts';
import { type Errors, invalid } from '../field-error.ts';

const staticSuffix = '.static.k8s.io';
const whyReserved = `names ending with "${staticSuffix}" are reserved for static manifest-based configurations and cannot be managed via the API`;

type Validate<T> = (object: T, errors: Errors) => void;

/** Returns the rules of a kind whose new objects must not have a reserved name. Stored ones can still be changed. */
export function withReservedNames<T extends KubernetesObject>(
  validate: Validate<T>,
): { validate: Validate<T>; validateUpdate: (object: T, old: T, errors: Errors) => void } {
  return {
    validate(object, errors) {
      validate(object, errors);
      const name = object.metadata?.name;
      if (name?.endsWith(staticSuffix)) invalid(errors, 'metadata.name', name, whyReserved);
    },
    validateUpdate: (object, _old, errors) => validate(object, errors),
  };
}

export const warnOfReservedName = ({ metadata }: KubernetesObject): string[] =>
  metadata?.name?.endsWith(staticSuffix) ? [`metadata.name: ${whyReserved}`] : [];

/** Reviews pass no admission: a webhook that fails would otherwise break the logins of kubelets and aggregated APIs. */
const reviews: ReadonlySet<string> = new Set([
  'selfsubjectreviews.authentication.k8s.io',
  'tokenreviews.authentication.k8s.io',
  'localsubjectaccessreviews.authorization.k8s.io',
  'selfsubjectaccessreviews.authorization.k8s.io',
  'selfsubjectrulesreviews.authorization.k8s.io',
  'subjectaccessreviews.authorization.k8s.io',
]);

function reviewsAmong(apiGroups: readonly string[], resources: readonly string[]): string[] {
  if (apiGroups.includes('*') || resources.includes('*')) return [];
  const groups = new Set(apiGroups.filter((group) => /^auth(entication|orization)\.k8s\.io$/.test(group)));
  const names = [...groups].flatMap((group) => resources.map((resource) => `${resource}.${group}`));
  return [...new Set(names).intersection(reviews)];
}

export function warnOfWebhooks(configuration: ValidatingWebhookConfiguration): string[] {
  const ofRules = (configuration.webhooks ?? []).flatMap(({ rules = [] }, index) =>
    rules.flatMap(({ apiGroups = [], resources = [] }, place) =>
      reviewsAmong(apiGroups, resources).map(
        (review) =>
          `webhooks[${index}].rules[${place}]: ${review} is excluded from admission webhooks; this rule will have no effect`,
      ),
    ),
  );
  return [...warnOfReservedName(configuration), ...ofRules];
}
