import type { ProposalRefusal } from './leader.ts';

/** After these, the same proposal may be taken in a moment. */
const transientRefusals: readonly ProposalRefusal[] = ['no_leader', 'transferring', 'config_change_pending'];

/** A change of members was not appended to the log. */
export class ProposalRefusedError extends Error {
  override readonly name = 'ProposalRefusedError';
  readonly isTransient: boolean;

  constructor(refusal: ProposalRefusal) {
    super(refusal);
    this.isTransient = transientRefusals.includes(refusal);
  }
}
