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
