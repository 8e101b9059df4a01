import { pod } from '../../../../../daemon/apimachinery/testing/objects.ts';
import { nodes, pods } from '../../../../../daemon/apimachinery/types/resources.ts';
import { hostname, zone } from '../../../../../daemon/scheduler/testing/random-objects.ts';
import type { Scenarios } from '../scenario.ts';
import { addPriorities, apart, appPod, decisions, near, schedule, spread, term } from '../scheduling-steps.ts';

const inZone = (name: string) => ({ labels: { [zone]: name } });
const cpu = (amount: string) => ({ requests: { cpu: amount } });
/** The message is of a pod's last attempt, and the two schedulers differ in which futile attempts they make. */
const outcomes = { ...decisions, ignore: new RegExp(`${decisions.ignore.source}|PodScheduled`) };

export const scenarios: Scenarios = {
  'changes of nodes': {
    ...outcomes,
    nodes: {
      n1: inZone('a'),
      n2: { ...inZone('b'), unschedulable: true },
      n3: { taints: [{ key: 'k', effect: 'NoSchedule' }] },
      n4: { unschedulable: true },
    },
    async run(cluster) {
      const on = (name: string) => appPod(`on-${name}`, { nodeSelector: { [hostname]: name } });
      await schedule(cluster, appPod('web-1', spread('web', zone)), appPod('web-2', spread('web', zone)));
      await schedule(
        cluster,
        on('n3'),
        on('n4'),
        on('n5'),
        appPod('large', cpu('6')),
        appPod('ssd', { nodeSelector: { disk: 'ssd' } }),
      );
      await cluster.settle('pending');
      await cluster.delete(nodes, 'n2');
      await cluster.settle('the empty zone is deleted');
      await cluster.patch(nodes, 'n3', { spec: { taints: null } });
      await cluster.settle('untainted');
      await cluster.patch(nodes, 'n4', { spec: { unschedulable: false } });
      await cluster.settle('uncordoned');
      await cluster.patch(nodes, 'n3', { metadata: { labels: { disk: 'ssd' } } });
      await cluster.settle('labelled');
      await cluster.patchStatus(nodes, 'n4', { allocatable: { cpu: '8' } });
      await cluster.settle('grown');
      await cluster.kubelets.add('n5');
      await cluster.settle('added');
    },
  },
  'changes of pods': {
    ...outcomes,
    known: [
      {
        line: /Pod guest .node is "n1"/,
        why: 'Upstream does not requeue a pod when the one whose anti-affinity kept it away is deleted.',
      },
    ],
    nodes: { n1: {}, n2: { taints: [{ key: 'k', effect: 'NoSchedule' }] } },
    async run(cluster) {
      const port = { container: { ports: [{ containerPort: 80, hostPort: 80 }] } };
      const relabel = (name: string) => cluster.patch(pods, name, { metadata: { labels: { app: 'other' } } });
      await schedule(
        cluster,
        appPod('port-1', port),
        appPod('port-2', port),
        appPod('client', near(term('db', hostname))),
      );
      await schedule(
        cluster,
        appPod('loud'),
        appPod('quiet', apart(term('loud', hostname))),
        appPod('loner', apart(term('guest', hostname))),
        appPod('guest'),
      );
      await schedule(
        cluster,
        appPod('picky', { nodeSelector: { [hostname]: 'n2' } }),
        appPod('gated', { schedulingGates: [{ name: 'a' }, { name: 'b' }] }),
      );
      await cluster.create(pods, appPod('foreign', { schedulerName: 'other' }));
      await cluster.patch(pods, 'gated', { spec: { schedulingGates: [{ name: 'b' }] } });
      await cluster.settle('pending');
      await cluster.kubelets.report(await cluster.get(pods, 'port-1'), 0);
      await cluster.settle('completed');
      await schedule(cluster, appPod('db'));
      await cluster.settle('added');
      await relabel('loud');
      await cluster.settle('relabelled');
      await cluster.delete(pods, 'loner');
      await cluster.settle('deleted');
      await cluster.patch(pods, 'picky', [{ op: 'add', path: '/spec/tolerations/-', value: { operator: 'Exists' } }], {
        type: 'json',
      });
      await cluster.patch(pods, 'gated', { spec: { schedulingGates: null } });
      await cluster.settle('edited');
    },
  },
  'in-place resize': {
    ...decisions,
    nodes: { n1: {} },
    async run(cluster) {
      const resize = (name: string, amount: string) =>
        cluster.patch(
          pods,
          name,
          { spec: { containers: [{ name: 'main', resources: cpu(amount) }] } },
          { type: 'strategic', subresource: 'resize' },
        );
      const report = async (amount: string, conditions: object[] = []) => {
        const main = (await cluster.get(pods, 'resized')).status?.containerStatuses?.[0];
        await cluster.patchStatus(pods, 'resized', {
          conditions,
          containerStatuses: [{ ...main, resources: cpu(amount), allocatedResources: { cpu: amount } }],
        });
      };
      await schedule(cluster, pod('resized', cpu('3')), pod('second', cpu('2')));
      await cluster.quiet(1000);
      await report('3');
      await resize('resized', '1');
      await cluster.settle('a decrease is requested');
      await report('1');
      await cluster.settle('it is in force');
      await resize('resized', '4');
      await schedule(cluster, pod('third', cpu('500m')));
      await cluster.settle('an increase is requested');
      await report('1', [{ type: 'PodResizePending', status: 'True', reason: 'Infeasible' }]);
      await cluster.settle('it is infeasible');
      await schedule(cluster, pod('fourth', cpu('1')));
      await resize('fourth', '500m');
      await cluster.settle('a pending pod shrinks');
    },
  },
  'room goes by priority, then by arrival': {
    ...outcomes,
    nodes: { n1: { capacity: { cpu: '0' } } },
    setup: addPriorities,
    async run(cluster) {
      for (const [name, priorityClassName] of Object.entries({ low: 'p1', sooner: 'p2', later: 'p2', high: 'p3' }))
        await schedule(cluster, pod(name, { ...cpu('1'), priorityClassName }));
      await cluster.settle('pending');
      await cluster.patchStatus(nodes, 'n1', { allocatable: { cpu: '2' } });
      await cluster.settle('room for two');
    },
  },
};
