import { pod, workload } from '../../../../../daemon/apimachinery/testing/objects.ts';
import {
  configmaps,
  persistentvolumeclaims,
  pods,
  statefulsets,
} from '../../../../../daemon/apimachinery/types/resources.ts';
import type { Scenarios } from '../scenario.ts';
import { recreationEvents, rollingUpdate, volumeClaimTemplates, workloadSteps } from '../workload-steps.ts';

const parallel = { podManagementPolicy: 'Parallel' };
const retention = (whenDeleted: string, whenScaled: string) => ({
  persistentVolumeClaimRetentionPolicy: { whenDeleted, whenScaled },
});

export const scenarios: Scenarios = {
  'partitions and update strategies': {
    async run(cluster) {
      const { edit, scale, setImage } = workloadSteps(cluster, statefulsets);
      const specs = {
        canary: { updateStrategy: rollingUpdate({ partition: 1 }) },
        burst: { ...parallel, updateStrategy: rollingUpdate({ partition: 1 }) },
        offset: { ordinals: { start: 3 }, updateStrategy: rollingUpdate({ partition: 1 }) },
        manual: { updateStrategy: { type: 'OnDelete' } },
        forgetful: { revisionHistoryLimit: 0 },
        staged: { replicas: 0, updateStrategy: rollingUpdate({ partition: 5 }) },
      };
      const all = Object.keys(specs);
      for (const [name, spec] of Object.entries(specs))
        await cluster.create(statefulsets, workload(name, { replicas: 2, ...spec }));
      await cluster.settle('created', 5000);
      await setImage('app:2', ...all);
      await cluster.settle('edited');
      for (const round of [1, 2]) {
        for (const name of ['canary-0', 'burst-0', 'offset-3', `manual-${round - 1}`]) await cluster.delete(pods, name);
        await cluster.settle(`deletion ${round}`);
      }
      await scale(1, 'canary', 'burst', 'staged');
      await edit('offset', { ordinals: { start: 4 } });
      await setImage('unready', 'forgetful');
      await cluster.settle('scaled');
      await setImage('app:1', ...all);
      await cluster.settle('rolled back');
      await cluster.delete(pods, 'forgetful-1');
      await edit('manual', { updateStrategy: rollingUpdate({}) });
      await cluster.settle('unblocked');
    },
  },
  'order, failures and identity': {
    known: [recreationEvents],
    async run(cluster) {
      const { scale } = workloadSteps(cluster, statefulsets);
      const report = async (name: string, state: 'ready' | 'unready' | number) =>
        cluster.kubelets.report(await cluster.get(pods, name), state);
      await cluster.create(pods, pod('taken-0'));
      await cluster.create(pods, pod('db-stranger', {}, { labels: { app: 'db' } }));
      await cluster.create(statefulsets, workload('taken', {}));
      await cluster.create(statefulsets, workload('db', { replicas: 3 }));
      await cluster.create(statefulsets, workload('burst', { replicas: 3, ...parallel }));
      await cluster.create(statefulsets, workload('slow', { replicas: 2, minReadySeconds: 3600 }));
      await cluster.create(
        statefulsets,
        workload('refused', { replicas: 2, ...parallel }, { serviceAccountName: 'absent' }),
      );
      await cluster.settle('created', 5000);
      await cluster.delete(pods, 'taken-0');
      await cluster.until('the name to be used', async () => (await cluster.pods('app=taken')).length > 0);
      await report('db-1', 1);
      await report('burst-1', 0);
      await cluster.patch(pods, 'db-0', { metadata: { labels: { 'statefulset.kubernetes.io/pod-name': null } } });
      await cluster.settle('replaced');
      cluster.note('generateName', (await cluster.get(pods, 'db-0')).metadata.generateName);
      for (const name of ['db-1', 'db-2', 'burst-0']) await report(name, 'unready');
      await cluster.quiet();
      cluster.kubelets.holds = () => true;
      await scale(1, 'db', 'burst');
      await cluster.settle('two are unhealthy');
      await report('db-1', 'ready');
      await cluster.settle('one is unhealthy');
      cluster.kubelets.holds = () => false;
      await cluster.delete(statefulsets, 'taken', { propagationPolicy: 'Orphan' });
      await cluster.settle('orphaned');
      await cluster.create(statefulsets, workload('taken', { replicas: 2 }));
      await cluster.settle('adopted');
    },
  },
  'claims and their retention': {
    ignore: /^(ConfigMap|Events of PersistentVolumeClaim)/,
    known: [
      {
        line: /foreign ConflictingController is "Warning"/,
        why: 'Ours says that the retention policy is not applied.',
      },
      {
        line: /SuccessfulUpdate is undefined/,
        why: 'Upstream reports an update of the pod when only its claim changes.',
      },
    ],
    async run(cluster) {
      const { edit, scale } = workloadSteps(cluster, statefulsets);
      const { metadata } = await cluster.create(configmaps, { metadata: { name: 'operator' } });
      const ownerReferences = [
        { apiVersion: 'v1', kind: 'ConfigMap', name: 'operator', uid: metadata.uid, controller: true },
      ];
      await cluster.create(persistentvolumeclaims, {
        ...volumeClaimTemplates[0],
        metadata: { name: 'data-foreign-1', ownerReferences },
      });
      const specs = {
        kept: retention('Retain', 'Retain'),
        deleted: retention('Delete', 'Retain'),
        scaled: retention('Retain', 'Delete'),
        both: retention('Delete', 'Delete'),
        foreign: retention('Delete', 'Delete'),
        blocked: retention('Retain', 'Delete'),
        regret: retention('Delete', 'Delete'),
      };
      const all = Object.keys(specs);
      for (const [name, spec] of Object.entries(specs))
        await cluster.create(
          statefulsets,
          workload(name, { replicas: 2, volumeClaimTemplates, ...spec }, { nodeName: 'n1' }),
        );
      // Its pods are not scheduled, so they go as soon as they are deleted, and do not protect their claims.
      await cluster.create(
        statefulsets,
        workload('pending', { replicas: 2, volumeClaimTemplates, ...parallel, ...specs.scaled }),
      );
      await cluster.settle('created', 5000);
      await cluster.kubelets.report(await cluster.get(pods, 'blocked-0'), 'unready');
      await edit('regret', specs.kept);
      await cluster.delete(persistentvolumeclaims, 'data-pending-0');
      await cluster.quiet();
      cluster.kubelets.holds = () => true;
      await scale(1, ...all, 'pending');
      await cluster.settle('scaling down');
      cluster.kubelets.holds = () => false;
      await cluster.patch(persistentvolumeclaims, 'data-scaled-1', {
        metadata: { finalizers: ['example.com/backup'] },
      });
      await cluster.settle('scaled down');
      await scale(2, 'scaled');
      await cluster.settle('the old claim is still there');
      for (const name of all) await cluster.delete(statefulsets, name);
      await cluster.settle('deleted');
    },
  },
  maxUnavailable: {
    async run(cluster) {
      const limit = (maxUnavailable: number | string, partition = 0) => ({
        replicas: 5,
        updateStrategy: rollingUpdate({ maxUnavailable, partition }),
      });
      const specs = {
        share: { ...parallel, ...limit('50%') },
        ordered: limit(2),
        partition: { ...parallel, ...limit(3, 3) },
      };
      for (const [name, spec] of Object.entries(specs)) await cluster.create(statefulsets, workload(name, spec));
      await cluster.settle('created');
      await workloadSteps(cluster, statefulsets).setImage('unready', ...Object.keys(specs));
      await cluster.settle('stalled');
    },
  },
};
