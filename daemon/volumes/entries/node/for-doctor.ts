// What `balsactl doctor` uses of this part. Every start of balsactl loads this file.
export { whyHostHoldsNoCopy } from '../../replication/node/drbd/module.ts';
export { whyWritesNeedFlushes } from '../../replication/node/drbd/write-cache.ts';
