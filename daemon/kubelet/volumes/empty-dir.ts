import { execFile } from 'node:child_process';
import { chmod, mkdir, stat } from 'node:fs/promises';
import { promisify } from 'node:util';
import { unitsOf } from '../../apimachinery/quantity.ts';
import { podRequirements } from '../container/resources.ts';
import { removeTree } from '../files.ts';
import { isMountPoint, unmountBelow } from '../mount-table.ts';
import { applyFsGroup } from './ownership.ts';
import type { VolumePlugin } from './plugin.ts';

const run = promisify(execFile);

/** Directories made ready by this process; what containers do to them afterwards is theirs. */
const prepared = new Set<string>();

export const emptyDir: VolumePlugin = {
  name: 'kubernetes.io/empty-dir',
  handles: (volume) => volume.emptyDir !== undefined,
  async setUp({ pod, volume, directory, facts }) {
    const { medium = '', sizeLimit } = volume.emptyDir ?? {};
    if (prepared.has(directory)) return { path: directory, readOnly: false };
    await mkdir(directory, { recursive: true });
    if (medium === 'Memory' && !(await isMountPoint(directory))) {
      const limits = [sizeLimit, podRequirements(pod).limits?.['memory'], facts.nodeAllocatable['memory']];
      // More than the pod may use of memory would end it before the volume is full.
      const size = Math.min(...limits.map(unitsOf).filter((limit) => limit > 0));
      await run('mount', ['-t', 'tmpfs', '-o', `size=${size}`, 'tmpfs', directory]);
    }
    await chmod(directory, medium === 'Memory' ? 0o1777 : 0o777);
    const { gid } = await stat(directory);
    if (gid !== pod.spec?.securityContext?.fsGroup) await applyFsGroup(pod, directory, false);
    prepared.add(directory);
    return { path: directory, readOnly: false };
  },
  async tearDown(directory) {
    prepared.delete(directory);
    // Its own tmpfs, and whatever a container has mounted in it with Bidirectional propagation.
    await unmountBelow(directory);
    await removeTree(directory);
  },
};
