// What the kubelet, `balsad --clean` and `balsad --stop-all` use of local-path storage. Every node loads this file.
import type { JobHost } from './jobs/job.ts';
import type { JobRunner } from './jobs/job-runner.ts';

export { backingOf } from './disk/backing.ts';
export { defaultVolumesDirectory, exists, makeWritable } from './disk/directories.ts';
export { FreeSpaceReport } from './disk/free-space-report.ts';
export { LocalPathGuard } from './disk/guard.ts';
export { unmountImages } from './disk/image.ts';
export { LocalPathVolumes } from './disk/reclaim.ts';
export { describeVolumePlan, planVolumes } from './disk/uninstall.ts';
export { type LocalPathFigures, LocalPathUsage } from './disk/usage.ts';
export { podsUsingDirectory } from './disk/users.ts';
export { whyHostHoldsNoCopy } from './drbd/module.ts';
export type { JobHost, OpenApiRelay } from './jobs/job.ts';
export type { JobRunner } from './jobs/job-runner.ts';
export { interruptedBackupsOf } from './reading/interrupted-backups.ts';
export { PodFreezes } from './reading/pod-freezes.ts';
export { ReplicationOnDemand } from './replication/on-demand.ts';
export { Trash } from './trash/trash.ts';

// A node loads these at their first use.
export const loadStopCopies = (): Promise<typeof import('./replication/stop-copies.ts')> =>
  import('./replication/stop-copies.ts');

export async function loadJobRunner(host: JobHost): Promise<JobRunner> {
  const [{ JobRunner }, { jobs }] = await Promise.all([import('./jobs/job-runner.ts'), import('./jobs/job-table.ts')]);
  return new JobRunner(host, jobs);
}
