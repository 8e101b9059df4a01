import t from 'tap';
import { node, pod } from '../../apimachinery/testing/objects.ts';
import { nodes, persistentvolumeclaims, persistentvolumes, pods } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { localPathObject } from '../../volumes/directories/rules/volume.ts';
import { removeNode } from './node-removal.ts';

const ownerReferences = [{ apiVersion: 'example.org/v1', kind: 'Database', name: 'db', uid: 'db', controller: true }];

/** The nodes a and b, of which b is silent. */
function clusterWithLostNode(...conditions): FakeClient {
  const client = new FakeClient();
  const status = { conditions: [{ type: 'Ready', status: 'Unknown' }, ...conditions] };
  client.seed(nodes, node('a'), { ...node('b'), status });
  return client;
}

function removeB(client: FakeClient, request = {}) {
  const removal = { client, store: { store: { members: async () => [] } }, ownName: 'a' };
  const administrator = { name: 'admin', groups: ['system:masters'] };
  return removeNode(removal, administrator, { node: 'b', ...request }, new AbortController().signal);
}

/** Tries to remove the lost node b, which has the volume of the database's first instance. */
function removeLostNode(nodesOfInstances: string): Promise<unknown> {
  const client = clusterWithLostNode();
  for (const nodeName of nodesOfInstances) {
    const name = `db-${nodeName}`;
    const claimRef = { namespace: 'default', name, uid: name };
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: name } }];
    client.seed(pods, pod(name, { nodeName, volumes }, { ownerReferences }));
    const [claim] = client.seed(persistentvolumeclaims, { metadata: claimRef, spec: {} });
    const place = { volume: `pvc-${name}`, node: nodeName, path: `/v/pvc-${name}_default_${name}` };
    client.seed(persistentvolumes, localPathObject(place, { claimRef: { ...claimRef, uid: claim!.metadata.uid } }));
  }
  return removeB(client, { refuseWithVolumes: true }).next();
}

t.test("the refusal offers a backup only if no other instance may have the volume's data", async (t) => {
  await t.rejects(removeLostNode('b'), /Restore their backups on another node: balsactl volume restore/);
  await t.rejects(removeLostNode('ba'), /db-b\. For default\/db-b: if database\/db replicates .* does not\. Or leave/);
});

/** Returns the pods that are left after the removal of the node b, whose heartbeats have stopped for `reason`. */
async function podsAfterRemoval(reason: string): Promise<string[]> {
  const client = clusterWithLostNode({ type: 'HeartbeatLost', status: 'True', reason });
  client.seed(pods, ...['a', 'b'].map((nodeName) => pod(`on-${nodeName}`, { nodeName }, { ownerReferences })));
  for await (const { text } of removeB(client)) t.comment(text);
  return (await client.list(pods)).items.map(({ metadata }) => metadata.name);
}

t.test("a dead node's pods go with its Node, so that their replacements need not wait", async (t) => {
  t.strictSame(await podsAfterRemoval('MachineUnreachable'), ['on-a']);
});

t.test('the pods of a machine that may still run are left to the garbage collector', async (t) => {
  t.strictSame(await podsAfterRemoval('DaemonSilent'), ['on-a', 'on-b']);
  t.strictSame(await podsAfterRemoval('ManyNodesUnreachable'), ['on-a', 'on-b']);
});

t.test('a Node that outlasts its deletion is not called deleted', async (t) => {
  const client = clusterWithLostNode();
  client.delete = async () => {};
  const steps = await Array.fromAsync(removeB(client));
  t.match(steps.at(-1).text, /^its Node object is still there: see its finalizers/);
});
