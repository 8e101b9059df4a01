import t from 'tap';
import { nodeMatchesPod } from '../apimachinery/node-selector.ts';
import { nodes } from '../apimachinery/types/resources.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { createLogger } from '../lib/logger.ts';
import { labelServers } from './control-plane-label.ts';

const label = 'node-role.kubernetes.io/control-plane';

/** Labels the nodes once. */
async function labelNodes(client: FakeClient, servers: string[], k3sNames = false): Promise<void> {
  const logger = createLogger('test', 'silent');
  const informers = createSharedInformers(client, logger);
  const serverNames = async () => servers;
  const labelled = labelServers({ client, nodes: informers.informer(nodes), serverNames, k3sNames, logger });
  await informers.start();
  await labelled.stop();
  await informers.stop();
}

t.test('servers have the label of the control plane, and who is none any more loses it', async (t) => {
  const client = new FakeClient();
  await client.create(nodes, { metadata: { name: 'server', labels: { zone: 'a' } }, spec: {} });
  await client.create(nodes, { metadata: { name: 'agent', labels: { [label]: '' } }, spec: {} });
  await labelNodes(client, ['server', 'without-a-node', '']);
  t.same((await client.get(nodes, { name: 'server' })).metadata.labels, { zone: 'a', [label]: '' });
  t.notOk((await client.get(nodes, { name: 'agent' })).metadata.labels?.[label]);
  t.notOk(label in ((await client.get(nodes, { name: 'agent' })).metadata.labels ?? {}));
});

t.test("with k3s's names, pods choose and avoid servers by k3s's labels and by kubeadm's", async (t) => {
  const client = new FakeClient();
  for (const name of ['agent', 'server']) await client.create(nodes, { metadata: { name }, spec: {} });
  const choices = async (k3sNames: boolean) => {
    await labelNodes(client, ['server'], k3sNames);
    const { items } = await client.list(nodes);
    return specs.map((spec) =>
      items.flatMap((node) => (nodeMatchesPod({ spec }, node) ? node.metadata.name : [])).join(),
    );
  };
  const required = (key: string, operator: string, values?: string[]) => {
    const nodeSelectorTerms = [{ matchExpressions: [{ key: `node-role.kubernetes.io/${key}`, operator, values }] }];
    return { affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } } };
  };
  const specs = [
    { nodeSelector: { 'node-role.kubernetes.io/control-plane': '' } },
    { nodeSelector: { 'node-role.kubernetes.io/control-plane': 'true', 'node-role.kubernetes.io/etcd': 'true' } },
    required('control-plane', 'NotIn', ['true']),
    required('master', 'DoesNotExist'),
  ];
  t.strictSame(await choices(true), ['server', 'server', 'agent', 'agent']);
  t.strictSame(await choices(false), ['server', '', 'agent,server', 'agent,server']);
});
