import { formatTime } from '../../../../../daemon/apimachinery/time.ts';
import {
  customresourcedefinitions,
  deployments,
  events,
  horizontalpodautoscalers,
  pods,
} from '../../../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../../../daemon/lib/testing/eventually.ts';
import type { ScenarioCluster } from '../cluster.ts';
import { serveMetrics } from '../metrics-adapter.ts';
import type { Scenarios } from '../scenario.ts';

/** An HPA, and a target whose pods stay as they are. */
interface Case {
  /** For each pod, its usage in thousandths and optionally its state. Each requests 100m. */
  readonly pods: readonly string[];
  /** The usage in the second step. */
  readonly later?: readonly string[];
  readonly replicas?: number;
  readonly selector?: string;
  readonly podSpec?: object;
  readonly spec?: object;
}

const fleets = { ...deployments, group: 'example.com', resource: 'fleets', kind: 'Fleet', definition: '' };
const targetRef = (name: string) => ({ apiVersion: 'example.com/v1', kind: 'Fleet', name });
const half = { type: 'Utilization', averageUtilization: 50 };
const average = { type: 'AverageValue', averageValue: '50m' };
const value = { type: 'Value', value: '100m' };
const cpu = { type: 'Resource', resource: { name: 'cpu', target: half } };
const external = (name: string, target: object) => ({ type: 'External', external: { metric: { name }, target } });
const object = (target: object) => ({
  type: 'Object',
  object: { describedObject: { apiVersion: 'v1', kind: 'Service', name: 'web' }, metric: { name: 'total' }, target },
});
const container = (name: string) => ({
  type: 'ContainerResource',
  containerResource: { name: 'cpu', container: name, target: half },
});
const by = (...metrics: object[]) => ({ metrics });
const down = (rules: object = {}) => ({ behavior: { scaleDown: { stabilizationWindowSeconds: 0, ...rules } } });
const up = (scaleUp: object) => ({ behavior: { scaleUp } });
const policies = [
  { type: 'Pods', value: 1, periodSeconds: 600 },
  { type: 'Percent', value: 50, periodSeconds: 600 },
];
const bare = { containers: [{ name: 'app', image: 'app' }] };

const cases: Record<string, Case> = {
  doubles: { pods: ['900'], later: ['10'] },
  tolerated: { pods: ['55'], later: ['56'] },
  strict: { pods: ['53'], spec: up({ tolerance: '0.01' }) },
  lost: { pods: ['50'], later: ['-'] },
  floor: { pods: ['0'], replicas: 3, spec: down() },
  above: { pods: ['50'], replicas: 12 },
  below: { pods: ['50'], spec: { minReplicas: 2 } },
  off: { pods: [] },
  podless: { pods: [], replicas: 1 },
  unmeasured: { pods: ['5', '5', '5', '-'], later: ['90', '90', '90', '-'], spec: down() },
  starting: { pods: ['50', '900 warming'] },
  unready: { pods: ['200', '900 unready', '900 Pending', '900 Failed'], replicas: 3 },
  unrequested: { pods: ['100'], podSpec: bare },
  podlevel: { pods: ['100'], podSpec: { ...bare, resources: { requests: { cpu: '50m' } } } },
  fastest: { pods: ['900'], replicas: 4, spec: up({ policies }) },
  slowest: { pods: ['900'], replicas: 4, spec: up({ policies, selectPolicy: 'Min' }) },
  hesitant: { pods: ['900'], spec: up({ stabilizationWindowSeconds: 600 }) },
  halves: { pods: ['1'], replicas: 7, spec: down({ policies }) },
  stays: { pods: ['1'], replicas: 7, spec: down({ selectPolicy: 'Disabled' }) },
  average: { pods: ['100', '101'], spec: by({ type: 'Resource', resource: { name: 'cpu', target: average } }) },
  memory: {
    pods: ['1'],
    spec: by({ type: 'Resource', resource: { name: 'memory', target: { ...average, averageValue: '32Mi' } } }),
  },
  full: { pods: ['1'], spec: by({ type: 'Resource', resource: { name: 'memory', target: half } }) },
  container: { pods: ['100'], spec: by(container('app')) },
  misnamed: { pods: ['100'], spec: by(container('other')) },
  custom: {
    pods: ['100', '-', '200'],
    spec: by({ type: 'Pods', pods: { metric: { name: 'load' }, target: average } }),
  },
  object: { pods: ['1', '1 unready'], spec: by(object(value)) },
  shares: { pods: ['1', '1'], spec: by(object(average), external('total', average), external('total', value)) },
  partial: { pods: ['100'], later: ['10'], spec: { ...by(external('none', value), cpu), ...down() } },
  twin: { pods: ['50'], later: ['200'] },
  rival: { pods: [], spec: { scaleTargetRef: targetRef('twin') } },
  targetless: { pods: [], spec: { scaleTargetRef: targetRef('none') } },
  kindless: { pods: [], spec: { scaleTargetRef: { ...targetRef('none'), kind: 'None' } } },
  unselective: { pods: [], replicas: 1, selector: '' },
  garbled: { pods: [], replicas: 1, selector: 'a b' },
};

/** Measurements cover ten minutes. */
function itemsOf(metric: string, name: string, usage: readonly string[]): object[] {
  if (metric === 'total') return [{ value: '300m' }];
  return usage.flatMap((text, index) => {
    if (text === '-') return [];
    const [metadata, amount] = [{ name: `${name}-${index}` }, `${Number.parseInt(text, 10)}m`];
    const containers = [{ name: 'app', usage: { cpu: amount, memory: '64Mi' } }];
    return metric === 'pods'
      ? { metadata, timestamp: formatTime(), window: '10m', containers }
      : { describedObject: metadata, value: amount };
  });
}

async function createTarget(cluster: ScenarioCluster, name: string, one: Case): Promise<void> {
  const { replicas = one.pods.length, selector = `app=${name}` } = one;
  await cluster.create(fleets, {
    apiVersion: 'example.com/v1',
    kind: 'Fleet',
    metadata: { name },
    spec: { replicas },
    status: { replicas, selector },
  });
  for (const [index, text] of one.pods.entries()) {
    const [, state = 'ready'] = text.split(' ');
    const containers = [{ name: 'app', image: 'app', resources: { requests: { cpu: '100m', memory: '64Mi' } } }];
    const metadata = { name: `${name}-${index}`, labels: { app: name } };
    await cluster.create(pods, { metadata, spec: { schedulerName: 'none', containers, ...one.podSpec } });
    const startTime = formatTime(new Date(Date.now() - (state === 'warming' ? 0 : 3_600_000)));
    const conditions = [
      { type: 'Ready', status: state === 'unready' ? 'False' : 'True', lastTransitionTime: startTime },
    ];
    await cluster.patchStatus(pods, metadata.name, {
      phase: /^[A-Z]/.test(state) ? state : 'Running',
      startTime,
      conditions,
    });
  }
}

/** Waits for some of Balsa's sync periods. Also compares each step of scaling, and the order of the metrics. */
async function settle(cluster: ScenarioCluster, label: string, rounds = 2): Promise<void> {
  // Upstream never stops writing: it lists ambiguous HPAs in random order.
  await cluster.sleep(rounds * 15_000 + 2000);
  const rescales = (await cluster.client.list(events)).items.filter(({ reason }) => reason === 'SuccessfulRescale');
  for (const { metadata, status } of (await cluster.client.list(horizontalpodautoscalers)).items) {
    const sizes = rescales
      .filter(({ involvedObject }) => involvedObject.name === metadata.name)
      .map(({ message }) => message!.split(';')[0]);
    cluster.note(metadata.name!, { sizes, metrics: status?.currentMetrics?.map(({ type }) => type).join() });
  }
  await cluster.settle(label, 0);
}

export const scenarios: Scenarios = {
  'metrics, behaviors and faulty targets': {
    nodes: {},
    // Whichever twin comes first has one round alone.
    ignore: /^Pod |^Fleet .*status|(twin|rival) .*(ScalingLimited|desiredReplicas)/,
    known: [
      {
        line: /\.status\.(observedGeneration is "current"|conditions\.ScaledToZero is "False.*), upstream has undefined/,
        why: 'Kubernetes 1.37 has added these, after the recording.',
      },
      {
        line: /is "False: AmbiguousSelector.*has "False: AmbiguousSelector/,
        why: 'Upstream lists the HPAs in random order.',
      },
      {
        line: /garbled/,
        why: 'Upstream reports a selector that does not parse as FailedGetScale, Balsa as InvalidSelector.',
      },
      {
        line: /Service metric total.*external metric total/,
        why: 'Upstream calls an Object metric with an average target external.',
      },
      { line: /get metric none.*default\/none\/nil/, why: "Upstream prints the metric's selector as a Go value." },
    ],
    upstreamFlags: ['--horizontal-pod-autoscaler-sync-period=4s'],
    async setup(cluster) {
      const scale = {
        specReplicasPath: '.spec.replicas',
        statusReplicasPath: '.status.replicas',
        labelSelectorPath: '.status.selector',
      };
      const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
      await cluster.client.create(customresourcedefinitions, {
        metadata: { name: 'fleets.example.com' },
        spec: {
          group: 'example.com',
          scope: 'Namespaced',
          names: { plural: 'fleets', kind: 'Fleet' },
          versions: [{ name: 'v1', served: true, storage: true, schema, subresources: { scale } }],
        },
      });
      await eventually('the CRD is served', () => cluster.client.list(fleets));
    },
    async run(cluster) {
      let isLater = false;
      await cluster.stopControlPlane();
      await serveMetrics(cluster, (metric, selector) => {
        const name = selector.replace('app=', '');
        return itemsOf(metric, name, (isLater && cases[name]?.later) || (cases[name]?.pods ?? []));
      });
      for (const [name, one] of Object.entries(cases)) {
        await createTarget(cluster, name, one);
        await cluster.create(horizontalpodautoscalers, {
          metadata: { name },
          spec: { scaleTargetRef: targetRef(name), maxReplicas: 10, metrics: [cpu], ...one.spec },
        });
      }
      await cluster.startControlPlane();
      await settle(cluster, 'created', 3);
      isLater = true;
      await settle(cluster, 'usage changed');
      await cluster.delete(horizontalpodautoscalers, 'rival');
      await cluster.patch(fleets, 'container', { spec: { replicas: 0 } });
      await cluster.patch(fleets, 'memory', { spec: { replicas: 1 } });
      await settle(cluster, 'edited');
    },
  },
};
