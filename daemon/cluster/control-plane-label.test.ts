import t from 'tap';
import { nodes } from '../apimachinery/types/resources.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { createLogger } from '../lib/logger.ts';
import { labelServers } from './control-plane-label.ts';

const label = 'node-role.kubernetes.io/control-plane';

t.test('servers have the label of the control plane, and who is none any more loses it', async (t) => {
  const logger = createLogger('test', 'silent');
  const client = new FakeClient();
  await client.create(nodes, { metadata: { name: 'server', labels: { zone: 'a' } }, spec: {} });
  await client.create(nodes, { metadata: { name: 'agent', labels: { [label]: '' } }, spec: {} });
  const informers = createSharedInformers(client, logger);
  t.teardown(() => informers.stop());
  const serverNames = async () => ['server', 'without-a-node', ''];
  const labelled = labelServers({ client, nodes: informers.informer(nodes), serverNames, logger });
  await informers.start();
  await labelled.stop();
  t.same((await client.get(nodes, { name: 'server' })).metadata.labels, { zone: 'a', [label]: '' });
  t.notOk((await client.get(nodes, { name: 'agent' })).metadata.labels?.[label]);
  t.notOk(label in ((await client.get(nodes, { name: 'agent' })).metadata.labels ?? {}));
});
