import t from 'tap';
import { nodes } from '../apimachinery/types/resources.ts';
import { createLogger } from '../lib/logger.ts';
import { apiMetricsText } from '../lib/metrics/metrics.ts';
import { measureNodeProblems } from './metrics.ts';

t.test('scrapes share their lists, and a later one reads only the nodes', async (t) => {
  const node = { metadata: { name: 'n' }, spec: {}, status: { allocatable: { pods: '1' } } };
  const listed = [];
  const client = {
    async list(resource) {
      listed.push(resource === nodes ? 'nodes' : 'pods');
      return { items: [resource === nodes ? node : { spec: { nodeName: 'n' } }] };
    },
  };
  t.teardown(measureNodeProblems(client, createLogger('test', 'silent')).stop);
  await Promise.all([apiMetricsText(), apiMetricsText()]);
  node.spec.unschedulable = true;
  t.match(await apiMetricsText(), /problem="Cordoned".*\n.*problem="TooManyPods"/);
  t.same(listed, ['nodes', 'pods', 'nodes']);

  node.status.conditions = [{ type: 'HeartbeatLost', status: 'True' }];
  t.notMatch(await apiMetricsText(), /HeartbeatLost/, 'NotReady is the only alert of a lost node');
});
