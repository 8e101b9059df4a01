// What the kubelet, `balsad --clean` and `balsad --stop-all` use of local-path storage. Every node loads this file.
import type { JobHost } from '../../operations/node/job.ts';
import type { JobRunner } from '../../operations/node/job-runner.ts';

export { interruptedBackupsOf } from '../../backups/node/reading/interrupted-backups.ts';
export { PodFreezes } from '../../backups/node/reading/pod-freezes.ts';
export { backingOf } from '../../directories/node/backing.ts';
export { defaultVolumesDirectory, exists, makeWritable } from '../../directories/node/directories.ts';
export { FreeSpaceReport } from '../../directories/node/free-space-report.ts';
export { LocalPathGuard } from '../../directories/node/guard.ts';
export { unmountImages } from '../../directories/node/image.ts';
export { LocalPathVolumes } from '../../directories/node/reclaim.ts';
export { describeVolumePlan, planVolumes } from '../../directories/node/uninstall.ts';
export { type LocalPathFigures, LocalPathUsage } from '../../directories/node/usage.ts';
export { podsUsingDirectory } from '../../directories/node/users.ts';
export type { JobHost, OpenApiRelay } from '../../operations/node/job.ts';
export type { JobRunner } from '../../operations/node/job-runner.ts';
export { whyHostHoldsNoCopy } from '../../replication/node/drbd/module.ts';
export { ReplicationOnDemand } from '../../replication/node/on-demand.ts';
export { Trash } from '../../trash/node/trash.ts';

// A node loads these at their first use.
export const loadStopCopies = (): Promise<typeof import('../../replication/node/stop-copies.ts')> =>
  import('../../replication/node/stop-copies.ts');

export async function loadJobRunner(host: JobHost): Promise<JobRunner> {
  const [{ JobRunner }, { jobs }] = await Promise.all([
    import('../../operations/node/job-runner.ts'),
    import('../../operations/node/job-table.ts'),
  ]);
  return new JobRunner(host, jobs);
}
