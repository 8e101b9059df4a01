import { type PodFields, pod, podTemplate, workload } from '../../../../../daemon/apimachinery/testing/objects.ts';
import * as resources from '../../../../../daemon/apimachinery/types/resources.ts';
import { nodes, pods } from '../../../../../daemon/apimachinery/types/resources.ts';
import { hostname, zone } from '../../../../../daemon/scheduler/testing/random-objects.ts';
import type { Scenarios } from '../scenario.ts';
import { apart, appPod, decisions, near, schedule, spread, term } from '../scheduling-steps.ts';

const zoned = {
  n1: { labels: { [zone]: 'a' } },
  n2: { labels: { [zone]: 'a' } },
  n3: { labels: { [zone]: 'b' } },
  n4: {},
};
const cpu = (amount: string) => ({ requests: { cpu: amount } });
const init = (name: string, amount: string) => ({ name, image: 'app:1', resources: cpu(amount) });
const sidecar = (amount: string) => ({ ...init('sidecar', amount), restartPolicy: 'Always' });

export const scenarios: Scenarios = {
  'workloads and the pods of Services are spread by default': {
    ...decisions,
    ignore: new RegExp(`${decisions.ignore.source}|^(Events of )?(Replica|Stateful|Controller|Service)`),
    nodes: { ...zoned, n1: { ...zoned.n1, capacity: { cpu: '64', memory: '256Gi' } } },
    async run(cluster) {
      const spec = { replicas: 6, selector: { app: 'rc' }, template: podTemplate('rc') };
      await cluster.create(resources.replicationcontrollers, { metadata: { name: 'rc' }, spec });
      await cluster.settle('ReplicationController');
      await cluster.create(resources.replicasets, workload('rs', { replicas: 6 }));
      await cluster.settle('ReplicaSet');
      await cluster.create(resources.statefulsets, workload('set', { replicas: 4 }));
      await cluster.create(resources.services, {
        metadata: { name: 'web' },
        spec: { selector: { app: 'web' }, ports: [{ port: 80 }] },
      });
      await cluster.settle('StatefulSet');
      for (let index = 0; index < 8; index++) await schedule(cluster, appPod(`web-${index}`));
      await cluster.settle('Service');
    },
  },
  'what a pod requests': {
    ...decisions,
    known: [
      {
        line: /Notes of the scenario \.pod-level\S* is (".*NodeResourcesFit) [\d,]+", upstream has \1 /,
        why: "Upstream's score of free resources overlooks the new pod's pod-level requests.",
      },
    ],
    nodes: {
      n1: { capacity: { cpu: '2' } },
      n2: { capacity: { cpu: '3', memory: '1Gi', 'hugepages-2Mi': '8Mi' } },
      n3: { capacity: { 'hugepages-2Mi': '4Mi' } },
    },
    async run(cluster) {
      await cluster.create(resources.runtimeclasses, {
        metadata: { name: 'vm' },
        handler: 'vm',
        overhead: { podFixed: { cpu: '1' } },
      });
      await cluster.patchStatus(nodes, 'n1', { images: [{ names: ['large:1'], sizeBytes: 2e9 }] });
      await cluster.quiet(500);
      const pages = { limits: { memory: '100Mi', 'hugepages-2Mi': '6Mi' } };
      const cases: Record<string, PodFields> = {
        nothing: {},
        zero: { requests: { cpu: '0', memory: '0' } },
        'sidecar-first': { initContainers: [sidecar('1'), init('init', '2')] },
        'sidecar-last': { initContainers: [init('init', '2'), sidecar('1')] },
        overhead: { ...cpu('2'), runtimeClassName: 'vm' },
        'pod-level': { ...cpu('1'), resources: cpu('3') },
        'pod-level-memory': { resources: { requests: { memory: '500Mi' } }, initContainers: [sidecar('1')] },
        'pod-level-overhead': { resources: cpu('2'), runtimeClassName: 'vm' },
        'pod-level-pages': { resources: pages },
        pages: { container: { resources: pages } },
        unknown: { container: { resources: { limits: { 'example.com/none': '1' } } } },
        everything: { requests: { cpu: '3500m', memory: '2Gi', 'ephemeral-storage': '1' } },
        image: { image: 'large:1' },
      };
      for (const [name, fields] of Object.entries(cases)) {
        await schedule(cluster, pod(name, fields), pod(`after-${name}`, cpu('10m')));
        await cluster.settle(name, 500);
        for (const one of [name, `after-${name}`]) await cluster.delete(pods, one, { gracePeriodSeconds: 0 });
      }
    },
  },
  'terminating pods count for affinity, and not for spreading': {
    ...decisions,
    nodes: zoned,
    async run(cluster) {
      cluster.kubelets.holds = () => true;
      await schedule(cluster, appPod('web-old', { nodeName: 'n3' }));
      await cluster.delete(pods, 'web-old');
      await schedule(
        cluster,
        appPod('near', near(term('web', zone))),
        appPod('web-new', spread('web', zone)),
        appPod('apart', apart(term('web', hostname))),
        appPod('first', near(term('first', zone))),
        appPod('empty', spread('', zone, { labelSelector: {} })),
        appPod('empty-2', spread('', hostname, { labelSelector: {}, whenUnsatisfiable: 'ScheduleAnyway' })),
        appPod('tenant', apart({ topologyKey: zone, labelSelector: {}, mismatchLabelKeys: ['app'] })),
      );
      await cluster.settle('placed');
    },
  },
  'edge cases of the filters': {
    ...decisions,
    known: [
      { line: /Pod conflict .*terms conflict\. not found"$/, why: "Upstream's message ends with an internal error." },
      { line: /\.greater is "n4,n5"/, why: 'Ours also compares labels whose numbers exceed 64 bits.' },
    ],
    nodes: { ...zoned, n4: { labels: { [zone]: '', rank: '007' } }, n5: { labels: { rank: '9'.repeat(20) } } },
    async run(cluster) {
      const on = (...nodeSelectorTerms: object[]): PodFields => ({
        affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
      });
      const named = (...names: string[]) => ({
        matchFields: names.map((name) => ({ key: 'metadata.name', operator: 'In', values: [name] })),
      });
      const rank = (operator: string, value: string) => ({
        matchExpressions: [{ key: 'rank', operator, values: [value] }],
      });
      const ports = (more = {}) => ({ ports: [{ containerPort: 80, hostPort: 80, ...more }] });
      const cases: Record<string, PodFields> = {
        greater: on(rank('Gt', '6')),
        unreadable: on(rank('Lt', 'x'), {}, named('n2')),
        conflict: on(named('n1', 'n2')),
        absent: on(named('n6')),
        partly: { ...on(named('n1'), named('n7')), ...cpu('99') },
        blank: { nodeSelector: { [zone]: '' } },
        'blank-near': near(term('blank', zone)),
        'blank-apart': apart(term('blank', zone)),
        zoneless: { nodeName: 'n5' },
        'zoneless-near': near(term('zoneless', zone)),
        both: near(term('blank', zone), term('greater', zone)),
        'no-selector': near({ topologyKey: zone }),
        'port-init': { initContainers: [{ ...init('init', '0'), ...ports() }] },
        'port-sidecar': { initContainers: [{ ...sidecar('0'), ...ports({ hostIP: '127.0.0.1' }) }] },
        'port-ipv6': { container: ports({ hostIP: '::' }) },
        'port-udp': { container: ports({ protocol: 'UDP' }) },
        'port-host': { hostNetwork: true, container: ports({ hostPort: undefined }) },
        'port-spread': spread('port', zone, { minDomains: 4 }),
      };
      for (const [name, fields] of Object.entries(cases)) await schedule(cluster, appPod(name, fields));
      await cluster.settle('placed');
    },
  },
};
