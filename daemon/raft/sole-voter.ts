import { invariant } from './invariant.ts';
import type { Message } from './message.ts';
import type { Raft } from './raft.ts';

/** Broken when this member's disk has gone back to before the others became voters. */
export const soleVoterDecides = 'nobody leads or commits without the only voter';

/** Throws if this member has elected itself as the only voter, and the message proves that others went on without it. */
export function checkSoleVoter(raft: Raft, { type, from, term, commit }: Message): void {
  if (raft.role !== 'leader' && raft.role !== 'candidate') return;
  const isFromLeader = type === 'heartbeat' || type === 'append';
  const isAhead = (isFromLeader && term >= raft.term) || commit > raft.log.lastIndex();
  if (!isAhead) return;
  const hasOtherVoters = raft.tracker.voters().some((id) => id !== raft.id);
  invariant(hasOtherVoters, soleVoterDecides, { type, from, term, commit });
}
