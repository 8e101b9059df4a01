// A real leader checks a standby's report by its own probe. The two nodes are only objects, so no DRBD is needed.
import t from 'tap';
import { localPathObject } from '../../../daemon/volumes/directories/rules/volume.ts';
import { storageNode } from '../../../daemon/volumes/replication/leader/testing/replicating-cluster.ts';
import { type Copy, replicationOf, withReplication } from '../../../daemon/volumes/replication/rules/record.ts';
import { copyReportPrefix } from '../../../daemon/volumes/replication/rules/report.ts';
import { createTestCluster, eventually, requireRoot } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(240_000);

t.test("a failover is requested only while the primary's machine does not answer", async (t) => {
  const cluster = createTestCluster(t, 1, '--role=server', '--node-monitor-grace-period=1h');
  const [server, machine] = [cluster.nodes[0]!, cluster.outside()];
  await server.start();
  const reachedAt = {
    addresses: [{ type: 'InternalIP', address: machine.address }],
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
  };
  const [a, b] = [storageNode('a'), storageNode('b')];
  const nodes = [{ ...a, status: { ...a.status, ...reachedAt } }, b].map((node) => ({
    apiVersion: 'v1',
    kind: 'Node',
    ...node,
  }));

  const path = '/volumes/data_default_data';
  const copies = ['a', 'b'].map((node): Copy => ({ id: node.repeat(8), node, path, state: 'Current', decisions: 0 }));
  const spec = { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'] };
  const volume = withReplication(localPathObject({ volume: 'data', node: 'a', path }, spec), { copies, primary: 'a' });
  const report = { device: { role: 'Secondary', disk: 'UpToDate', connection: 'Connecting' } };
  volume.metadata.annotations![`${copyReportPrefix}bbbbbbbb`] = JSON.stringify(report);
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [...nodes, volume] });
  await server.kubectl(['create', '--as=system:balsa-volumes', '--as-group=system:masters', '-f', '-'], { input });
  const request = async () => replicationOf(JSON.parse(await server.kubectl(['get', 'pv/data', '-o=json'])))?.request;

  machine.connect(false);
  t.same(await eventually('a failover is requested', request), { type: 'Failover', to: 'b' });
  machine.connect(true);
  await t.resolves(eventually('the request is withdrawn', async () => (await request()) === undefined));
});
