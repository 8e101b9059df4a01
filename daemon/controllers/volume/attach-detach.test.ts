import t from 'tap';
import { attachedVolumeName, volumeAttachmentName } from '../../apimachinery/attached-volume.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import {
  csidrivers,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  volumeattachments,
} from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';

const driver = 'disk.test';
const unique = attachedVolumeName(driver, 'disk-1');
const attachmentOn = (node: string): string => volumeAttachmentName(driver, 'disk-1', node);

const podWithVolume = (name: string, nodeName: string): Pod =>
  pod(
    name,
    { nodeName, volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] },
    {},
    { phase: 'Running', containerStatuses: [{ name: 'c', state: { running: {} } } as never] },
  );

async function started(accessMode = 'ReadWriteOnce', attachRequired = true): Promise<TestCluster> {
  const cluster = new TestCluster({ controllers: ['persistentvolume-attach-detach-controller'] });
  const { client } = cluster;
  cluster.seedNode('n1');
  cluster.seedNode('n2');
  client.seed(csidrivers, { metadata: { name: driver }, spec: { attachRequired } });
  const [claim] = client.seed(persistentvolumeclaims, {
    metadata: { name: 'data', namespace: 'default' },
    spec: { volumeName: 'pv-1' },
    status: { phase: 'Bound' },
  });
  client.seed(persistentvolumes, {
    metadata: { name: 'pv-1' },
    spec: {
      accessModes: [accessMode],
      csi: { driver, volumeHandle: 'disk-1' },
      claimRef: { namespace: 'default', name: 'data', uid: claim?.metadata.uid ?? '' },
    },
  });
  await cluster.start();
  return cluster;
}

/** The driver's own controller does as it is told. */
async function attacher(cluster: TestCluster): Promise<void> {
  for (const attachment of await cluster.all(volumeattachments)) {
    if (attachment.status?.attached !== true)
      await cluster.setStatus(volumeattachments, attachment, { attached: true });
  }
  await cluster.advance(1);
}

async function nodeStatus(cluster: TestCluster, name: string, status: object): Promise<void> {
  await cluster.patchStatus(nodes, { name }, status);
  await cluster.advance(1);
}

const attachedTo = async (cluster: TestCluster, node: string): Promise<string[]> =>
  ((await cluster.get(nodes, node)).status?.volumesAttached ?? []).map(({ name }) => name);

t.test('attaches what a pod needs, and detaches it once the node has let it go', async (t) => {
  await using cluster = await started();
  await cluster.client.create(pods, podWithVolume('a', 'n1'));
  await cluster.advance(1);
  t.match(await cluster.all(volumeattachments), [
    {
      metadata: { name: attachmentOn('n1') },
      spec: { attacher: driver, nodeName: 'n1', source: { persistentVolumeName: 'pv-1' } },
    },
  ]);
  t.same(await attachedTo(cluster, 'n1'), [], 'not before the driver says so');
  await attacher(cluster);
  t.same(await attachedTo(cluster, 'n1'), [unique]);
  t.same(await cluster.eventTexts(), ['SuccessfulAttachVolume AttachVolume.Attach succeeded for volume "pv-1" ']);

  await nodeStatus(cluster, 'n1', { volumesInUse: [unique] });
  await cluster.client.delete(pods, { namespace: 'default', name: 'a' }, { gracePeriodSeconds: 0 });
  await cluster.advance(400);
  t.same(await cluster.names(volumeattachments), [attachmentOn('n1')], 'a healthy node may take its time');
  await nodeStatus(cluster, 'n1', { volumesInUse: null });
  t.same(await cluster.names(volumeattachments), []);
  t.same(await attachedTo(cluster, 'n1'), []);
});

t.test('a driver without attachment is left alone', async (t) => {
  await using cluster = await started('ReadWriteOnce', false);
  await cluster.client.create(pods, podWithVolume('a', 'n1'));
  await cluster.advance(5);
  t.same(await cluster.names(volumeattachments), []);
});

t.test('a volume for one node goes to the next when the first has died', async (t) => {
  for (const how of ['time', 'taint'] as const) {
    await using cluster = await started();
    await cluster.client.create(pods, podWithVolume('a', 'n1'));
    await cluster.advance(1);
    await attacher(cluster);
    await nodeStatus(cluster, 'n1', { volumesInUse: [unique], conditions: [{ type: 'Ready', status: 'Unknown' }] });
    await cluster.client.create(pods, podWithVolume('b', 'n2'));
    await cluster.advance(30);
    const error = 'FailedAttachVolume Multi-Attach error for volume "pv-1" Volume is already used by pod(s) a';
    t.same(
      (await cluster.eventTexts()).filter((text) => text.startsWith('Failed')),
      [error],
      'said once',
    );

    await cluster.client.delete(pods, { namespace: 'default', name: 'a' }, { gracePeriodSeconds: 0 });
    await cluster.advance(300);
    t.same(await cluster.names(volumeattachments), [attachmentOn('n1')], 'the node may yet come back');
    if (how === 'time') await cluster.advance(60);
    else {
      const taints = [{ key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' }];
      await cluster.patch(nodes, { name: 'n1' }, { spec: { taints } });
      await cluster.advance(1);
    }
    t.same(await cluster.names(volumeattachments), [attachmentOn('n2')], `given up by ${how}`);
    await attacher(cluster);
    t.same(await attachedTo(cluster, 'n2'), [unique]);
  }
});

t.test('a volume for many nodes is on all of them at once', async (t) => {
  await using cluster = await started('ReadWriteMany');
  await cluster.client.create(pods, podWithVolume('a', 'n1'));
  await cluster.client.create(pods, podWithVolume('b', 'n2'));
  await cluster.advance(1);
  t.same(await cluster.names(volumeattachments), [attachmentOn('n1'), attachmentOn('n2')].sort());
});

t.test('says why a driver could not attach, and does not repeat it', async (t) => {
  await using cluster = await started();
  await cluster.client.create(pods, podWithVolume('a', 'n1'));
  await cluster.advance(1);
  const [attachment] = await cluster.all(volumeattachments);
  const attachError = { message: 'rpc error: code = Internal desc = no such disk', time: '2026-01-01T00:00:00Z' };
  await cluster.setStatus(volumeattachments, attachment, { attached: false, attachError });
  await cluster.advance(60);
  t.same(await cluster.eventTexts(), [
    'FailedAttachVolume AttachVolume.Attach failed for volume "pv-1" : rpc error: code = Internal desc = no such disk',
  ]);
});

t.test('of nodes that want a volume in the same moment, one gets it', async (t) => {
  await using cluster = await started();
  await cluster.stop();
  cluster.client.seed(pods, podWithVolume('a', 'n1'), podWithVolume('b', 'n2'));
  await cluster.start();
  await cluster.advance(1);
  t.equal((await cluster.names(volumeattachments)).length, 1);
});

t.test('an attachment goes after its driver has ceased to need it', async (t) => {
  await using cluster = await started();
  await cluster.client.create(pods, podWithVolume('a', 'n1'));
  await cluster.advance(1);
  await attacher(cluster);
  await cluster.edit(csidrivers, driver, { attachRequired: false });
  await cluster.client.delete(pods, { namespace: 'default', name: 'a' }, { gracePeriodSeconds: 0 });
  await cluster.advance(1);
  t.same(await cluster.names(volumeattachments), []);
});
