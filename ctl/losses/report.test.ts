import t from 'tap';
import { GrpcError, grpcStatus } from '../../daemon/transport/grpc/status.ts';
import { checkLosses } from './report.ts';

const searchFailingWith = (code) => checkLosses(() => Promise.reject(new GrpcError(code, 'no list')));

t.test('a search that breaks down counts as a permanent loss', async (t) => {
  for (const code of [grpcStatus.internal, grpcStatus.deadlineExceeded])
    t.strictSame(await searchFailingWith(code), [{ permanent: 'could not check what is lost: no list' }]);
});

t.test('a search that the user may not make is only reported', async (t) => {
  t.strictSame(await searchFailingWith(grpcStatus.permissionDenied), ['could not check what is lost: no list']);
});

t.test('an unavailable server ends the command', async (t) => {
  await t.rejects(searchFailingWith(grpcStatus.unavailable), /no list/);
});
