// What a migration records on the CRD of its resource. The condition `StorageMigrating` keeps the generation at which the
// migration began, so that a later leader can tell whether the storage version may have changed since.
import { findCondition, withCondition } from '../../apimachinery/conditions.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionCondition,
} from '../../apimachinery/types/apiextensions-v1.ts';
import { customresourcedefinitions } from '../../apimachinery/types/resources.ts';
import type { ControllerContext } from '../controller-context.ts';
import { readFresh } from '../node/read-fresh.ts';

const type = 'StorageMigrating';
const runningMessage = (migration: string): string => `Migration ${migration} is running`;

export const storageVersionOf = ({ spec }: CustomResourceDefinition): CustomResourceDefinition['spec']['versions'][0] =>
  spec.versions.find(({ storage }) => storage)!;

async function writeStatus(
  context: ControllerContext,
  crd: CustomResourceDefinition,
  condition: Pick<CustomResourceDefinitionCondition, 'status' | 'reason' | 'message'>,
  storedVersions = crd.status?.storedVersions,
): Promise<void> {
  const { name = '', resourceVersion, generation } = crd.metadata;
  const conditions = withCondition(crd.status?.conditions, { type, ...condition }, context.now()).map((one) =>
    one.type === type ? { ...one, observedGeneration: generation } : one,
  );
  const patch = { metadata: { resourceVersion }, status: { conditions, storedVersions } };
  await context.client.patch(customresourcedefinitions, { name }, patch, { type: 'merge', subresource: 'status' });
}

/** Returns the CRD of that name, as it is marked, or undefined if the resource has none. */
export async function markMigrating(
  context: ControllerContext,
  name: string,
  migration: string,
): Promise<CustomResourceDefinition | undefined> {
  const crd = await readFresh(context.client, customresourcedefinitions, { name });
  if (crd !== undefined)
    await writeStatus(context, crd, { status: 'True', reason: 'MigrationRunning', message: runningMessage(migration) });
  return crd;
}

/**
 * Ends the mark. A version that leaves `storedVersions` can be removed from the CRD, so the former versions leave only if
 * the migration `succeeded` has rewritten every object under one spec.
 */
export async function endMigrating(context: ControllerContext, name: string, succeeded?: string): Promise<void> {
  const crd = await readFresh(context.client, customresourcedefinitions, { name });
  const mark = findCondition(crd?.status?.conditions, type);
  if (crd === undefined || mark?.status !== 'True') return;
  if (succeeded === undefined)
    return writeStatus(context, crd, {
      status: 'False',
      reason: 'MigrationFailed',
      message: 'The migration has failed',
    });

  const isWhole = mark.observedGeneration === crd.metadata.generation && mark.message === runningMessage(succeeded);
  const message = isWhole
    ? 'The migration has succeeded and the stored versions have been updated'
    : 'The migration has succeeded but the stored versions have not been updated due to a generation mismatch';
  const storedVersions = isWhole ? [storageVersionOf(crd).name] : undefined;
  await writeStatus(context, crd, { status: 'False', reason: 'MigrationSucceeded', message }, storedVersions);
}
