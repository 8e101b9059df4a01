import { grpcStatus } from '../../transport/grpc/status.ts';

/** A refusal that the node's user is to read. */
export class Refusal extends Error {
  readonly code: number;
  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** Refuses a name or address that `holder` has. Deleting its Node or its store member alone would not free them. */
export const takenBy = (holder: string, problem: string): Refusal =>
  new Refusal(
    grpcStatus.alreadyExists,
    `${problem}. If ${holder} is gone for good or was reinstalled, run \`balsactl node remove ${holder}\` on a server first`,
  );
