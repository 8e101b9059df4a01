import { errorMessage } from '../../daemon/lib/errors.ts';
import { GrpcError, grpcErrorOf, grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { UsageError } from './usage-error.ts';

/** The exit codes of balsactl. Listed in docs/reference/balsactl.md; scripts may rely on them. */
export const exitCodes = {
  ok: 0,
  /** The server refused the request, or part of it. */
  refused: 1,
  /** The command line itself is wrong. */
  usage: 2,
  /** The named object does not exist. */
  notFound: 3,
  /** The user is not authorized, or not authenticated. */
  forbidden: 4,
  /** No server answers. */
  unavailable: 5,
} as const;

/** Every command prints these hints, so they name only flags that every command has. */
const rows: Partial<Record<number, { exit: number; hint?: string }>> = {
  [grpcStatus.notFound]: { exit: exitCodes.notFound, hint: 'list the objects with: balsactl get <resource> -A' },
  [grpcStatus.permissionDenied]: {
    exit: exitCodes.forbidden,
    hint: 'this user may not do that: use another --kubeconfig, or bind a role to the user',
  },
  [grpcStatus.unauthenticated]: { exit: exitCodes.forbidden },
  [grpcStatus.unavailable]: {
    exit: exitCodes.unavailable,
    hint: 'the server runs, but cannot do this now: balsactl status shows whether it lacks a quorum or a node is down',
  },
  [grpcStatus.deadlineExceeded]: {
    exit: exitCodes.unavailable,
    hint: 'the server is busy or has lost its quorum: balsactl status',
  },
  [grpcStatus.invalidArgument]: { exit: exitCodes.refused },
};

/** A failed call whose message has the cause and the way out already. */
export class ExplainedError extends GrpcError {}

export const isExplained = (error: unknown): boolean => grpcErrorOf(error) instanceof ExplainedError;

export const exitCodeOf = (error: unknown): number =>
  rows[grpcErrorOf(error)?.status ?? grpcStatus.unknown]?.exit ?? exitCodes.refused;

/** A server's message that names a command has its own way out. It decides only whether a general hint is printed too. */
const commandText = / balsactl (volume|why) /;

function needsRoot(error: unknown): boolean {
  const { code, path } = error as NodeJS.ErrnoException;
  return code === 'EACCES' && path !== undefined && process.getuid?.() !== 0;
}

/** Prints why a command failed and what to do next; returns the exit code. */
export function explainFailure(failure: unknown): number {
  const error = grpcErrorOf(failure);
  if (error === undefined) {
    process.stderr.write(`balsactl: ${errorMessage(failure)}\n`);
    if (needsRoot(failure)) process.stderr.write('hint: this user may not use that file: run the command with sudo\n');
    return failure instanceof UsageError ? exitCodes.usage : exitCodes.refused;
  }
  const row = rows[error.status] ?? { exit: exitCodes.refused };
  process.stderr.write(`balsactl: ${error.message}\n`);
  const hasOwnRemedy =
    error instanceof ExplainedError || (hasStatus(error, grpcStatus.notFound) && commandText.test(error.message));
  if (row.hint !== undefined && !hasOwnRemedy) process.stderr.write(`hint: ${row.hint}\n`);
  if (hasStatus(error, grpcStatus.aborted) && error.message.includes('the object has been modified'))
    process.stderr.write(
      'hint: someone else changed it meanwhile: repeat the command to start from its present state\n',
    );
  return row.exit;
}
