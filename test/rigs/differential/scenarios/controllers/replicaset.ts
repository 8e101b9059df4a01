import { pod, podTemplate, workload } from '../../../../../daemon/apimachinery/testing/objects.ts';
import {
  pods,
  replicasets,
  replicationcontrollers,
  serviceaccounts,
} from '../../../../../daemon/apimachinery/types/resources.ts';
import type { Scenarios } from '../scenario.ts';
import { podOf, workloadSteps } from '../workload-steps.ts';

export const scenarios: Scenarios = {
  'adoption, release and failures, also of a ReplicationController': {
    async run(cluster) {
      const kinds = [
        [replicasets, 'set'],
        [replicationcontrollers, 'legacy'],
      ] as const;
      const template = (app: string) => ({ ...podTemplate(app), metadata: { labels: { app, tier: 'web' } } });
      for (const [, app] of kinds) {
        await cluster.create(pods, pod(`${app}-orphan`, {}, { labels: { app } }));
        await cluster.create(pods, pod(`${app}-done`, { image: 'exit:0' }, { labels: { app } }));
      }
      await cluster.quiet();
      await cluster.create(replicasets, workload('set', { replicas: 2, template: template('set') }));
      const spec = { replicas: 2, minReadySeconds: 2, selector: { app: 'legacy' }, template: template('legacy') };
      await cluster.create(replicationcontrollers, { metadata: { name: 'legacy' }, spec });
      await cluster.settle('adopted', 4500);
      for (const [resource, app] of kinds) {
        await cluster.patch(resource, app, {
          spec: { minReadySeconds: 0, template: { spec: { serviceAccountName: 'later' } } },
        });
        await cluster.quiet(1000);
        await cluster.patch(pods, `${app}-orphan`, { metadata: { labels: { app: 'debug' } } });
        await cluster.kubelets.report(await podOf(cluster, `${app},tier`), 1);
      }
      await cluster.settle('replacements are refused');
      await cluster.create(serviceaccounts, { metadata: { name: 'later' } });
      for (const [resource, app] of kinds) await workloadSteps(cluster, resource).scale(3, app);
      await cluster.settle('replaced');
      cluster.kubelets.holds = () => true;
      for (const [resource, app] of kinds) await workloadSteps(cluster, resource).scale(1, app);
      await cluster.settle('terminating');
      for (const [resource, app] of kinds) await cluster.delete(resource, app);
      await cluster.settle('deleted with the default propagation');
    },
  },
  'the order of scaling down': {
    async run(cluster) {
      const sidecar = { name: 'side', image: 'app:1' };
      const members = {
        unscheduled: { nodeName: undefined, nodeSelector: { absent: 'true' } },
        pending: { image: 'pending' },
        unready: { image: 'unready' },
        cheap: {},
        restarted: { nodeName: 'n2' },
        sidecar: { initContainers: [{ ...sidecar, restartPolicy: 'Always' }] },
        plain: {},
        dear: {},
      };
      const costs = { cheap: '-1', dear: '1' };
      for (const [name, fields] of Object.entries(members)) {
        const annotations = { 'controller.kubernetes.io/pod-deletion-cost': costs[name] ?? '0' };
        await cluster.create(pods, pod(name, { nodeName: 'n1', ...fields }, { labels: { app: 'web' }, annotations }));
        await cluster.sleep(name === 'sidecar' ? 4000 : 0);
      }
      await cluster.quiet();
      const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: '2020-01-01T00:00:00Z' }];
      const restarted = { ...sidecar, imageID: '', ready: true, restartCount: 2 };
      await cluster.patchStatus(pods, 'plain', { conditions });
      await cluster.patchStatus(pods, 'restarted', { conditions, containerStatuses: [{ ...restarted, name: 'main' }] });
      await cluster.patchStatus(pods, 'sidecar', { conditions, initContainerStatuses: [restarted] });
      await cluster.create(replicasets, workload('web', { replicas: 8 }));
      await cluster.settle('adopted');
      for (let replicas = 7; replicas > 0; replicas--) {
        await workloadSteps(cluster, replicasets).scale(replicas, 'web');
        await cluster.settle(`${replicas} left`);
      }
    },
  },
};
