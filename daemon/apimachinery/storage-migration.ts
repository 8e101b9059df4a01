import type { StorageVersionMigration } from './types/storagemigration-v1.ts';

/** The service account in kube-system that carries out StorageVersionMigrations. */
export const migratorAccount = 'storage-version-migrator-controller';

/** A patch of that account under this field manager makes the API store the object again, as it is. */
export const rewriteManager = 'storage-version-migrator';

/** Such as `secrets` or `deployments.apps`. For a custom resource, it is the name of its CRD. */
export function migratedResource({ spec }: StorageVersionMigration): string {
  const { group, resource = '' } = spec?.resource ?? {};
  return group ? `${resource}.${group}` : resource;
}
