// What `balsactl snapshot restore` uses to inspect the volumes on a stopped server.
export { rememberedBackups } from '../../backups/node/remembered-backups.ts';
export { defaultVolumesDirectory, exists } from '../../directories/node/directories.ts';
export { generationOnDisk, inspectVolume, whyMissing } from '../../directories/node/identity.ts';
export { imageOf } from '../../directories/node/image.ts';
