import t from 'tap';
import { controlPlaneLabel } from '../../apimachinery/node-roles.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { ManualReachability } from '../../client/testing/manual-reachability.ts';
import { createLogger } from '../../lib/logger.ts';
import { Failover } from './failover.ts';

const logger = createLogger('test', 'silent');
const addresses = [
  { type: 'InternalIP', address: '192.0.2.1' },
  { type: 'InternalIP', address: '192.0.2.2' },
  { type: 'ExternalIP', address: '192.0.2.3' },
  { type: 'Hostname', address: '192.0.2.4' },
];

/** Runs the sync that follows the loss of a node without endpoints. */
async function loseNode(t, labels = {}) {
  const [client, reachability] = [new FakeClient(), new ManualReachability()];
  client.seed(nodes, { metadata: { name: 'far', labels }, status: { addresses } });
  const informers = createSharedInformers(client, logger);
  const netlink = { conntrackList: async () => [], conntrackDelete: async () => {} };
  let avoided: string[] = [];
  const table = {
    setReachability(isReachable) {
      avoided = addresses.map(({ address }) => address).filter((address) => !isReachable({ addresses: [address] }, {}));
    },
  };
  const failover = new Failover({
    reachability,
    informers,
    table,
    netlink,
    nodeName: 'here',
    requestSync() {},
    logger,
  });
  t.teardown(() => Promise.all([failover.stop(), informers.stop()]));
  await informers.start();

  reachability.set({ far: { silence: 'lost', part: 'machine' } });
  failover.beforeSync();
  await failover.afterSync({ ports: new Map() }, false);
  return { avoided, followed: reachability.followed };
}

t.test('a lost node without endpoints is followed while its connections are reset', async (t) => {
  t.same((await loseNode(t)).followed, ['far']);
});

t.test("an agent's silence does not concern the further addresses that it lists", async (t) => {
  t.same((await loseNode(t)).avoided, ['192.0.2.1']);
  t.same((await loseNode(t, { [controlPlaneLabel]: '' })).avoided, ['192.0.2.1', '192.0.2.3']);
});
