import t from 'tap';
import { node } from '../../apimachinery/testing/objects.ts';
import { endpointslices, leases, nodes } from '../../apimachinery/types/resources.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { ManualReachability } from '../../client/testing/manual-reachability.ts';
import { createLogger } from '../../lib/logger.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { SuspectedNodes } from '../rules/suspected-nodes.ts';
import { followLeaderSuspicions } from './leader-suspicions.ts';

const logger = createLogger('test', 'silent');
const down = { silence: 'suspected', part: 'machine' } as const;

const sliceOn = (name: string, nodeNames: string) => ({
  metadata: { namespace: 'default', name },
  addressType: 'IPv4',
  endpoints: [...nodeNames].map((nodeName) => ({ addresses: [], nodeName, targetRef: { kind: 'Pod' } })),
});

t.test('the leader passes on a silent machine, until it answers or renews its Lease', async (t) => {
  const client = new FakeClient();
  client.seed(nodes, ...[...'abcd'].map((name) => node(name)));
  client.seed(endpointslices, sliceOn('replicated', 'abc'), sliceOn('single', 'd'));
  const lease = { namespace: 'kube-node-lease', name: 'a' };
  client.seed(leases, { metadata: lease, spec: {} });
  const informers = createSharedInformers(client, logger);
  for (const resource of [nodes, endpointslices, leases]) informers.informer(resource);
  await informers.start();
  t.teardown(() => informers.stop());

  const judge = Object.assign(new ManualReachability(), { hasEverAnswered: (name: string) => name !== 'c' });
  const suspected = new SuspectedNodes();
  const suspects = () => [...'abcd'].filter((name) => suspected.has(name)).join('');
  const clock = new ManualClock();
  const following = followLeaderSuspicions({ judge, informers, suspected, clock, logger });
  await eventually('nodes are followed', () => judge.followed.length > 0);
  t.same(judge.followed, [...'abc'], 'the node of an only replica is not probed');

  judge.set({ a: down, b: { ...down, part: 'pod-network' }, c: down });
  t.equal(suspects(), 'a', 'neither a broken pod network nor a node that has never answered counts');
  await client.patch(leases, lease, { spec: { renewTime: new Date().toISOString() } }, { type: 'merge' });
  await client.settle();
  judge.set({});
  t.equal(suspects(), 'a', 'a node that is back gets a moment to report its pods');
  judge.set({ a: down });
  clock.advance(3000);
  await eventually('the Lease refutes the suspicion', () => suspects() === '');
  judge.set({ a: { ...down, silence: 'lost' } });
  t.equal(suspects(), '');

  judge.set({});
  judge.set({ a: down });
  t.equal(suspects(), 'a', 'a new silence counts again');
  await following.stop();
  t.equal(suspects(), '');
});
