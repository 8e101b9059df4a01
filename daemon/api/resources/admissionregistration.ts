import {
  mutatingadmissionpolicies,
  mutatingadmissionpolicybindings,
  mutatingwebhookconfigurations,
  validatingadmissionpolicies,
  validatingadmissionpolicybindings,
  validatingwebhookconfigurations,
} from '../../apimachinery/types/resources.ts';
import {
  defaultAdmissionPolicy,
  defaultMutatingWebhooks,
  defaultPolicyBinding,
  defaultValidatingPolicy,
  defaultValidatingWebhooks,
} from './defaults/admissionregistration.ts';
import { defineResource } from './define-resource.ts';
import type { ResourceDescriptor } from './resource-descriptor.ts';
import { separateStatus } from './status-separation.ts';

const extension = { categories: ['api-extensions'], hasGeneration: true, allowUnconditionalUpdate: false };

/** The group admissionregistration.k8s.io, v1. */
export const admissionregistrationRows: readonly ResourceDescriptor[] = [
  defineResource(mutatingadmissionpolicies, { ...extension, defaults: defaultAdmissionPolicy }),
  defineResource(mutatingadmissionpolicybindings, { ...extension, defaults: defaultPolicyBinding }),
  defineResource(mutatingwebhookconfigurations, { ...extension, defaults: defaultMutatingWebhooks }),
  defineResource(validatingadmissionpolicies, {
    ...extension,
    defaults: defaultValidatingPolicy,
    ...separateStatus({ initialStatus: () => ({}), statusKeeps: 'metadata' }),
  }),
  defineResource(validatingadmissionpolicybindings, { ...extension, defaults: defaultPolicyBinding }),
  defineResource(validatingwebhookconfigurations, { ...extension, defaults: defaultValidatingWebhooks }),
];
