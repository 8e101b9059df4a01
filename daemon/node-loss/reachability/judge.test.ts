import t from 'tap';
import { brokenPathsCondition } from '../../apimachinery/balsa/pod-network.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { createLogger } from '../../lib/logger.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { ReachabilityJudge } from './judge.ts';

t.test('a witness abstains on a newly followed node that reports broken paths and has never answered', async (t) => {
  const client = new FakeClient();
  const conditionsOf = { dead: [], 'behind-nat': [brokenPathsCondition], neighbour: [brokenPathsCondition] };
  const names = Object.keys(conditionsOf);
  for (const [index, name] of names.entries()) {
    const addresses = [{ type: 'InternalIP', address: `192.0.2.${index + 1}` }];
    client.seed(nodes, { metadata: { name }, status: { addresses, conditions: conditionsOf[name] } });
  }
  const judge = new ReachabilityJudge({
    client,
    nodeName: 'here',
    daemonPorts: [],
    clusterPodCidrs: [],
    probe: async ({ to }) => (to === '192.0.2.3' ? 'refused' : 'unanswered'),
    probeGateway: async () => true,
    logger: createLogger('test', 'silent'),
  });
  t.teardown(() => judge.stop());

  judge.watch(() => {}).follow(names);
  await eventually('the silence', () => ['dead', 'behind-nat'].every((name) => judge.machineState(name) === 'silent'));
  t.same(
    names.map((name) => judge.testimonyOn(name)),
    ['silent', 'unknown', 'answers'],
  );
});
