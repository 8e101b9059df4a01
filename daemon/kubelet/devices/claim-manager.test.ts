import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { createLogger } from '../../lib/logger.ts';
import { ClaimManager } from './claim-manager.ts';
import { PreparedClaims } from './prepared-claims.ts';

t.test('a claim that is made again waits until its namesake is unprepared', async (t) => {
  let uid = 'old';
  const get = async () => ({
    metadata: { uid },
    status: { allocation: {}, reservedFor: [{ resource: 'pods', name: 'p', uid }] },
  });
  const user = () => pod('p', { resourceClaims: [{ name: 'c', resourceClaimName: 'gpu' }] }, { uid });
  const prepared = new PreparedClaims(join(t.testdir(), 'claims.json'), createLogger('test', 'silent'));
  const claims = new ClaimManager({ get }, {}, prepared);
  await claims.prepare(user());
  uid = 'new';
  await t.rejects(claims.prepare(user()), /old ResourceClaim with same name gpu and different UID old still exists/);
  await claims.release('old');
  await t.resolves(claims.prepare(user()));
});

t.test('a driver is not called for an operation that all its devices skip', async (t) => {
  const result = (driver, device, skipNodeOperations?) => ({ driver, pool: 'p', device, skipNodeOperations });
  const results = [
    result('absent', 'a', ['*']),
    result('once', 'a', ['NodeUnprepareResources']),
    result('mixed', 'a', ['*']),
    result('mixed', 'b'),
  ];
  const status = { allocation: { devices: { results } }, reservedFor: [{ resource: 'pods', name: 'p', uid: 'u' }] };
  const calls = [];
  const get = async (name) => ({
    name,
    prepare: async () => calls.push(`prepare ${name}`) && [],
    unprepare: async () => calls.push(`unprepare ${name}`),
  });
  const prepared = new PreparedClaims(join(t.testdir(), 'claims.json'), createLogger('test', 'silent'));
  const claims = new ClaimManager({ get: async () => ({ metadata: { uid: 'c' }, status }) }, { get }, prepared);
  await claims.prepare(pod('p', { resourceClaims: [{ name: 'c', resourceClaimName: 'gpu' }] }, { uid: 'u' }));
  await claims.release('u');
  t.same(calls, ['prepare once', 'prepare mixed', 'unprepare mixed']);
});
