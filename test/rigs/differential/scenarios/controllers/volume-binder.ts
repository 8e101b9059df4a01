import {
  claim,
  delayedClass,
  driver,
  type VolumeFields,
  volume,
} from '../../../../../daemon/apimachinery/testing/storage-objects.ts';
import {
  persistentvolumeclaims as claims,
  storageclasses,
  persistentvolumes as volumes,
} from '../../../../../daemon/apimachinery/types/resources.ts';
import { noProvisioner, provisionedBy, selectedNode } from '../../../../../daemon/apimachinery/volume-match.ts';
import type { Scenarios } from '../scenario.ts';
import { createBoundClaim, createConsumer } from '../volumes.ts';

const reservedFor = (name: string, uid?: string): VolumeFields => ({ claimRef: { namespace: 'default', name, uid } });
const inTree: VolumeFields = { csi: undefined, local: { path: '/data' }, node: 'n1' };

export const scenarios: Scenarios = {
  'claims get the volumes that suit them': {
    async run(cluster) {
      const beta = { annotations: { 'volume.beta.kubernetes.io/storage-class': 'beta' } };
      for (const one of [
        volume('tiny', { storageClassName: 'size' }),
        volume('medium', { storageClassName: 'size', size: '3Gi' }),
        volume('large', { storageClassName: 'size', size: '9Gi' }),
        volume('shareable', { storageClassName: 'size', size: '2Gi', accessModes: ['ReadWriteOnce', 'ReadWriteMany'] }),
        volume('labelled', { storageClassName: 'size', size: '20Gi' }, { labels: { tier: 'fast' } }),
        volume('block', { volumeMode: 'Block' }),
        volume('gold', { volumeAttributesClassName: 'gold' }),
        volume('beta', {}, beta),
        volume('other-class', { ...reservedFor('other-class'), storageClassName: 'other' }),
        volume('other-modes', { ...reservedFor('other-modes'), accessModes: ['ReadOnlyMany'] }),
        volume('too-small', { ...reservedFor('too-small'), size: '1Mi' }),
        volume(
          'grown',
          { ...reservedFor('grown'), size: '5Gi' },
          { annotations: { 'volume.alpha.kubernetes.io/pre-resize-capacity': '2Gi' } },
        ),
      ])
        await cluster.create(volumes, one);
      await cluster.quiet();
      for (const one of [
        claim('size', { storageClassName: 'size', size: '2Gi' }),
        claim('selector', { storageClassName: 'size', selector: { matchLabels: { tier: 'fast' } } }),
        claim('block', { volumeMode: 'Block' }),
        claim('gold', { volumeAttributesClassName: 'gold' }),
        claim('beta', {}, beta),
        claim('mismatch', { volumeName: 'tiny' }),
        claim('taken', { volumeName: 'too-small' }),
        claim('early', { volumeName: 'late' }),
        claim('grown', { size: '5Gi' }),
        ...['other-class', 'other-modes', 'too-small'].map((name) => claim(name)),
      ])
        await cluster.create(claims, one);
      await cluster.settle('claims');
      await cluster.delete(claims, 'other-modes');
      await cluster.delete(claims, 'too-small');
      await cluster.quiet();
      await cluster.create(volumes, volume('late'));
      await cluster.patch(volumes, 'tiny', { spec: { storageClassName: null } });
      await cluster.settle('named volumes appear, or come to fit', 3000);
    },
  },
  'classes and provisioners': {
    async run(cluster) {
      await cluster.create(storageclasses, delayedClass('delayed'));
      await cluster.create(storageclasses, { metadata: { name: 'static' }, provisioner: noProvisioner });
      await cluster.create(volumes, volume('far', { storageClassName: 'delayed', node: 'n2' }));
      await cluster.quiet();
      await cluster.create(claims, claim('unset'));
      for (const name of ['', 'static', 'delayed', 'later'])
        await cluster.create(claims, claim(name || 'none', { storageClassName: name }));
      const { metadata } = await cluster.create(
        claims,
        claim('selected', { storageClassName: 'delayed' }, { annotations: { [selectedNode]: 'n1' } }),
      );
      await cluster.settle('claims wait');
      await createConsumer(cluster, 'huge', ['delayed'], { requests: { cpu: '99' } });
      const annotations = { 'storageclass.kubernetes.io/is-default-class': 'true' };
      await cluster.create(storageclasses, { metadata: { name: 'later', annotations }, provisioner: driver });
      const made = { ...reservedFor('selected', metadata.uid), persistentVolumeReclaimPolicy: 'Delete' };
      await cluster.create(volumes, volume('made', made, { annotations: { [provisionedBy]: driver } }));
      await cluster.settle('a default class, a consumer and a volume', 3000);
      await cluster.create(volumes, volume('made-twice', made, { annotations: { [provisionedBy]: driver } }));
      await cluster.create(volumes, volume('reserved', made));
      await cluster.create(
        volumes,
        volume('chosen', made, { annotations: { 'pv.kubernetes.io/bound-by-controller': 'yes' } }),
      );
      await cluster.settle('more volumes for a bound claim', 3000);
    },
  },
  'volumes are released, lost and recovered': {
    known: [
      { line: /PersistentVolume (undeletable|recycled) \.status\.message/, why: 'ours says what becomes of the data' },
    ],
    async run(cluster) {
      for (const name of ['retained', 'lost', 'misbound', 'unreferenced']) await createBoundClaim(cluster, name);
      await createBoundClaim(cluster, 'external', { persistentVolumeReclaimPolicy: 'Delete' });
      await createBoundClaim(cluster, 'undeletable', { ...inTree, persistentVolumeReclaimPolicy: 'Delete' });
      await createBoundClaim(cluster, 'recycled', { ...inTree, persistentVolumeReclaimPolicy: 'Recycle' });
      const { metadata } = await cluster.create(claims, claim('half', { size: '5Gi' }));
      await cluster.create(volumes, volume('half', { ...reservedFor('half', metadata.uid), volumeMode: 'Block' }));
      await cluster.settle('bound', 3000);
      for (const name of ['retained', 'external', 'undeletable', 'recycled', 'half'])
        await cluster.delete(claims, name);
      await cluster.delete(volumes, 'lost');
      await cluster.patch(volumes, 'lost', { metadata: { finalizers: null } });
      await cluster.patch(volumes, 'misbound', { spec: reservedFor('another', 'another') });
      await cluster.patch(volumes, 'unreferenced', { spec: { claimRef: null } });
      await cluster.settle('one side goes', 3000);
      await cluster.create(claims, claim('retained', { volumeName: 'retained' }));
      await cluster.create(volumes, volume('lost', { size: '2Gi' }));
      await cluster.settle('it comes again', 3000);
      await cluster.patch(volumes, 'retained', { spec: { claimRef: { uid: null } } });
      await cluster.patch(volumes, 'undeletable', { spec: { claimRef: null } });
      await cluster.settle('volumes are freed', 3000);
    },
  },
  'a claim grows': {
    async run(cluster) {
      await cluster.create(storageclasses, delayedClass('growing', { allowVolumeExpansion: true }));
      for (const name of ['seen', 'unseen', 'roomy'])
        await createBoundClaim(cluster, name, { storageClassName: 'growing', size: name === 'roomy' ? '5Gi' : '1Gi' });
      await cluster.quiet();
      const grown = { spec: { resources: { requests: { storage: '2Gi' } } } };
      for (const name of ['seen', 'roomy']) await cluster.patch(claims, name, grown);
      await cluster.settle('requested');
      await cluster.stopControlPlane();
      await cluster.patch(claims, 'unseen', grown);
      const annotations = { 'volume.alpha.kubernetes.io/pre-resize-capacity': '2Gi' };
      await cluster.patch(volumes, 'roomy', { metadata: { annotations } });
      await cluster.patch(volumes, 'seen', { spec: { capacity: { storage: '2Gi' } } });
      await cluster.startControlPlane();
      await cluster.settle('requested between two leaders');
    },
  },
};
