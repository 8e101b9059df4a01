import t from 'tap';
import { apiError } from '../apimachinery/api-error.ts';
import { MembershipBusyError, storeError } from '../store/store-error-table.ts';
import { GrpcError, grpcStatus } from '../transport/grpc/status.ts';
import { joinErrorOf } from './join/join-call.ts';
import { endMembership } from './members.ts';
import { retryOnSlowStore } from './store-retry.ts';

const failing =
  (...errors: Error[]) =>
  async () =>
    errors.length > 0 ? Promise.reject(errors.shift()) : 'done';

t.test('a slow store is asked again, but not for ever, and a refusal is final', async (t) => {
  const slow = [
    storeError('timeout'),
    joinErrorOf(new GrpcError(grpcStatus.unavailable, 'in any words')),
    apiError('Timeout', 'slow'),
    new MembershipBusyError('config_change_pending'),
  ];
  t.equal(await retryOnSlowStore(failing(...slow), 0), 'done');
  await t.rejects(retryOnSlowStore(failing(...slow, ...slow), 0), /in any words/, 'the sixth error is the last');
  await t.rejects(retryOnSlowStore(failing(storeError('unhealthy_cluster')), 0), /unhealthy cluster/);
});

t.test('a join is not repeated after a refusal or a deadline, or if the server was not reached', async (t) => {
  const words = 'etcdserver: request timed out';
  for (const cause of [
    new GrpcError(grpcStatus.failedPrecondition, words),
    new GrpcError(grpcStatus.deadlineExceeded, words),
    Object.assign(new Error(words), { code: 'ECONNREFUSED' }),
  ])
    await t.rejects(retryOnSlowStore(failing(joinErrorOf(cause)), 0), { message: words });
});

t.test('a removal that timed out and was done all the same is finished', async (t) => {
  const members = [{ id: 2n, name: 'n2', peerUrls: ['https://10.0.0.2:2380'] }];
  const remove = () => Promise.reject(storeError(members.pop() ? 'timeout' : 'member_not_found'));
  const store = { store: { members: async () => members }, membership: { remove } };
  const forgotten: string[] = [];
  await endMembership({ store, forgetServer: async (address) => forgotten.push(address) }, members[0]);
  t.same(forgotten, ['10.0.0.2']);
});
