// Arbiters with one rule taken out. The check must fail on each.
import { nextStep } from '../../../daemon/volumes/replication/rules/arbiter.ts';
import type { Arbiter } from './world.ts';

export const variants = {
  'resumes-unasked': (record, node, seen) =>
    seen.device?.isSuspended ? { action: 'resumeWrites' } : nextStep(record, node, seen),

  'trusts-restarted-copy': (record, node, seen) => nextStep(record, node, { ...seen, hasStoppedCleanly: true }),

  'trusts-unfinished-resync'(record, node, seen) {
    if (seen.device?.connection !== 'Syncing') return nextStep(record, node, seen);
    const device = { ...seen.device, connection: 'Connected', disk: 'UpToDate', peerDisk: 'UpToDate' } as const;
    return nextStep(record, node, { ...seen, device });
  },

  'invites-deposed-primary': (record, node, seen) =>
    nextStep({ ...record, copies: record.copies.map(({ mustCheckIn: _, ...copy }) => copy) }, node, seen),

  'never-invites': (record, node, seen) => nextStep(record, node, { ...seen, isPeerExpected: false }),
} satisfies Record<string, Arbiter>;
