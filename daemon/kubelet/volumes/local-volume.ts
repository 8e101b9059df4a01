import { mkdir } from 'node:fs/promises';
import { localPathOf } from '../../apimachinery/local-path.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { checkHostPath } from './host-path.ts';
import { exists, makeDirectory } from './local-path-directories.ts';
import { applyFsGroup } from './ownership.ts';
import type { VolumePlugin } from './plugin.ts';

/**
 * Once for each pod, which an empty directory of the pod's records. Later the modes are the workload's: PostgreSQL does not
 * start on a directory that its group may write.
 */
async function applyFsGroupOnce(pod: Pod, path: string, readOnly: boolean, record: string): Promise<void> {
  if (await exists(record)) return;
  await applyFsGroup(pod, path, readOnly);
  await mkdir(record, { recursive: true, mode: 0o750 });
}

/** Claims bound to volumes that are directories of this node: `hostPath` and `local`. */
export const localVolume: VolumePlugin = {
  name: 'kubernetes.io/local-volume',
  handles: (_, persistent) => persistent?.spec?.hostPath !== undefined || persistent?.spec?.local !== undefined,
  async setUp({ pod, volume, persistent, directory }) {
    const { hostPath, local } = persistent?.spec ?? {};
    const path = hostPath?.path ?? local?.path ?? '';
    const provisioned = persistent && localPathOf(persistent);
    if (provisioned !== undefined) await makeDirectory(provisioned);
    if (hostPath !== undefined) await checkHostPath(path, hostPath.type ?? '');
    else await checkHostPath(path, 'Directory');
    if (hostPath !== undefined && (hostPath.type ?? '') === '') await mkdir(path, { recursive: true });
    const readOnly = volume.persistentVolumeClaim?.readOnly ?? false;
    if (local !== undefined) await applyFsGroupOnce(pod, path, readOnly, directory);
    return { path, readOnly };
  },
  // The data outlives the pod.
  tearDown: async () => {},
};
