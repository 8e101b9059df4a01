import t from 'tap';
import { node, pod } from '../../daemon/apimachinery/testing/objects.ts';
import { localPathObject } from '../../daemon/volumes/directories/rules/volume.ts';
import { VolumeBackup } from '../../proto/generated/balsa/control/v1/backups.ts';
import { listingControl } from '../client/testing/listing-control.ts';
import { restoreNode } from './restore-node.ts';

const ownerReferences = [{ apiVersion: 'example.org/v1', kind: 'Database', name: 'db', uid: 'db', controller: true }];
const podWithClaim = (name: string, nodeName: string, metadata = {}) =>
  pod(name, { nodeName, volumes: [{ name: 'data', persistentVolumeClaim: { claimName: name } }] }, metadata);

t.test("before it asks, a node's restore names the claims whose other instances may have newer data", async (t) => {
  const lost = ['db-1', 'wiki'];
  const objects = {
    nodes: [node('a')],
    pods: [
      podWithClaim('wiki', 'b'),
      podWithClaim('db-1', 'b', { ownerReferences }),
      podWithClaim('db-2', 'a', { ownerReferences }),
    ],
    persistentvolumes: lost.map((name) => ({
      ...localPathObject(
        { volume: `pvc-${name}`, node: 'b', path: `/v/pvc-${name}_default_${name}` },
        { claimRef: { namespace: 'default', name } },
      ),
      status: { phase: 'Bound' },
    })),
  };
  const all = lost.map((name) => VolumeBackup.create({ volume: `pvc-${name}`, time: '2030-01-01T00:00:00Z' }));
  const backups = { list: async () => ({ backups: all, warnings: [] }) };
  const flags = { fromNode: 'b', to: 'a' };
  t.intercept(process.stdin, 'isTTY', { value: false });

  const [stdout, stderr] = [process.stdout, process.stderr].map((stream) => t.capture(stream, 'write', () => true));
  const outcome = await restoreNode(listingControl(objects) as never, { backups } as never, flags).catch(
    ({ message }) => message,
  );
  const said = stderr.args().join('');
  for (const writes of [stdout, stderr]) writes.restore();
  t.match(outcome, /nothing was changed/);
  t.match(said, /^warning: default\/db-1: if database\/db replicates its data[^\n]*\n$/);
});
