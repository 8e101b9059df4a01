import { execFileSync, spawnSync } from 'node:child_process';

const unified = '/sys/fs/cgroup/unified';

/** crun refuses cgroups in hybrid mode. Call this in a private network, whose mount namespace then has plain v1. Returns whether it was hybrid. */
export function leaveHybridCgroups(): boolean {
  const isHybrid = spawnSync('mountpoint', ['-q', unified]).status === 0;
  if (isHybrid) execFileSync('umount', [unified]);
  return isHybrid;
}
