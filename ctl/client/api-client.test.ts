import t from 'tap';
import { isApiError } from '../../daemon/apimachinery/api-error.ts';
import { configmaps } from '../../daemon/apimachinery/types/resources.ts';
import { GrpcError, grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { ExplainedError, exitCodeOf, exitCodes, isExplained } from '../command-line/exit-codes.ts';
import { apiOf } from './api-client.ts';

const failureOf = (verb: 'create' | 'update', error: GrpcError) =>
  apiOf({ write: () => Promise.reject(error) } as never)
    [verb](configmaps, { metadata: {} })
    .catch((failure) => failure);

t.test('a failed call throws a Status error, also if the server sends no reason', async (t) => {
  for (const [verb, status, sent, code, reason] of [
    ['create', grpcStatus.aborted, 'Conflict', 409, 'Conflict'],
    ['create', grpcStatus.aborted, undefined, 409, 'AlreadyExists'],
    ['update', grpcStatus.aborted, undefined, 409, 'Conflict'],
    ['update', grpcStatus.invalidArgument, 'Invalid', 422, 'Invalid'],
    ['update', grpcStatus.notFound, undefined, 404, 'NotFound'],
    ['update', grpcStatus.permissionDenied, undefined, 403, 'Forbidden'],
  ] as const) {
    const error = await failureOf(verb, new GrpcError(status, 'no', sent));
    t.strictSame(
      [isApiError(error, reason), error.code, error.message, hasStatus(error, status)],
      [true, code, 'no', true],
    );
  }
});

t.test('a failed connection keeps its explanation and its exit code', async (t) => {
  const error = await failureOf('update', new ExplainedError(grpcStatus.unavailable, 'no route'));
  t.strictSame(
    [error.reason, isExplained(error), exitCodeOf(error)],
    ['ServiceUnavailable', true, exitCodes.unavailable],
  );
});
