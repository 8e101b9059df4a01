import { attachedVolumeName, volumeAttachmentName } from '../../../../../daemon/apimachinery/attached-volume.ts';
import { driver } from '../../../../../daemon/apimachinery/testing/storage-objects.ts';
import {
  persistentvolumeclaims as claims,
  nodes,
  pods,
  volumeattachments,
  persistentvolumes as volumes,
} from '../../../../../daemon/apimachinery/types/resources.ts';
import type { ScenarioCluster } from '../cluster.ts';
import type { Scenarios } from '../scenario.ts';
import { attachingNode, createBoundClaim, createConsumer } from '../volumes.ts';

/** The driver attaches all that it has been asked to. */
async function attachAll(cluster: ScenarioCluster, label: string): Promise<void> {
  await cluster.quiet();
  for (const { metadata } of (await cluster.client.list(volumeattachments)).items)
    await cluster.patchStatus(volumeattachments, metadata.name, { attached: true, attachError: null });
  await cluster.settle(label, 4000);
}

const mount = (cluster: ScenarioCluster, node: string, ...handles: string[]): Promise<unknown> =>
  cluster.patchStatus(nodes, node, { volumesInUse: handles.map((handle) => attachedVolumeName(driver, handle)) });

const threeNodes = { nodes: { n1: attachingNode, n2: attachingNode, n3: attachingNode }, compare: [nodes] };

export const scenarios: Scenarios = {
  'volumes follow their pods': {
    ...threeNodes,
    async run(cluster) {
      for (const name of ['once', 'disk', 'unused']) await createBoundClaim(cluster, name);
      await createBoundClaim(cluster, 'same-disk', { csi: { driver, volumeHandle: 'disk' } });
      await createBoundClaim(cluster, 'many', { accessModes: ['ReadWriteMany'] });
      await cluster.quiet();
      const first = await createConsumer(cluster, 'first', ['once', 'many', 'disk'], { nodeName: 'n1' });
      await cluster.quiet();
      await cluster.patchStatus(volumeattachments, volumeAttachmentName(driver, 'many', 'n1'), {
        attached: false,
        attachError: { message: 'busy' },
      });
      await cluster.settle('the driver fails');
      await attachAll(cluster, 'attached');
      await mount(cluster, 'n1', 'once', 'disk');
      await createConsumer(cluster, 'second', ['once', 'many'], { nodeName: 'n2' });
      await createConsumer(cluster, 'third', ['same-disk'], { nodeName: 'n3' });
      await createConsumer(cluster, 'nowhere', ['unused'], { nodeName: 'unknown' });
      await attachAll(cluster, 'other nodes want them');
      await cluster.delete(pods, 'nowhere', { gracePeriodSeconds: 0 });
      await cluster.kubelets.report(first, 0);
      await cluster.settle('completed, and still mounted');
      const leaving = volumeAttachmentName(driver, 'once', 'n1');
      await cluster.patch(volumeattachments, leaving, { metadata: { finalizers: ['example.com/attacher'] } });
      await mount(cluster, 'n1');
      await attachAll(cluster, 'unmounted, and one is still detaching');
      await cluster.patch(volumeattachments, leaving, { metadata: { finalizers: null } });
      await attachAll(cluster, 'detached');
    },
  },
  'nodes and objects go before their volumes are detached': {
    ...threeNodes,
    async run(cluster) {
      const names = ['n1', 'n2', 'n3'];
      for (const name of names) await createBoundClaim(cluster, name);
      await cluster.quiet();
      for (const name of names) await createConsumer(cluster, name, [name], { nodeName: name });
      await attachAll(cluster, 'attached');
      for (const name of ['n1', 'n2']) await mount(cluster, name, name);
      await cluster.delete(nodes, 'n3');
      await cluster.quiet();
      for (const name of names) await cluster.delete(pods, name, { gracePeriodSeconds: 0 });
      await cluster.delete(claims, 'n1');
      await cluster.delete(volumes, 'n1');
      await cluster.settle('what is mounted stays');
      await mount(cluster, 'n1');
      await cluster.patch(nodes, 'n2', {
        spec: { taints: [{ key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' }] },
      });
      await cluster.settle('unmounted, or out of service');
    },
  },
};
