// Finds out what a backup holds, and which of the application's files are not in its volume.
import { join, relative, resolve } from 'node:path';
import type { Container } from '../../../../proto/generated/cri/runtime/v1/api.ts';
import { isBelow, type MountPoint, mountPoints, mountsBelow } from '../../../host/mount-table.ts';
import { isRuntimeError } from '../../../host/runtime-error.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import type { JobContext } from '../../operations/node/job.ts';
import type { FileCount, MissedPath } from '../restic/job-messages.ts';
import { runBriefly } from './reading/private-mount.ts';
import type { ReadOnlyMount } from './reading/read-volume.ts';
import { usersOf, type VolumeUser } from './reading/volume-users.ts';

const countTimeoutMs = 3_600_000;
const countScript = String.raw`find "$1" -type f -printf '%s\n' 2>/dev/null |
{ files=0 bytes=0; while read -r size; do files=$((files + 1)) bytes=$((bytes + size)); done; echo $files $bytes; }`;

/** Images declare these as a VOLUME for files that nobody wants back. */
const scratchDirectories = ['/tmp', '/run', '/var/tmp', '/var/run', '/var/log', '/var/cache'];

export async function countFiles({ path, wrap, signal }: ReadOnlyMount): Promise<FileCount> {
  const count = wrap('nice', ['/bin/sh', '-c', countScript, 'sh', path]);
  const [files = 0, bytes = 0] = (await runBriefly(count, { signal, timeoutMs: countTimeoutMs }))
    .split(' ')
    .map(Number);
  return { files, bytes };
}

/**
 * Whether a directory has a file that was written since then. That leaves out what the runtime has copied from the
 * image. Hidden files at the top, such as a shell's history, do not count.
 */
async function hasWrittenFile(directory: string, sinceSeconds: number, signal: AbortSignal): Promise<boolean> {
  const script = `cd "$1"; find . -xdev -ignore_readdir_race -type f -size +0 -newermt "@$2" ! -regex '[.]/[.][^/]*' -print -quit`;
  return (await runBriefly(['/bin/sh', '-ec', script, 'sh', directory, String(sinceSeconds)], { signal })) !== '';
}

/** The runtime mounts a directory of the container's own on each VOLUME of the image at which the pod mounts nothing. */
async function imageVolumesOf({ kubelet }: JobContext, { id }: Container): Promise<MountPoint[]> {
  const pid = await kubelet.runtime.containerPid(id).catch((error: unknown) => {
    if (!isRuntimeError(error, 'NotFound')) throw error;
  });
  const mounts = pid ? await mountPoints(pid).catch(ifMissing([])) : [];
  return mounts.filter(({ root }) => root.includes(`/${id}/volumes/`));
}

async function hostPathOf({ device, root }: MountPoint): Promise<string | undefined> {
  const holder = (await mountPoints()).find((mount) => mount.device === device && isBelow(root, mount.root));
  return holder && join(holder.path, relative(holder.root, root));
}

async function missedBy(context: JobContext, { uid, pod }: VolumeUser, container: Container): Promise<MissedPath[]> {
  const { workers, operation, signal } = context;
  const { containers, initContainers = [], volumes = [] } = pod.spec;
  const mounted = workers.get(uid)?.state.volumes;
  const spec = [...containers, ...initContainers].find(({ name }) => name === container.metadata?.name);
  const writable = (spec?.volumeMounts ?? [])
    .filter(({ readOnly }) => !readOnly)
    .map(({ name, mountPath }) => ({ name, path: resolve('/', mountPath), host: mounted?.get(name) }));
  const ofClaim = writable.filter(({ host }) => host && isBelow(host.source ?? host.path, operation.source.path));
  if (ofClaim.length === 0) return [];
  const isInClaim = (path: string): boolean => ofClaim.some((mount) => isBelow(path, mount.path));

  const missed: MissedPath[] = [];
  // A second earlier, for the coarse clock of file systems.
  const createdSeconds = Math.floor(Number(container.createdAt) / 1e9) - 1;
  for (const mount of await imageVolumesOf(context, container)) {
    const { path } = mount;
    if (!isInClaim(path) && scratchDirectories.some((scratch) => isBelow(path, scratch))) continue;
    const directory = await hostPathOf(mount);
    if (directory && (await hasWrittenFile(directory, createdSeconds, signal))) missed.push({ path, cause: 'image' });
  }

  // Another claim has its own backup or warning, and ConfigMaps and Secrets are in the cluster's snapshot.
  for (const { name, path, host } of writable.filter((mount) => !ofClaim.includes(mount) && isInClaim(mount.path))) {
    const { emptyDir, hostPath, nfs } = volumes.find((volume) => volume.name === name) ?? {};
    const holdsFiles = hostPath ?? nfs ?? (emptyDir && host && (await hasWrittenFile(host.path, 0, signal)));
    if (holdsFiles) missed.push({ path, cause: 'pod' });
  }
  return missed;
}

/** Returns undefined if nothing was found, but no pod runs that could be examined. */
export async function findMissedPaths(context: JobContext): Promise<MissedPath[] | undefined> {
  const { source } = context.operation;
  const files = isolatedFiles(source.path, context);
  const directory = await files.realpath(source.path);
  const mounts = (await mountsBelow(directory, files)).filter((path) => path !== directory);
  const missed = mounts.map((path): MissedPath => ({ path: relative(directory, path), cause: 'node' }));

  const users = await usersOf(context, source);
  for (const user of users)
    for (const container of user.containers) missed.push(...(await missedBy(context, user, container)));
  return users.length === 0 && missed.length === 0 ? undefined : missed;
}
