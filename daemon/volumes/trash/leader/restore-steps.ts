// The steps in which a restore from the trash differs from that of a backup.
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { isGranted, namespaceUidOf } from '../../backups/rules/backup-ownership.ts';
import { bytesOf, sizeOf } from '../../directories/rules/size.ts';
import { showCapacityOnClaim } from '../../operations/leader/copy/convert-steps.ts';
import { StepFailed } from '../../operations/leader/node-jobs.ts';
import type { StepAction, StepContext } from '../../operations/leader/step-context.ts';
import { cleanUp } from '../../operations/leader/steps.ts';
import { isConverted } from '../../operations/rules/conversion.ts';
import { fillsNewVolume, operationOf, type VolumeOperation } from '../../operations/rules/operation.ts';
import { changeVolume, withOperation } from '../../operations/rules/operation-writes.ts';
import { isReplicated } from '../../replication/rules/record.ts';
import type { NodeTrash, VerifiedEntry } from '../rules/trash.ts';

/** Any user can name any ID in a new claim, so an entry of an earlier namespace needs a grant, as its backups do. */
async function mayTake({ client, operation }: StepContext, { id, namespace, record }: VerifiedEntry): Promise<boolean> {
  if (!fillsNewVolume(operation)) return true;
  const uid = await namespaceUidOf(client, namespace);
  return record?.namespaceUid === uid || isGranted(client, uid, id);
}

/** A file-backed or replicated volume comes back as one, also if it was converted and its class asks for neither. */
function backingFor({ volume, operation }: StepContext, entry: VerifiedEntry): Partial<VolumeOperation> {
  if (!entry.isFileBacked) return {};
  const isLarger = bytesOf(entry.size) > sizeOf(volume);
  const size = isLarger ? entry.size : volume.spec.capacity?.['storage'];
  return {
    ...((isLarger || !isConverted(volume)) && size !== undefined && { size }),
    ...(entry.copy !== undefined && fillsNewVolume(operation) && !isReplicated(volume) && { replicas: 2 }),
  };
}

async function fill(trash: NodeTrash, context: StepContext): Promise<undefined> {
  const { client, volume, operation, signal, runJob } = context;
  const { id, backup, target } = operation;
  // The node takes the entry out of its trash, so a repeated step could not check it again.
  if (!operation.hasTrashEntry) {
    const { namespace = '' } = volume.spec.claimRef ?? {};
    const entry = (await trash.list(target.node, namespace, signal)).entries.find((one) => one.id === backup);
    if (entry?.namespace !== namespace || !(await mayTake(context, entry)))
      throw new StepFailed(
        `the trash of node ${target.node} has no entry ${backup} of this namespace: see balsactl volume trash -n ${namespace}`,
      );
    await changeVolume(client, target.volume, (latest) => {
      const now = operationOf(latest);
      return now?.id === id
        ? withOperation(latest, { ...now, ...backingFor(context, entry), hasTrashEntry: true })
        : undefined;
    });
  }
  await runJob(target.node, 'restore-from-trash');
}

export const trashSteps = (trash: NodeTrash): Readonly<Record<'Fill' | 'CleanUp', StepAction>> => ({
  async Fill(context) {
    // `context` has the operation as it was before the step's first attempt.
    const volume = await context.client.get(persistentvolumes, { name: context.operation.target.volume });
    const hasTrashEntry = operationOf(volume)?.hasTrashEntry ?? false;
    return fill(trash, { ...context, operation: { ...context.operation, hasTrashEntry } });
  },
  async CleanUp(context) {
    if (context.operation.size !== undefined) await showCapacityOnClaim(context);
    return cleanUp(context);
  },
});
