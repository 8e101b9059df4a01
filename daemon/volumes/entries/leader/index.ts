// What a server uses to run the operations on volumes, and the controller of replicated volumes.
export { currentBackupSteps } from '../../backups/leader/current-backup-steps.ts';
export { cloneSteps } from '../../operations/leader/copy/clone-steps.ts';
export { convertSteps } from '../../operations/leader/copy/convert-steps.ts';
export { importSteps } from '../../operations/leader/copy/import-steps.ts';
export { runCallersJob } from '../../operations/leader/copy/job-stream.ts';
export { moveSteps } from '../../operations/leader/copy/move-steps.ts';
export type { Kubelets } from '../../operations/leader/node-jobs.ts';
export { VolumeOperationController } from '../../operations/leader/operation-controller.ts';
export { secondCopySteps } from '../../operations/leader/second-copies.ts';
export { replicateOnDemand } from '../../replication/leader/on-demand.ts';
export { keepClaimRecords } from '../../trash/leader/claim-records.ts';
export { nodeTrash } from '../../trash/leader/node-trash.ts';
export { trashSteps } from '../../trash/leader/restore-steps.ts';
