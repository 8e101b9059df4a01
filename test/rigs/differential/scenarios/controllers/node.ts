import { type NodeFields, pod } from '../../../../../daemon/apimachinery/testing/objects.ts';
import type { Toleration } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../../../../daemon/apimachinery/types/resources.ts';
import type { ScenarioCluster } from '../cluster.ts';
import type { Scenarios } from '../scenario.ts';

const tolerate = (key?: string, tolerationSeconds?: number): Toleration => ({
  key,
  operator: 'Exists',
  effect: 'NoExecute',
  tolerationSeconds,
});
const inZone = (zone: string, labels = {}): NodeFields => ({
  labels: { 'topology.kubernetes.io/zone': zone, ...labels },
});
const taint = (cluster: ScenarioCluster, name: string, ...keys: string[]) =>
  cluster.patch(nodes, name, { spec: { taints: keys.map((key) => ({ key, effect: 'NoExecute' })) } });
const report = (cluster: ScenarioCluster, name: string, conditions: Record<string, string>) =>
  cluster.patchStatus(nodes, name, {
    conditions: Object.entries(conditions).map(([type, status]) => ({ type, status })),
  });
/** Keeps a deleted pod, so that its last status is compared. */
const kept = { finalizers: ['example.com/keep'] };

export const scenarios: Scenarios = {
  'taints evict by the first matching toleration': {
    async run(cluster) {
      cluster.kubelets.holds = () => true;
      const tolerations = {
        none: [],
        leaving: [],
        zero: [tolerate('a', 0)],
        negative: [tolerate('a', -1)],
        timed: [tolerate('a', 8)],
        long: [tolerate('a', 3600)],
        removed: [tolerate('a', 3600)],
        forever: [tolerate('a')],
        'blanket-first': [tolerate(), tolerate('a', 8)],
        'blanket-last': [tolerate('a', 8), tolerate()],
        'long-first': [tolerate(undefined, 3600), tolerate('a', 8)],
        'other-value': [{ key: 'a', value: 'x' }],
      };
      for (const [name, list] of Object.entries(tolerations))
        await cluster.create(pods, pod(name, { nodeName: 'n1', tolerations: list }));
      await cluster.create(pods, pod('done', { nodeName: 'n1', image: 'exit:0', restartPolicy: 'Never' }, kept));
      await cluster.quiet();
      await cluster.delete(pods, 'leaving');
      await taint(cluster, 'n1', 'a');
      await cluster.settle('tainted');
      await cluster.delete(pods, 'removed', { gracePeriodSeconds: 0 });
      await cluster.sleep(7000);
      await cluster.settle('tolerations ended');
      await taint(cluster, 'n1', 'a', 'b');
      await cluster.settle('tainted twice');
      await taint(cluster, 'n1');
      await cluster.settle('untainted');
    },
  },

  'downtime does not count against a toleration': {
    async run(cluster) {
      await cluster.create(pods, pod('app', { nodeName: 'n1', tolerations: [tolerate(undefined, 20)] }));
      await cluster.quiet();
      await report(cluster, 'n1', { Ready: 'False' });
      await cluster.settle('not ready', 3000);
      await cluster.stopControlPlane();
      await cluster.sleep(20_000);
      await cluster.startControlPlane();
      await cluster.settle('restarted', 3000);
      await cluster.sleep(22_000);
      await cluster.settle('evicted');
    },
    // A new kube-controller-manager takes the taint off and puts it back, and may mark the pod while it does.
    ignore: /^Events of Pod|^Pod app \.conditions\.Ready/,
  },

  'conditions, labels, ranges and silence': {
    nodes: {
      well: {
        labels: { 'kubernetes.io/os': 'linux', 'kubernetes.io/arch': 'arm64', 'beta.kubernetes.io/arch': 'amd64' },
      },
      preset: { podCIDR: '10.244.8.0/23', annotations: { 'node.alpha.kubernetes.io/ttl': '60' } },
      unready: inZone('a'),
      silent: inZone('b'),
    },
    async run(cluster) {
      for (const nodeName of ['unready', 'silent']) await cluster.create(pods, pod(nodeName, { nodeName }));
      await cluster.patch(nodes, 'preset', { spec: { unschedulable: true } });
      await cluster.settle('registered');
      await report(cluster, 'well', {
        Ready: 'True',
        MemoryPressure: 'True',
        DiskPressure: 'True',
        PIDPressure: 'True',
        NetworkUnavailable: 'True',
      });
      await report(cluster, 'unready', { Ready: 'False' });
      await cluster.create(nodes, { metadata: { name: 'never', ...inZone('c') } });
      await cluster.settle('reported', 3000);
      cluster.kubelets.lose('silent');
      await cluster.sleep(25_000);
      await cluster.settle('silent', 3000);
      await cluster.kubelets.resume('silent');
      await report(cluster, 'silent', { Ready: 'False' });
      for (const name of ['well', 'unready']) await cluster.kubelets.resume(name);
      await cluster.patch(nodes, 'preset', { spec: { unschedulable: null } });
      await cluster.delete(nodes, 'never');
      await cluster.settle('back', 3000);
    },
    ignore: /^Events of Pod silent TaintManagerEviction/,
  },

  'zones that are mostly or all down': {
    nodes: {
      ...Object.fromEntries(['a1', 'a2', 'a3', 'a4', 'b1'].map((name) => [name, inZone(name[0]!)])),
      excluded: inZone('a', { 'node.kubernetes.io/exclude-disruption': '' }),
    },
    async run(cluster) {
      for (const name of ['a1', 'b1']) await report(cluster, name, { Ready: 'False' });
      await cluster.settle('one of each zone');
      for (const name of ['a2', 'a3']) await report(cluster, name, { Ready: 'False' });
      await cluster.settle('most of a zone', 12_000);
      await report(cluster, 'a4', { Ready: 'False' });
      await cluster.settle('all but the excluded one', 3000);
      for (const name of ['a1', 'a2', 'a3', 'a4']) await cluster.kubelets.resume(name);
      await cluster.settle('a zone is back', 13_000);
    },
  },

  'pods that no kubelet will delete are collected': {
    nodes: { well: {}, deleted: {}, off: {}, 'still-ready': {} },
    async run(cluster) {
      cluster.kubelets.holds = () => true;
      for (const nodeName of ['deleted', 'off', 'still-ready']) {
        await cluster.create(pods, pod(nodeName, { nodeName }));
        await cluster.create(pods, pod(`${nodeName}-kept`, { nodeName }, kept));
      }
      await cluster.create(pods, pod('done', { nodeName: 'deleted', image: 'exit:0', restartPolicy: 'Never' }, kept));
      await cluster.create(pods, pod('unscheduled', { schedulerName: 'none' }, kept));
      await cluster.quiet();
      cluster.kubelets.lose('deleted');
      await cluster.delete(nodes, 'deleted');
      await cluster.delete(pods, 'unscheduled');
      for (const name of ['off', 'still-ready']) await taint(cluster, name, 'node.kubernetes.io/out-of-service');
      await report(cluster, 'off', { Ready: 'False' });
      await cluster.sleep(24_000);
      await cluster.settle('in quarantine');
      await cluster.sleep(60_000);
      await cluster.settle('collected');
    },
  },
};
