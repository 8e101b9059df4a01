import { withCondition } from '../../apimachinery/conditions.ts';
import type { CustomResourceDefinition } from '../../apimachinery/types/apiextensions-v1.ts';

export const cleanupFinalizer = 'customresourcecleanup.apiextensions.k8s.io';

/** A CRD that is deleted stays until its objects are gone. */
export function markCrdDeleted(crd: CustomResourceDefinition): void {
  const finalizers = crd.metadata.finalizers ?? [];
  if (!finalizers.includes(cleanupFinalizer)) crd.metadata.finalizers = [...finalizers, cleanupFinalizer];
  crd.status = {
    ...crd.status,
    conditions: withCondition(crd.status?.conditions ?? [], {
      type: 'Terminating',
      status: 'True',
      reason: 'InstanceDeletionPending',
      message: 'CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon',
    }),
  };
}

/** A version counts as stored from the write that makes it the storage version. */
export function prepareCrdForUpdate(crd: CustomResourceDefinition, old: CustomResourceDefinition): void {
  const stored = crd.spec.versions?.find(({ storage }) => storage);
  crd.status = {
    ...old.status,
    storedVersions: [...new Set([...(old.status?.storedVersions ?? []), ...(stored ? [stored.name] : [])])],
  };
}
