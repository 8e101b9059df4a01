import { type ServiceError, status } from '@grpc/grpc-js';
import { errorMessage } from '../../daemon/lib/errors.ts';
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

interface GrpcFailure {
  readonly code: status;
  readonly details: string;
}

/** Every command prints these hints, so they name only flags that every command has. */
const rows: Partial<Record<status, { exit: number; hint?: string }>> = {
  [status.NOT_FOUND]: { exit: exitCodes.notFound, hint: 'list the objects with: balsactl get <resource> -A' },
  [status.PERMISSION_DENIED]: {
    exit: exitCodes.forbidden,
    hint: 'this user may not do that: use another --kubeconfig, or bind a role to the user',
  },
  [status.UNAUTHENTICATED]: { exit: exitCodes.forbidden },
  [status.UNAVAILABLE]: {
    exit: exitCodes.unavailable,
    hint: 'the server runs, but cannot do this now: balsactl status shows whether it lacks a quorum or a node is down',
  },
  [status.DEADLINE_EXCEEDED]: {
    exit: exitCodes.unavailable,
    hint: 'the server is busy or has lost its quorum: balsactl status',
  },
  [status.INVALID_ARGUMENT]: { exit: exitCodes.refused },
};

/** In the metadata of an error whose details have the cause and the way out already. */
export const explainedKey = 'balsactl-explained';

export const isExplained = (error: unknown): error is GrpcFailure =>
  ((error as Partial<ServiceError>).metadata?.get(explainedKey).length ?? 0) > 0;

export const exitCodeOf = (error: unknown): number => rows[(error as GrpcFailure).code]?.exit ?? exitCodes.refused;

/** A server's message that names a command has its own way out. It decides only whether a general hint is printed too. */
const commandText = / balsactl (volume|why) /;

function needsRoot(error: unknown): boolean {
  const { code, path } = error as NodeJS.ErrnoException;
  return code === 'EACCES' && path !== undefined && process.getuid?.() !== 0;
}

/** Prints why a command failed and what to do next; returns the exit code. */
export function explainFailure(error: unknown): number {
  const failure = error as Partial<GrpcFailure>;
  if (typeof failure.code !== 'number' || failure.details === undefined) {
    process.stderr.write(`balsactl: ${errorMessage(error)}\n`);
    if (needsRoot(error)) process.stderr.write('hint: this user may not use that file: run the command with sudo\n');
    return error instanceof UsageError ? exitCodes.usage : exitCodes.refused;
  }
  const row = rows[failure.code] ?? { exit: exitCodes.refused };
  process.stderr.write(`balsactl: ${failure.details}\n`);
  const hasOwnRemedy = isExplained(error) || (failure.code === status.NOT_FOUND && commandText.test(failure.details));
  if (row.hint !== undefined && !hasOwnRemedy) process.stderr.write(`hint: ${row.hint}\n`);
  if (failure.code === status.ABORTED && failure.details.includes('the object has been modified'))
    process.stderr.write(
      'hint: someone else changed it meanwhile: repeat the command to start from its present state\n',
    );
  return row.exit;
}
