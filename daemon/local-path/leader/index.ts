// What a server uses to run the operations on volumes, and the controller of replicated volumes.
export { currentBackupSteps } from './backups/current-backup-steps.ts';
export { cloneSteps } from './copy/clone-steps.ts';
export { convertSteps } from './copy/convert-steps.ts';
export { importSteps } from './copy/import-steps.ts';
export { runCallersJob } from './copy/job-stream.ts';
export { moveSteps } from './copy/move-steps.ts';
export type { Kubelets } from './operations/node-jobs.ts';
export { VolumeOperationController } from './operations/operation-controller.ts';
export { secondCopySteps } from './operations/second-copies.ts';
export { replicateOnDemand } from './replication/on-demand.ts';
export { keepClaimRecords } from './trash/claim-records.ts';
export { nodeTrash } from './trash/node-trash.ts';
export { trashSteps } from './trash/restore-steps.ts';
