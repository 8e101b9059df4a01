// The jobs on the node that has a volume's old files.

import { ContainerState } from '../../../../proto/generated/cri/runtime/v1/api.ts';
import { labels } from '../../../host/container-labels.ts';
import { refuseMountsBelow } from '../../../host/mount-table.ts';
import { isRuntimeError } from '../../../host/runtime-error.ts';
import { argv } from '../../../lib/argv.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { pollUntil } from '../../../lib/retry.ts';
import { runProgram } from '../../../lib/run-program.ts';
import { removeDirectory } from '../../directories/node/backing.ts';
import { removeRecord } from '../../directories/node/directories.ts';
import { addFence, fenceOf, removeFence } from '../../directories/node/fence.ts';
import { generationOnDisk, inspectVolume, removeIdentity, whyMissing } from '../../directories/node/identity.ts';
import { podsUsingDirectory } from '../../directories/node/users.ts';
import { generationOf, localPathOf } from '../../directories/rules/volume.ts';
import type { JobContext } from './job.ts';

const pollIntervalMs = 50;
const unlinkTimeoutMs = 3_600_000;
/** Pods that the API no longer has, as after a forced deletion, end within their grace period. */
const stopTimeoutMs = 120_000;

/** The runtime is asked too: a kubelet that has just started does not know the volumes of a pod that the API has lost. */
export async function userOf({
  kubelet: { runtime },
  workers,
  operation: { source },
}: JobContext): Promise<string | undefined> {
  const [pod] = podsUsingDirectory(workers, source.path);
  if (pod !== undefined) return pod.metadata.name;
  for (const container of await runtime.listContainers({ state: { state: ContainerState.CONTAINER_RUNNING } })) {
    const status = await runtime.containerStatus(container.id).catch((error: unknown) => {
      if (!isRuntimeError(error, 'NotFound')) throw error;
    });
    if (status?.mounts.some(({ hostPath }) => hostPath.includes(source.volume)))
      return container.labels[labels.podName];
  }
  return undefined;
}

/** Makes sure that nothing on this node writes to the volume, until a server says that the operation has released it. */
export async function fenceSource(context: JobContext): Promise<void> {
  const { kubelet, dataDir, operation, signal } = context;
  const { source, id } = operation;
  await kubelet.localPaths.exclusive(source.volume, () => addFence(dataDir, source.volume, id));
  const user = await pollUntil(() => userOf(context), {
    intervalMs: pollIntervalMs,
    timeoutMs: stopTimeoutMs,
    signal,
    isDone: (pod) => pod === undefined,
  });
  if (user !== undefined) throw new Error(`the pod ${user} still uses ${source.path}`);
}

/** Rejects unless the volume is still here. */
export async function checkSource({ volume, operation: { source }, signal }: JobContext): Promise<void> {
  const problem = whyMissing(await inspectVolume(source, signal), generationOf(volume));
  if (problem !== undefined) throw new Error(`${source.path} ${problem}`);
}

/**
 * Where each unlink waits for the disk, as on a share or with `discard`, one `rm` takes longer than the copy. `rm` gets only the names
 * at the top: a deeper path could lead through a directory that has just become a link. The last `rm -r` gets what this leaves.
 */
async function unlinkInParallel(path: string, signal: AbortSignal): Promise<void> {
  await refuseMountsBelow(path, isolatedFiles(path, { signal }));
  const removeEach = (test: string, batch: number): string =>
    `find "$1" -mindepth 1 -maxdepth 1 ${test} -print0 | xargs -0r -P 16 -n ${batch} rm -rf -- 2>/dev/null`;
  const script = `${removeEach('! -type d', 256)}; ${removeEach('-type d', 2)} || true`;
  await runProgram('/bin/sh', argv`-c ${script} sh ${path}`, { signal, isTethered: true, timeoutMs: unlinkTimeoutMs });
}

/** Removes the files of a volume that has moved. Only those that this operation has fenced, and so copied, go. */
export async function removeSource(context: JobContext): Promise<void> {
  const { kubelet, dataDir, volume, operation, signal } = context;
  const { source, target, id, generation } = operation;
  if (operation.type !== 'Move' || localPathOf(volume)?.node !== target.node || source.node === target.node)
    throw new Error('the volume has not moved');
  const isThere = await isolatedFiles(source.path, { signal }).lstat(source.path).catch(ifMissing(undefined));
  if (isThere !== undefined) {
    const isCopied =
      (await fenceOf(dataDir, source.volume)) === id && (await generationOnDisk(source.path, signal)) < generation;
    if (!isCopied) throw new Error(`${source.path} is kept: it may have changed since it was copied`);
    const user = await userOf(context);
    if (user !== undefined) throw new Error(`${source.path} is kept: the pod ${user} uses it`);
    await unlinkInParallel(source.path, signal);
    await removeDirectory(source.path, signal);
    kubelet.logger.info({ ...source, to: target.node }, 'removed the directory of a volume that has moved');
  }
  await removeIdentity(source);
  await removeRecord(dataDir, source.volume);
  await removeFence(dataDir, source.volume);
}
