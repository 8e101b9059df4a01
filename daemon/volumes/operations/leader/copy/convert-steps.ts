// A conversion is a move into an image file on the same node. The image is installed as a restore's files are.
import { unlessNotFound } from '../../../../apimachinery/api-error.ts';
import type { PersistentVolume } from '../../../../apimachinery/types/core-v1.ts';
import { persistentvolumeclaims } from '../../../../apimachinery/types/resources.ts';
import { mebibytes } from '../../../../lib/mebibytes.ts';
import { contentsOf } from '../../../backups/leader/volume-record.ts';
import { bytesOf, enforcesSize } from '../../../directories/rules/size.ts';
import { inWholeGibibytes, roomToClone, roomyBytesFor } from '../../rules/conversion.ts';
import type { CopySource } from '../../rules/copy-pass.ts';
import { operationOf } from '../../rules/operation.ts';
import { changeVolume, withOperation } from '../../rules/operation-writes.ts';
import { StepFailed } from '../node-jobs.ts';
import type { StepContext } from '../step-context.ts';
import { cleanUp, type DataSteps } from '../steps.ts';
import { copyVolume } from './copy-volume.ts';
import { copyWhilePodsRun } from './move-steps.ts';

function requireNoImageVolume({ volume, operation }: StepContext): void {
  const missed = contentsOf(volume)?.missed?.find(({ cause }) => cause === 'image');
  if (missed === undefined || operation.force) return;
  throw new StepFailed(
    `stopping its pod would delete the files in ${missed.path}, a VOLUME of the image: copy them out, then add --force`,
  );
}

const capacityOf = ({ spec }: PersistentVolume): string => spec.capacity?.['storage'] ?? '0';

/** The files may have outgrown the volume's capacity, so that is raised if it leaves too little room. */
function defaultSize(volume: PersistentVolume, usedBytes: number): string {
  const capacity = capacityOf(volume);
  const roomyBytes = roomyBytesFor(usedBytes);
  return bytesOf(capacity) >= roomyBytes ? capacity : inWholeGibibytes(roomyBytes);
}

/** Measures the files, and writes the size of the image into the operation, where the node's jobs read it. */
async function settleSize({ client, volume, operation, runJob }: StepContext): Promise<void> {
  const { id, source } = operation;
  const survey = (await runJob(source.node, 'survey-source', { measures: true })) as CopySource;
  const usedBytes = Number(survey.size?.usedBytes) || 0;
  // A change of the number of copies leaves an enforced size as it is, however full the volume.
  const keptSize = operation.replicas !== undefined && enforcesSize(volume) ? capacityOf(volume) : undefined;
  const size = operation.size ?? keptSize ?? defaultSize(volume, usedBytes);

  const leastBytes = usedBytes + roomToClone(usedBytes);
  if (size !== keptSize && bytesOf(size) < leastBytes)
    throw new StepFailed(
      `${size} is too small for ${mebibytes(usedBytes)} of files and their backups: use --size ${inWholeGibibytes(leastBytes)} or more`,
    );

  await changeVolume(client, source.volume, (latest) => {
    const now = operationOf(latest);
    return now?.id === id && now.size === undefined ? withOperation(latest, { ...now, size }) : undefined;
  });
}

/** The claim's request stays as it is, because a manifest with a smaller request could no longer be applied. */
export async function showCapacityOnClaim({ client, volume: { spec } }: StepContext): Promise<void> {
  const { namespace = '', name = '', uid } = spec.claimRef ?? {};
  const claim = await unlessNotFound(client.get(persistentvolumeclaims, { namespace, name }));
  if (claim === undefined || claim.metadata.uid !== uid) return;

  const patch = { metadata: { uid }, status: { capacity: spec.capacity } };
  await client.patch(persistentvolumeclaims, { namespace, name }, patch, { type: 'merge', subresource: 'status' });
}

export const convertSteps: DataSteps = {
  async 'Convert/Fill'(context) {
    requireNoImageVolume(context);
    await settleSize(context);
    return copyWhilePodsRun(context);
  },
  'Convert/Sync': (context) => copyVolume(context, { isFinal: true }),
  async 'Convert/CleanUp'(context) {
    await showCapacityOnClaim(context);
    await cleanUp(context);
    return `its size of ${context.operation.size} is enforced`;
  },
};
