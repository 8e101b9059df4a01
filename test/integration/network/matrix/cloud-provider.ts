import assert from 'node:assert/strict';
import type { TestNode } from '../../../harness/test-node.ts';
import { expectText } from './checks.ts';
import type { Network } from './networks.ts';

const providedIp = 'alpha.kubernetes.io/provided-node-ip';

/** As some clouds do, this one calls the address with the default route external, and knows an internal one for some nodes only. */
const cloudAddressesOf = ({ name, namespace }: TestNode, index: number) => [
  ...(index === 0 ? [] : [{ type: 'InternalIP', address: '10.77.1.200' }]),
  { type: 'ExternalIP', address: namespace.address },
  { type: 'Hostname', address: name },
];

const read = async (server: TestNode, { name }: TestNode) =>
  JSON.parse(await server.kubectl(['get', 'node', name, '-ojson']));

/** The test makes the writes of a cloud controller manager. */
export const cloudProvider: Network = {
  name: 'external cloud provider',
  inCi: 'IPv4',
  build(topology) {
    const subnet = topology.subnet('10.77.1');
    return [0, 1].map((index) => ({
      host: topology.host(subnet),
      flags: ['--cloud-provider=external', `--provider-id=test:///${index}`],
      detectsAddress: index === 1,
    }));
  },
  async prepare({ server, nodes }) {
    for (const [index, node] of nodes.entries()) {
      const { metadata, spec } = await read(server, node);
      assert.equal(spec.providerID, `test:///${index}`);
      assert.equal(metadata.annotations[providedIp], index === 0 ? node.namespace.address : undefined);
      await server.kubectl(['taint', 'node', node.name, 'node.cloudprovider.kubernetes.io/uninitialized:NoSchedule-']);
      const patch = JSON.stringify({ status: { addresses: cloudAddressesOf(node, index) } });
      await server.kubectl(['patch', 'node', node.name, '--subresource=status', '--type=merge', '-p', patch]);
    }
  },
  async afterwards({ server, nodes }) {
    for (const [index, node] of nodes.entries())
      assert.deepEqual((await read(server, node)).status.addresses, cloudAddressesOf(node, index));
    await server.stop();
    await server.start(180_000, ['--cloud-provider=none']);
    const { metadata, status } = await read(server, server);
    assert.deepEqual([metadata.annotations[providedIp], status.addresses[0].type], [undefined, 'InternalIP']);
    // The agent's option is enough.
    await server.kubectl(['create', 'service', 'loadbalancer', 'public', '--tcp=9090']);
    const readStatus = () => server.kubectl(['get', 'service', 'public', '-ojsonpath={.status}']);
    await expectText(readStatus, /--cloud-provider external.*"loadBalancer":{}/);
  },
};
