// balsactl's commands for replicated volumes, against a real server. The test plays the two nodes, so it needs no DRBD.
import t from 'tap';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { localPathObject, localPathOf } from '../../../daemon/volumes/directories/rules/volume.ts';
import {
  type Replication,
  replicationAnnotation,
  replicationOf,
  withReplication,
} from '../../../daemon/volumes/replication/rules/record.ts';
import { copyReportPrefix, drbdAnnotation } from '../../../daemon/volumes/replication/rules/report.ts';
import { afterTransition, type NodeTransitionName } from '../../../daemon/volumes/replication/rules/transitions.ts';
import { claim } from '../../harness/manifests.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(300_000);

const server = createTestNode(t);
await server.start(undefined, ['--role=server', '--disable=ingress']);

const copyOn = (node: string) => ({ id: node.repeat(8), node, path: `/${node}/pvc-1_default_db` });
const record: Replication = {
  copies: ['a', 'b'].map((node) => ({ ...copyOn(node), state: 'Current', decisions: 0 })),
  primary: 'a',
};
const size = { storage: '1Gi' };
const common = { accessModes: ['ReadWriteOnce'], storageClassName: '' };
await server.apply(
  withReplication(localPathObject({ ...copyOn('a'), volume: 'pvc-1' }, { ...common, capacity: size }), record),
  claim('db', { ...common, volumeName: 'pvc-1' }),
);

// Unlike a kubelet, kubectl reads a status before it patches it.
const statuses = 'nodes/status,pv/status,pods/status';
await server.kubectl(['create', 'clusterrole', 'status', '--verb=get', `--resource=${statuses}`]);
await server.kubectl(['create', 'clusterrolebinding', 'status', '--clusterrole=status', '--group=system:nodes']);

const read = async () => JSON.parse(await server.kubectl(['get', 'pv', 'pvc-1', '-o', 'json']));
const patchAs = (node: string, object: string, patch: object) =>
  server.kubectl([
    `--as=system:node:${node}`,
    '--as-group=system:nodes',
    'patch',
    object,
    '--subresource=status',
    '--type=merge',
    `--patch=${JSON.stringify(patch)}`,
  ]);
const annotate = (node: string, key: string, value: object) =>
  patchAs(node, 'pv/pvc-1', { metadata: { annotations: { [key]: JSON.stringify(value) } } });

const makeTransition = (node: string, name: NodeTransitionName) =>
  eventually(name, async () => {
    const next = afterTransition(replicationOf(await read())!, node, name);
    return next && annotate(node, replicationAnnotation, next);
  });

async function reportReady(): Promise<void> {
  const conditions = [{ type: 'Ready', status: 'True', lastHeartbeatTime: new Date().toISOString() }];
  for (const node of ['a', 'b']) await patchAs(node, `node/${node}`, { status: { conditions } });
}

const device = {
  role: 'Secondary',
  disk: 'UpToDate',
  connection: 'StandAlone',
  peerRole: 'Unknown',
  peerDisk: 'Unknown',
  isSuspended: false,
};
for (const name of ['a', 'b']) {
  const annotations = { [drbdAnnotation]: 'true' };
  await server.apply({ apiVersion: 'v1', kind: 'Node', metadata: { name, annotations } });
}
await eventually('the claim is bound', async () => (await read()).status.phase === 'Bound');
t.beforeEach(reportReady);

await t.test('a volume from a manifest is not copied or given up before its copies have met', async (t) => {
  t.match(await server.balsactl('volume', 'convert', 'db', '--replicas=1'), { code: 1, stderr: /is Unconfirmed/ });
  t.match(await server.balsactlOutput('volume', 'convert', 'db', '--replicas=2'), /is replicated already/);
  t.match(await server.balsactl('volume', 'accept', 'pvc-1'), { code: 1, stderr: /volume use-copy db -n default/ });
  t.match(await server.balsactl('volume', 'remove', 'pvc-1', '--node=b'), {
    code: 1,
    stderr: /volume discard-copy db/,
  });
});

await t.test('a move to the standby ends when the primary has handed over', async (t) => {
  for (const node of ['a', 'b']) await makeTransition(node, 'checkIn');
  await makeTransition('a', 'confirmOwnCopy');
  await makeTransition('a', 'confirmPeer');
  const [output] = await Promise.all([
    server.balsactlOutput('volume', 'move', 'db', '--to=b'),
    makeTransition('a', 'handOver'),
  ]);
  t.match(output, /default\/db moved to b/);
  t.equal(localPathOf(await read())?.node, 'b');
});

await t.test('a drain and an eviction wait while the other copy is behind', async (t) => {
  await makeTransition('b', 'outdatePeer');
  const volumes = [{ name: 'db', persistentVolumeClaim: { claimName: 'db' } }];
  await server.apply(pod('db', { nodeName: 'b', volumes }));
  await patchAs('b', 'pod/db', { status: { phase: 'Running' } });
  const field = (object: string, path: string) => server.kubectl(['get', object, '-o', `jsonpath={${path}}`]);

  const obstacle = 'claim default/db cannot leave b, because its copy on a is outdated';
  const refused = await server.balsactl('node', 'drain', 'b', '--yes', '--timeout=1s');
  t.match(refused, { code: 1, stderr: new RegExp(`${obstacle}; the drain waits.*b was not drained.*--force`, 's') });
  t.equal(await field('node/b', '.spec.unschedulable'), '', 'the node is still in service');

  const removal = await server.balsactl('node', 'remove', 'b', '--leave-volumes', '--timeout=0');
  t.match(removal, { code: 1, stdout: `${obstacle}; the removal waits`, stderr: /b was not removed.*--force/ });
  t.equal(await field('node/b', '.spec.unschedulable'), '', 'a removal changes nothing either');

  const { stderr } = await server.tryKubectl(['drain', 'b', '--force', '--timeout=1s']);
  t.match(stderr, new RegExp(`will retry after 5s.*${obstacle}`));
  t.equal(await field('pod/db', '.metadata.deletionTimestamp'), '');

  // No kubelet ends the pod.
  await reportReady();
  t.match(await server.balsactl('node', 'drain', 'b', '--force', '--timeout=1s'), { stderr: /is still terminating/ });
  await server.kubectl(['delete', 'pod', 'db', '--force', '--grace-period=0']);
  await server.kubectl(['uncordon', 'b']);
});

await t.test('a user settles a dispute, and discards the other copy', async (t) => {
  await makeTransition('b', 'dispute');
  await annotate('a', copyReportPrefix + copyOn('a').id, { device, decisionsOnDisk: 3 });
  const used = await server.balsactl('volume', 'use-copy', 'db', '--node=a', '--yes');
  t.match(used, { code: 0, stderr: /Warning: the volume loses every write/, stdout: /goes on with its copy on a/ });
  await eventually('the volume follows', async () => localPathOf(await read())?.node === 'a');

  await server.balsactlOutput('volume', 'discard-copy', 'db', '--node=b', '--yes');
  t.match(replicationOf(await read())?.formerCopies, [{ node: 'b', fate: 'Delete' }]);
});
