// What balsactl uses of this part. It is apart from index.ts, so that balsactl loads none of the handlers.
export type { ClaimName } from '../../operations/control-api/claims.ts';
export { describeVolumes } from '../../operations/control-api/stranded.ts';
