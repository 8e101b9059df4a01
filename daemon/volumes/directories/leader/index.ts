// What the volume controllers use to provision, expand and reclaim local-path volumes.
export { tellClassPaths } from './classes.ts';
export { clonedClaimOf, firstFillOf } from './data-source.ts';
export { expandLocalPath } from './expansion.ts';
export {
  asReplicated,
  describeUnknownParameters,
  localPathVolume,
  unsupportedByLocalPath,
  volumeTypeOf,
  whySizeIsRefused,
} from './provisioner.ts';
export { chooseDirectory, isRancherProvisioner, provisionerFor, standInAdvice } from './rancher.ts';
export { LocalPathReclaimer } from './reclaimer.ts';
