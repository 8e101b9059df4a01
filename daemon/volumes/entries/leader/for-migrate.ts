// What `balsactl migrate` uses of this part. It is apart from index.ts, so that balsactl loads no controller.
export { type CopyEnds, copyBulk, copyLive, copyRest } from '../../operations/leader/copy/passes.ts';
