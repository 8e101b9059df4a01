import { podTemplate, workload } from '../../../../../daemon/apimachinery/testing/objects.ts';
import { deployments, replicasets } from '../../../../../daemon/apimachinery/types/resources.ts';
import type { Scenarios } from '../scenario.ts';
import { podOf, rollingUpdate, workloadSteps } from '../workload-steps.ts';

export const scenarios: Scenarios = {
  'a rollout that stalls is rolled back': {
    async run(cluster) {
      await cluster.create(deployments, workload('web', { replicas: 4 }));
      await cluster.settle('created');
      await cluster.patch(deployments, 'web', { spec: { template: podTemplate('web', { image: 'unready' }) } });
      await cluster.settle('stalled');
      await cluster.patch(deployments, 'web', { spec: { template: podTemplate('web') } });
      await cluster.settle('rolled back');
      await cluster.delete(deployments, 'web');
      await cluster.settle('deleted');
    },
  },
  'scaling, pausing and history': {
    async run(cluster) {
      const { edit, scale, setImage } = workloadSteps(cluster, deployments);
      const specs = {
        spread: { replicas: 5, strategy: rollingUpdate({ maxSurge: 3, maxUnavailable: 2 }) },
        tight: { replicas: 2, strategy: rollingUpdate({ maxSurge: 0, maxUnavailable: '10%' }) },
        paused: { replicas: 2, paused: true },
        forgetful: { revisionHistoryLimit: 0 },
        empty: { replicas: 0, revisionHistoryLimit: 1 },
        patient: { minReadySeconds: 3600, progressDeadlineSeconds: 2 ** 31 - 1 },
      };
      const all = Object.keys(specs);
      for (const [name, spec] of Object.entries(specs)) await cluster.create(deployments, workload(name, spec));
      await cluster.settle('created');
      await setImage('unready', ...all);
      await cluster.settle('stalled');
      await scale(9, 'spread');
      await scale(3, 'tight', 'paused');
      await cluster.patch(deployments, 'empty', { metadata: { annotations: { 'kubernetes.io/change-cause': 'try' } } });
      await cluster.settle('scaled up');
      await edit('spread', { paused: true, replicas: 3 });
      await edit('paused', { paused: false });
      await scale(0, 'tight');
      await edit('patient', { minReadySeconds: 0 });
      await cluster.settle('scaled down');
      await setImage('app:2', ...all);
      await cluster.settle('rolled over');
      await edit('spread', { paused: false });
      await setImage('app:1', 'tight', 'forgetful', 'empty');
      await cluster.settle('resumed');
    },
  },
  'Recreate, deadlines, failures and adoption': {
    async run(cluster) {
      const { edit, setImage } = workloadSteps(cluster, deployments);
      await cluster.create(deployments, workload('recreate', { replicas: 2, strategy: { type: 'Recreate' } }));
      await cluster.create(deployments, workload('late', { progressDeadlineSeconds: 2 }, { image: 'unready' }));
      await cluster.create(deployments, workload('refused', {}, { serviceAccountName: 'absent' }));
      await cluster.create(deployments, workload('again', { replicas: 2 }));
      await cluster.create(replicasets, workload('adopter', { replicas: 2 }));
      await cluster.settle('created', 5000);
      cluster.kubelets.holds = () => true;
      await setImage('app:2', 'recreate');
      await edit('late', { paused: true });
      await cluster.delete(deployments, 'again', { propagationPolicy: 'Orphan' });
      await cluster.create(deployments, workload('adopter', { replicas: 3 }));
      await cluster.settle('old pods terminate');
      cluster.kubelets.holds = () => false;
      await cluster.create(deployments, workload('again', { replicas: 2 }));
      await edit('late', { paused: false });
      await cluster.kubelets.report(await podOf(cluster, 'late'), 'ready');
      await cluster.delete(replicasets, 'adopter');
      await cluster.settle('recreated');
      await cluster.kubelets.report(await podOf(cluster, 'late'), 'unready');
      cluster.kubelets.holds = () => true;
      await cluster.delete(deployments, 'recreate', { propagationPolicy: 'Foreground' });
      await cluster.settle('a finished rollout has no deadline', 5000);
    },
  },
  'the longest name': {
    // How much of the name is kept depends on the length of the hash.
    ignore: /aaaa/,
    known: [{ line: /pods is 1, upstream has 0/, why: "Ours shortens the ReplicaSet's name, so that it is valid." }],
    async run(cluster) {
      await cluster.create(deployments, { ...workload('long', {}), metadata: { name: 'a'.repeat(253) } });
      await cluster.quiet();
      cluster.note('pods', (await cluster.pods()).length);
      await cluster.settle('created');
    },
  },
  'another spelling of the template starts no rollout': {
    async run(cluster) {
      const sized = (size: string) => ({
        requests: { memory: size },
        volumes: [{ name: 'scratch', emptyDir: { sizeLimit: size } }],
      });
      const edits = {
        bytes: [sized('1Gi'), sized('1073741824')],
        smaller: [sized('1Gi'), sized('1G')],
        text: ['1Gi', '1073741824'].map((value) => ({ container: { env: [{ name: 'SIZE', value }] } })),
        empty: [{}, { nodeSelector: {}, tolerations: [], hostNetwork: false, container: { env: [] } }],
      };
      for (const [name, [before]] of Object.entries(edits))
        await cluster.create(deployments, workload(name, {}, before));
      await cluster.quiet();
      for (const [name, [, after]] of Object.entries(edits))
        await cluster.patch(deployments, name, { spec: { template: podTemplate(name, after) } });
      await cluster.settle('edited');
    },
  },
};
