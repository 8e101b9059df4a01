// What `balsactl migrate` uses to read and send an old cluster's volumes.

export { mountsDirectory, runBriefly, type Wrap, wrapperFor } from '../../backups/node/reading/private-mount.ts';
export { ifInterrupted, shell } from '../../operations/node/copy/copy-program.ts';
export { sendPass } from '../../operations/node/copy/sender.ts';
export { holeBytesIn, isSparse, requireRsync } from '../../operations/node/copy/source-facts.ts';
export { timestampsAt } from '../../operations/node/copy/timestamps.ts';
