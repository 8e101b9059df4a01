import { errorMessage } from '../../lib/errors.ts';
import { committedEntryExists } from '../../raft/invariant.ts';
import { soleVoterDecides } from '../../raft/sole-voter.ts';
import { StoreError } from '../store.ts';
import { divergedAdvice } from './diverged-member.ts';

/** The store's files fail a checksum or do not hold what they should. Other failures of the disk are plain `corrupt` errors. */
export class StoreDamagedError extends StoreError {
  /** An error that crosses threads keeps its properties, but not its class. */
  readonly isDamaged = true;

  constructor(message: string) {
    super('corrupt', message);
  }
}

export const recoveryAdvice =
  'if this is the only server, run balsactl snapshot restore --replace <file>; otherwise run balsad rejoin <server> --token <token>';

const lostWrites =
  'it lacks writes that it had confirmed, as after going back to an old disk image: run balsad rejoin <server> --token <token> here. ' +
  'If the others have no quorum without this server, start it again instead';

/** Returns why a running store has stopped: one line for damage and disk errors, the stack for a bug. */
export function describeFailure(error: unknown): string {
  if (!(error instanceof Error)) return errorMessage(error);
  if (error.message.startsWith(committedEntryExists)) return lostWrites;
  if (error.message.startsWith(soleVoterDecides)) return divergedAdvice;
  if ('isDamaged' in error) return `it is damaged (${error.message}): ${recoveryAdvice}`;
  return 'code' in error && error.code === 'corrupt' ? error.message : (error.stack ?? error.message);
}
