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

/** Why a running store has stopped. */
export interface StoreFailure {
  /** One line for damage and disk errors, the stack for a bug. */
  readonly message: string;
  /** The other members went on without this one, which must not start again. */
  readonly isDiverged?: true;
}

export function describeFailure(error: unknown): StoreFailure {
  if (!(error instanceof Error)) return { message: errorMessage(error) };
  const brokenRule = 'rule' in error ? error.rule : undefined;
  if (brokenRule === committedEntryExists) return { message: lostWrites };
  if (brokenRule === soleVoterDecides) return { message: divergedAdvice, isDiverged: true };
  if ('isDamaged' in error) return { message: `it is damaged (${error.message}): ${recoveryAdvice}` };
  return { message: 'code' in error && error.code === 'corrupt' ? error.message : (error.stack ?? error.message) };
}
