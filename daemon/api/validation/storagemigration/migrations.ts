import { isConditionTrue } from '../../../apimachinery/conditions.ts';
import { dns1035Label, dns1123Subdomain } from '../../../apimachinery/name-syntax.ts';
import type { StorageVersionMigration } from '../../../apimachinery/types/storagemigration-v1.ts';
import { validateImmutable } from '../apps/workloads.ts';
import { validateConditions } from '../conditions.ts';
import { type Errors, invalid, required } from '../field-error.ts';

export function validateMigration({ spec }: StorageVersionMigration, errors: Errors): void {
  const { group = '', resource = '' } = spec?.resource ?? {};
  const check = (name: string, value: string, problems: readonly string[]): void => {
    if (problems.length > 0) invalid(errors, `spec.resource.${name}`, value, problems.join(','));
  };
  if (resource === '') required(errors, 'spec.resource.resource', 'resource is required to be set');
  else check('resource', resource, dns1035Label(resource));
  if (group !== '') check('group', group, dns1123Subdomain(group));
}

export function validateMigrationUpdate(
  migration: StorageVersionMigration,
  old: StorageVersionMigration,
  errors: Errors,
): void {
  validateMigration(migration, errors);
  validateImmutable(migration.spec, old.spec, 'spec', errors);
}

export function validateMigrationStatus(
  { status = {} }: StorageVersionMigration,
  { status: old = {} }: StorageVersionMigration,
  errors: Errors,
): void {
  const { resourceVersion = '', conditions } = status;
  const refuseVersion = (why: string): void => invalid(errors, 'status.resourceVersion', resourceVersion, why);
  if (!/^([1-9]\d*)?$/.test(resourceVersion)) refuseVersion(`resource version is not well formed: ${resourceVersion}`);
  validateConditions(conditions, 'status.conditions', errors);
  if (old.resourceVersion && old.resourceVersion !== resourceVersion) refuseVersion('field is immutable');

  const refuse = (why: string): void => invalid(errors, 'status.conditions', conditions, why);
  const isWithdrawn = (type: string): boolean =>
    isConditionTrue(old.conditions, type) && !isConditionTrue(conditions, type);
  if (isConditionTrue(conditions, 'Succeeded') && isConditionTrue(conditions, 'Failed'))
    refuse('Both success and failed conditions cannot be true at the same time');
  if (isWithdrawn('Succeeded')) refuse('Success condition cannot be set to false once it is true');
  if (isWithdrawn('Failed')) refuse('Failed condition cannot be set to false once it is true');
}
