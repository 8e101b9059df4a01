import type { PersistentVolumeClaimSpec } from '../../../../daemon/apimachinery/types/core-v1.ts';

export const claimSpec = (storageClassName: string, mode = 'ReadWriteOnce'): PersistentVolumeClaimSpec => ({
  storageClassName,
  accessModes: [mode],
  resources: { requests: { storage: '1Gi' } },
});
