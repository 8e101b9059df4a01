import { attachedVolumeName, volumeAttachmentName } from '../../../../../daemon/apimachinery/attached-volume.ts';
import { type PodFields, pod } from '../../../../../daemon/apimachinery/testing/objects.ts';
import {
  claim,
  delayedClass,
  driver,
  ephemeralVolume,
  volume,
} from '../../../../../daemon/apimachinery/testing/storage-objects.ts';
import {
  persistentvolumeclaims as claims,
  csidrivers,
  csinodes,
  csistoragecapacities,
  nodes,
  pods,
  priorityclasses,
  storageclasses,
  volumeattachments,
  persistentvolumes as volumes,
} from '../../../../../daemon/apimachinery/types/resources.ts';
import { noProvisioner, selectedNode } from '../../../../../daemon/apimachinery/volume-match.ts';
import type { ScenarioCluster } from '../cluster.ts';
import type { Scenarios } from '../scenario.ts';
import { attachingNode, createBoundClaim, createConsumer } from '../volumes.ts';

const zone = 'topology.kubernetes.io/zone';
const betaZone = 'failure-domain.beta.kubernetes.io/zone';
const zoned = { n1: { ...attachingNode, labels: { [zone]: 'a' } }, n2: { ...attachingNode, labels: { [zone]: 'b' } } };
const on = (node: string): PodFields => ({ nodeSelector: { 'kubernetes.io/hostname': node } });
/** Upstream reports it if its resync falls between a pod's creation and its scheduling. */
const ignore = /WaitForPodScheduled/;

async function setup(cluster: ScenarioCluster): Promise<void> {
  await cluster.create(csidrivers, { metadata: { name: driver }, spec: { attachRequired: false } });
}

async function provision(cluster: ScenarioCluster, name: string, node: string): Promise<void> {
  const { namespace, uid } = (await cluster.get(claims, name)).metadata;
  await cluster.create(volumes, volume(name, { node, claimRef: { namespace, name, uid } }));
}

export const scenarios: Scenarios = {
  'bound claims decide the node': {
    known: [
      {
        line: /is "(.*)\. no new claims.*", upstream has "\1\. not found"$/,
        why: '1.34 appends an internal error in place of the result of preemption',
      },
    ],
    nodes: zoned,
    setup,
    async run(cluster) {
      await createBoundClaim(cluster, 'near', { node: 'n2' });
      await createBoundClaim(cluster, 'far', { node: 'n3' });
      const labelled = {
        zones: { [zone]: 'b__c' },
        beta: { [betaZone]: 'a' },
        both: { [zone]: 'a', [betaZone]: 'b' },
        region: { 'topology.kubernetes.io/region': 'r' },
      };
      for (const [name, labels] of Object.entries(labelled)) await createBoundClaim(cluster, name, {}, { labels });
      await createBoundClaim(cluster, 'foreign-data');
      await cluster.create(claims, claim('unbound', { size: '9Gi' }));
      await cluster.create(claims, claim('deleted', { size: '99Gi' }, { finalizers: ['example.com/hold'] }));
      await cluster.create(
        claims,
        claim('lost', { volumeName: 'gone' }, { annotations: { 'pv.kubernetes.io/bind-completed': 'yes' } }),
      );
      await cluster.delete(claims, 'deleted');
      await cluster.quiet();
      for (const name of ['near', 'far', 'unbound', 'deleted', 'lost', ...Object.keys(labelled)])
        await createConsumer(cluster, name, [name]);
      await createConsumer(cluster, 'missing', ['unbound', 'missing']);
      await cluster.create(pods, pod('foreign', { volumes: [ephemeralVolume('data')] }));
      await cluster.settle('created');
      for (const name of ['deleted', 'lost', 'missing', 'foreign']) await cluster.delete(pods, name);
      await cluster.kubelets.add('n3', attachingNode);
      await cluster.create(volumes, volume('late', { size: '9Gi', node: 'n1' }));
      await cluster.settle('a node without a zone, and a volume', 9000);
    },
  },
  'delayed claims get existing volumes': {
    nodes: zoned,
    setup,
    ignore,
    async run(cluster) {
      const storageClassName = 'local';
      await cluster.create(storageclasses, delayedClass(storageClassName, { provisioner: noProvisioner }));
      for (const [node, size] of [
        ['n1', 2],
        ['n2', 1],
        ['n2', 5],
        ['n2', 7],
      ])
        await cluster.create(volumes, volume(`size-${size}`, { storageClassName, node, size: `${size}Gi` }));
      for (const [name, size] of Object.entries({ small: '3Gi', large: '4Gi', shared: '2Gi', huge: '9Gi' }))
        await cluster.create(claims, claim(name, { storageClassName, size }));
      await cluster.create(
        claims,
        claim('beta', {}, { annotations: { 'volume.beta.kubernetes.io/storage-class': storageClassName } }),
      );
      await cluster.quiet();
      await createConsumer(cluster, 'pair', ['large', 'small']);
      await cluster.settle('the smaller claim chooses first');
      for (const name of ['one', 'two']) await createConsumer(cluster, name, ['shared']);
      await cluster.settle('shared', 4000);
      await createConsumer(cluster, 'beta', ['beta']);
      await createConsumer(cluster, 'huge', ['huge', 'shared']);
      await cluster.settle('the last volume, and none');
      await cluster.create(volumes, volume('size-9', { storageClassName, node: 'n1', size: '9Gi' }));
      // Upstream may retry before its cache has the volume, and then needs another event.
      await cluster.quiet();
      await cluster.patch(volumes, 'size-9', { metadata: { labels: { seen: 'twice' } } });
      await cluster.settle('one more', 9000);
    },
  },
  'volumes are provisioned for the node': {
    nodes: zoned,
    setup,
    ignore,
    async run(cluster) {
      const provisioner = 'sized.example.com';
      await cluster.create(csidrivers, { metadata: { name: provisioner }, spec: { storageCapacity: true } });
      await cluster.create(storageclasses, delayedClass('sized', { provisioner }));
      await cluster.create(
        storageclasses,
        delayedClass('zonal', { allowedTopologies: [{ matchLabelExpressions: [{ key: zone, values: ['b'] }] }] }),
      );
      const room = {
        storageClassName: 'sized',
        nodeTopology: { matchLabels: { [zone]: 'a' } },
        capacity: '9Gi',
        maximumVolumeSize: '1Mi',
      };
      await cluster.create(csistoragecapacities, { metadata: { name: 'room' }, ...room });
      const classes = { sized: 'sized', shared: 'zonal', misplaced: 'zonal', refused: 'zonal', abandoned: 'zonal' };
      for (const [name, storageClassName] of Object.entries(classes))
        await cluster.create(claims, claim(name, { storageClassName }));
      await cluster.quiet();
      for (const name of Object.keys(classes)) await createConsumer(cluster, name, [name]);
      await cluster.quiet();
      await createConsumer(cluster, 'sharing', ['shared']);
      await cluster.settle('nodes are selected');
      await provision(cluster, 'shared', 'n2');
      await provision(cluster, 'misplaced', 'n1');
      await cluster.patch(claims, 'refused', { metadata: { annotations: { [selectedNode]: null } } });
      await cluster.delete(pods, 'abandoned');
      await cluster.patch(csistoragecapacities, 'room', { maximumVolumeSize: '1Gi' });
      await cluster.settle('the provisioner answers', 11_000);
    },
  },
  'ReadWriteOncePod admits one pod in the cluster': {
    nodes: zoned,
    setup,
    async run(cluster) {
      await cluster.create(priorityclasses, { metadata: { name: 'high' }, value: 10 });
      await createBoundClaim(cluster, 'data', { accessModes: ['ReadWriteOncePod'] });
      await cluster.quiet();
      await createConsumer(cluster, 'first', ['data'], on('n1'));
      await cluster.create(pods, pod('bystander', on('n2')));
      await cluster.quiet();
      await createConsumer(cluster, 'second', ['data'], on('n2'));
      await cluster.settle('in use on another node');
      await cluster.delete(pods, 'first');
      await cluster.settle('free');
      await createConsumer(cluster, 'urgent', ['data'], { priorityClassName: 'high', ...on('n2') });
      await cluster.settle('preempted', 4000);
    },
  },
  'a node takes as many volumes as its driver allows': {
    nodes: { n1: attachingNode },
    ignore: /FailedAttachVolume|SuccessfulAttachVolume/,
    async run(cluster) {
      await cluster.create(csinodes, {
        metadata: { name: 'n1' },
        spec: { drivers: [{ name: driver, nodeID: 'n1', allocatable: { count: 2 } }] },
      });
      for (const name of ['a', 'b', 'c']) await createBoundClaim(cluster, name);
      await cluster.quiet();
      await createConsumer(cluster, 'first', ['a', 'b']);
      await cluster.quiet();
      for (const name of ['a', 'b'])
        await cluster.patchStatus(volumeattachments, volumeAttachmentName(driver, name, 'n1'), { attached: true });
      await cluster.patchStatus(nodes, 'n1', { volumesInUse: [attachedVolumeName(driver, 'b')] });
      await createConsumer(cluster, 'sharing', ['a']);
      await createConsumer(cluster, 'third', ['c']);
      await cluster.settle('full');
      await cluster.delete(pods, 'first');
      await cluster.settle('a volume without a pod is still attached', 4000);
      await cluster.patchStatus(nodes, 'n1', { volumesInUse: null });
      await cluster.settle('detached', 9000);
    },
  },
};
