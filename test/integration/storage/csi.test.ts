import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { joinFlags } from '../../harness/cluster.ts';
import { createTestNodes, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';
import { consumer, driverName, driverObjects, provisioned } from './csi-objects.ts';

/**
 * A storage driver as users bring it: a DaemonSet that registers itself on two nodes. Its volume is made, attached, mounted, let go
 * and, when its node dies, brought to the other one. The parts of the driver that act on the API are played here.
 */
requireRoot();
t.setTimeout(400_000);

const [server, agent] = createTestNodes(t, 2) as [TestNode, TestNode];

const get = (what: string, path: string): Promise<string> =>
  server.kubectl(['get', ...what.split(' '), '-o', `jsonpath=${path}`]);
const driversOf = (node: TestNode): Promise<string> => get(`csinode ${node.name}`, '{.spec.drivers}');

type Call = { readonly method: string; readonly [field: string]: unknown };

/** What the driver was asked to do on a node, in order. */
async function calls(node: TestNode): Promise<Call[]> {
  const pod = await get(
    `pod -n kube-system --field-selector=spec.nodeName=${node.name} -l app=csi-node`,
    '{..metadata.name}',
  );
  const log = await server.kubectl(['-n', 'kube-system', 'logs', pod]);
  const lines = log.split('\n').filter((line) => line.startsWith('{'));
  return lines.map((line) => JSON.parse(line) as Call);
}

/** The attacher's part, for both volumes of a node's pod. */
async function attach(node: TestNode): Promise<void> {
  const path = `{.items[?(@.spec.nodeName=="${node.name}")].metadata.name}`;
  const names = await eventually('the attacher is asked', async () => {
    const all = (await get('volumeattachment', path)).split(' ');
    return all.length === 2 && all;
  });
  const status = JSON.stringify({ status: { attached: true, attachmentMetadata: { device: 'sdx' } } });
  await server.kubectl(['patch', 'volumeattachment', ...names, '--subresource=status', '--type=merge', '-p', status]);
}

t.test('a driver registers itself with each node', async (t) => {
  await server.start();
  await agent.start(90_000, await joinFlags(server));
  await server.apply(...driverObjects(join(server.directory, 'csi-data')));
  for (const node of [server, agent]) {
    await eventually('the driver is known', async () => (await driversOf(node)).includes(driverName));
    t.same(JSON.parse(await driversOf(node)), [
      {
        name: driverName,
        nodeID: `id-of-${node.name}`,
        topologyKeys: [`topology.${driverName}/rack`],
        allocatable: { count: 8 },
      },
    ]);
  }
  t.match(await get(`node ${agent.name}`, '{.metadata.labels}'), `"topology.${driverName}/rack":"r1"`);
});

t.test('a volume is made, attached, staged and published', async (t) => {
  await server.apply(...consumer('first', agent.name));
  const uid = await eventually('the provisioner is asked', async () => {
    const { metadata } = JSON.parse(await server.kubectl(['get', 'pvc', 'data', '-o', 'json']));
    const { annotations = {} } = metadata;
    return (
      annotations['volume.kubernetes.io/storage-provisioner'] === driverName &&
      annotations['volume.kubernetes.io/selected-node'] === agent.name &&
      (metadata.uid as string)
    );
  });
  await server.apply(provisioned(uid));
  await eventually('the attacher is asked', async () => (await get('volumeattachment', '{..metadata.name}')) !== '');
  t.equal(await get('pod first', '{.status.phase}'), 'Pending', 'the pod waits for its volume');
  await attach(agent);
  await server.kubectl(['wait', 'pod/first', '--for=condition=Ready', '--timeout=60s']);

  const volumes = ['raw', '1'].map((name) => `kubernetes.io/csi/${driverName}^volume-${name}`).sort();
  const status = JSON.parse(await get(`node ${agent.name}`, '{.status}'));
  t.same(status.volumesInUse, volumes);
  t.match(
    status.volumesAttached,
    volumes.map((name) => ({ name })),
  );
  t.match(
    await get('events --field-selector=reason=SuccessfulAttachVolume', '{.items[*].message}'),
    `AttachVolume.Attach succeeded for volume "pvc-${uid}"`,
  );
  await server.kubectl(['exec', 'first', '--', 'sh', '-c', 'echo kept > /data/file']);
  t.match(
    await server.kubectl(['exec', 'first', '--', 'ls', '-ldn', '/data']),
    ' 4321 ',
    'the volume is the fsGroup’s',
  );

  t.match(await server.kubectl(['exec', 'first', '--', 'ls', '-l', '/dev/raw']), /^c.* 1, +5 /, 'a device is a device');

  const all = await calls(agent);
  const staged = all.find(({ method, volumeId }) => method === 'NodeStageVolume' && volumeId === 'volume-1');
  t.match(staged, { volumeId: 'volume-1', publishContext: { device: 'sdx' }, volumeContext: { made: 'by the test' } });
  t.match(staged?.['stagingTargetPath'], /^\/var\/lib\/kubelet\/plugins\/kubernetes\.io\/csi\/.*\/globalmount$/);
  const inline = all.find(({ method, volumeId }) => method === 'NodePublishVolume' && `${volumeId}`.startsWith('csi-'));
  const context = inline?.['volumeContext'] as Record<string, string>;
  t.match(context, {
    purpose: 'scratch',
    'csi.storage.k8s.io/pod.name': 'first',
    'csi.storage.k8s.io/ephemeral': 'true',
  });
  t.match(JSON.parse(context['csi.storage.k8s.io/serviceAccount.tokens'] ?? ''), { vault: { token: /^ey/ } });
});

t.test('a volume that has grown is made use of, and metrics say how full it is', async (t) => {
  const name = await get('pvc data', '{.spec.volumeName}');
  await server.kubectl(['patch', 'pv', name, '--type=merge', '-p', '{"spec":{"capacity":{"storage":"2Gi"}}}']);
  await server.kubectl(['annotate', 'pod', 'first', 'look=again']);
  await eventually('the claim has grown', async () => (await get('pvc data', '{.status.capacity.storage}')) === '2Gi');
  const grown = (await calls(agent)).find(({ method }) => method === 'NodeExpandVolume');
  t.match(grown, { volumeId: 'volume-1', capacityRange: { requiredBytes: 2 ** 31 } });
  const metrics = await server.kubectl(['get', '--raw', `/api/v1/nodes/${agent.name}/proxy/metrics`]);
  t.match(metrics, 'kubelet_volume_stats_used_bytes{namespace="default",persistentvolumeclaim="data"} 400');
});

t.test('a volume goes to another node when its own has died', async (t) => {
  await agent.kill();
  await server.apply(...consumer('second', server.name));
  const refusals = (): Promise<string> =>
    get('events --field-selector=reason=FailedAttachVolume', '{.items[*].message}');
  await eventually('the pod is told what keeps it', async () => (await refusals()) !== '');
  t.match(await refusals(), /^Multi-Attach error for volume "pvc-.*" Volume is already used by pod\(s\) first$/);

  await server.kubectl(['delete', 'pod', 'first', '--force']);
  await server.kubectl(['taint', 'node', agent.name, 'node.kubernetes.io/out-of-service=nodeshutdown:NoExecute']);
  await attach(server);
  await server.kubectl(['wait', 'pod/second', '--for=condition=Ready', '--timeout=60s']);
  t.equal(await server.kubectl(['exec', 'second', '--', 'cat', '/data/file']), 'kept\n');
});

t.test('a daemon that starts anew lets the volume go with its pod', async (t) => {
  await server.kill();
  await server.start();
  t.equal(await server.kubectl(['exec', 'second', '--', 'cat', '/data/file']), 'kept\n');
  await server.kubectl(['delete', 'pod', 'second', '--timeout=60s']);
  await eventually('the volume is detached', async () => (await get('volumeattachment', '{..metadata.name}')) === '');
  t.equal(await get(`node ${server.name}`, '{.status.volumesInUse}{.status.volumesAttached}'), '');
  const kept = join(server.dataDir, 'kubelet/plugins/kubernetes.io/csi', driverName);
  t.same(existsSync(kept) ? readdirSync(kept) : [], [], 'nothing is left of it on the node');
  const last = (await calls(server)).filter(({ method }) => method.startsWith('NodeUn')).at(-1);
  t.match(last, { method: 'NodeUnstageVolume' });
});

t.test('--stop-all unmounts the volumes before it stops the driver, which may serve them', async (t) => {
  const volumes = /kubernetes\.io[~/]csi/;
  t.match(
    readFileSync('/proc/mounts', 'utf8'),
    new RegExp(`${agent.dataDir}\\S+${volumes.source}`),
    'its pod has outlived the agent',
  );
  await agent.balsad('--stop-all');
  t.notMatch(readFileSync(join(server.directory, `csi-data/${agent.name}.mounts`), 'utf8'), volumes);
});

t.test('a pod starts with an inline volume alone', async () => {
  const last = pod('last', {
    image: 'balsa.local/demo:v1',
    nodeName: server.name,
    container: {
      volumeMounts: [{ name: 'data', mountPath: '/data' }],
      lifecycle: { preStop: { exec: { command: ['touch', '/data/last-write'] } } },
    },
    volumes: [{ name: 'data', csi: { driver: driverName } }],
  });
  await server.apply(last);
  await server.kubectl(['wait', 'pod/last', '--for=condition=Ready', '--timeout=60s']);
});

t.test('a driver that goes away is known no more', async () => {
  await server.kubectl(['-n', 'kube-system', 'delete', 'ds', 'csi-node', '--wait=false']);
  await eventually('it is forgotten', async () => (await driversOf(server)) === '[]');
});

t.test('--clean lets a pod finish its writes to a CSI volume, which outlives the node', async (t) => {
  await server.kill();
  await server.balsad('--clean', '--yes');
  t.match(readdirSync(join(server.directory, 'csi-data'), { recursive: true }).join(), 'last-write');
});
