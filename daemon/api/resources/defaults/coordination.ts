import type { Lease } from '../../../apimachinery/types/coordination-v1.ts';

export function defaultLease(lease: Lease): void {
  lease.spec ??= {};
  // Of coordinated leader election, which is off in upstream too.
  if (lease.spec.strategy !== undefined) delete lease.spec.strategy;
  if (lease.spec.preferredHolder !== undefined) delete lease.spec.preferredHolder;
}
