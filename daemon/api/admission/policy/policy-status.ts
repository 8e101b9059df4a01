import { isApiError } from '../../../apimachinery/api-error.ts';
import { copyJson } from '../../../apimachinery/json-value.ts';
import type { ValidatingAdmissionPolicy } from '../../../apimachinery/types/admissionregistration-v1.ts';
import type { Logger } from '../../../lib/logger.ts';
import { selfWrite } from '../../bootstrap/bootstrap.ts';
import type { Registry } from '../../registry/registry.ts';
import { typeWarnings } from './expression-checks.ts';
import type { CrdLookup } from './object-types.ts';

/** Keeps `status.observedGeneration` and `status.typeChecking` of policies. Returns how to stop. */
export function keepPolicyStatus(registry: Registry, logger: Logger): () => void {
  const row = registry.require('admissionregistration.k8s.io', 'v1', 'validatingadmissionpolicies');
  const cache = registry.hub.cacheOf(row);
  const crds = registry.require('apiextensions.k8s.io', 'v1', 'customresourcedefinitions');
  const crdNamed: CrdLookup = (name) => registry.hub.cacheOf(crds).get(name)?.object as ReturnType<CrdLookup>;
  const update = (name: string): void => {
    const policy = cache.get(name)?.object as ValidatingAdmissionPolicy | undefined;
    if (policy === undefined || policy.status?.observedGeneration === policy.metadata.generation) return;
    registry.writes
      .update(
        { row, namespace: '', name, subresource: 'status' },
        (current) => {
          const next = copyJson(current) as ValidatingAdmissionPolicy;
          const warnings = typeWarnings(policy, crdNamed);
          next.status = {
            ...next.status,
            observedGeneration: policy.metadata.generation!,
            typeChecking: warnings.length === 0 ? {} : { expressionWarnings: warnings },
          };
          return next;
        },
        { ...selfWrite, fieldManager: 'kube-controller-manager' },
      )
      .catch((error: unknown) => {
        if (isApiError(error, 'NotFound')) return;
        logger.warn({ err: error, policy: name }, 'cannot write the status of an admission policy');
      });
  };
  const stop = cache.subscribe((events) => {
    for (const { object } of events) update(object.name);
  });
  for (const stored of cache.list('')) update(stored.name);
  return stop;
}
