import {
  ingressclasses,
  ingresses,
  ipaddresses,
  networkpolicies,
  servicecidrs,
} from '../../apimachinery/types/resources.ts';
import {
  defaultIngress,
  defaultIngressClass,
  defaultNetworkPolicy,
  defaultServiceCidr,
} from './defaults/networking.ts';
import { defineResource } from './define-resource.ts';
import type { ResourceDescriptor } from './resource-descriptor.ts';
import { separateStatus } from './status-separation.ts';

/** The group networking.k8s.io, v1. */
export const networkingRows: readonly ResourceDescriptor[] = [
  defineResource(ingressclasses, { hasGeneration: true, defaults: defaultIngressClass }),
  defineResource(ingresses, {
    shortNames: ['ing'],
    storage: 'ingress',
    hasGeneration: true,
    defaults: defaultIngress,
    ...separateStatus({ initialStatus: () => ({ loadBalancer: {} }) }),
  }),
  defineResource(ipaddresses, { shortNames: ['ip'] }),
  defineResource(networkpolicies, { shortNames: ['netpol'], hasGeneration: true, defaults: defaultNetworkPolicy }),
  defineResource(servicecidrs, {
    defaults: defaultServiceCidr,
    ...separateStatus({ initialStatus: () => ({}), statusKeeps: 'metadata' }),
  }),
];
