import { pod, workload } from '../../../../../daemon/apimachinery/testing/objects.ts';
import { controllerrevisions, daemonsets, nodes, pods } from '../../../../../daemon/apimachinery/types/resources.ts';
import type { Scenarios } from '../scenario.ts';
import { podOf, rollingUpdate, staleDaemonSetStatus, workloadSteps } from '../workload-steps.ts';

const surge = { updateStrategy: rollingUpdate({ maxSurge: 1, maxUnavailable: 0 }) };
const taint = (effect: string, key = 'dedicated') => ({ spec: { taints: [{ key, effect }] } });

export const scenarios: Scenarios = {
  'nodes, taints and finished pods': {
    nodes: { n1: { labels: { disk: 'ssd' } }, n2: {}, n3: { unschedulable: true } },
    comparesNodeNames: true,
    // The DaemonSet controller and the taint eviction controller race to delete a pod.
    ignore: /^Events of (Node|Pod)/,
    known: [staleDaemonSetStatus('a node is deleted')],
    async run(cluster) {
      const timed = {
        key: 'node.kubernetes.io/unreachable',
        operator: 'Exists',
        effect: 'NoExecute',
        tolerationSeconds: 5,
      };
      const templates = {
        agent: {},
        ssd: { nodeSelector: { disk: 'ssd' } },
        fixed: { nodeName: 'n1', hostNetwork: true, tolerations: [timed] },
        tolerant: { tolerations: [{ operator: 'Exists' }] },
      };
      for (const [name, fields] of Object.entries(templates))
        await cluster.create(daemonsets, workload(name, {}, fields));
      await cluster.quiet();
      const { tolerations, affinity } = (await podOf(cluster, 'fixed')).spec;
      cluster.note('spec', { tolerations, affinity });
      await cluster.settle('created');
      const held = await podOf(cluster, 'agent', 'n1');
      await cluster.patch(pods, held.metadata.name, { metadata: { finalizers: ['example.com/logs'] } });
      await cluster.kubelets.report(held, 1);
      await cluster.kubelets.report(await podOf(cluster, 'fixed'), 0);
      await cluster.create(pods, pod('duplicate', { nodeName: 'n1' }, { labels: { app: 'tolerant' } }));
      await cluster.patch(nodes, 'n2', taint('NoSchedule'));
      await cluster.settle('finished pods are replaced');
      await cluster.patch(nodes, 'n2', taint('NoExecute'));
      await cluster.patch(nodes, 'n1', { metadata: { labels: { disk: null } } });
      await cluster.kubelets.add('n4', { labels: { disk: 'ssd' } });
      await cluster.settle('moved');
      await cluster.delete(nodes, 'n4');
      await cluster.client.deleteCollection(controllerrevisions, { namespace: 'default', labelSelector: 'app=fixed' });
      await cluster.settle('a node is deleted');
    },
  },
  'rolling updates and history': {
    nodes: { n1: {}, n2: {}, n3: {} },
    async run(cluster) {
      const { setImage } = workloadSteps(cluster, daemonsets);
      const specs = {
        plain: { revisionHistoryLimit: 1 },
        half: { updateStrategy: rollingUpdate({ maxUnavailable: '50%' }) },
        manual: { updateStrategy: { type: 'OnDelete' }, revisionHistoryLimit: 1 },
        surge,
      };
      for (const [name, spec] of Object.entries(specs)) await cluster.create(daemonsets, workload(name, spec));
      await cluster.settle('created');
      for (const image of ['unready', 'app:2', 'app:1']) {
        await setImage(image, ...Object.keys(specs));
        await cluster.settle(image);
      }
      cluster.kubelets.holds = () => true;
      await setImage('app:3', 'half', 'surge');
      await cluster.delete(daemonsets, 'plain', { propagationPolicy: 'Orphan' });
      await cluster.settle('old pods terminate');
      await cluster.create(daemonsets, workload('plain', {}));
      await cluster.delete(daemonsets, 'manual', { propagationPolicy: 'Foreground' });
      await cluster.settle('adopted');
    },
  },
  'a surge over broken and misscheduled pods': {
    comparesNodeNames: true,
    ignore: /^Events of Node/,
    known: [staleDaemonSetStatus('misscheduled')],
    async run(cluster) {
      const { setImage } = workloadSteps(cluster, daemonsets);
      await cluster.create(daemonsets, workload('broken', surge, { image: 'unready' }));
      await cluster.create(daemonsets, workload('surge', surge));
      await cluster.create(daemonsets, workload('plain', {}));
      await cluster.quiet();
      await cluster.patch(nodes, 'n2', taint('NoSchedule'));
      await cluster.settle('misscheduled');
      await setImage('unready:2', 'broken');
      await setImage('app:2', 'surge', 'plain');
      await cluster.settle('updated');
    },
  },
};
