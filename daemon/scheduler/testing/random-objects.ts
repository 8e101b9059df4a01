// Nodes and pods from a seed. Their values come from small sets, so that the rules of different pods meet.

import type { Random } from '../../../test/rigs/simulation/random.ts';
import { type NodeFields, type PodFields, pod } from '../../apimachinery/testing/objects.ts';
import type {
  NodeSelectorTerm,
  Pod,
  PodAffinity,
  PodAffinityTerm,
  TopologySpreadConstraint,
} from '../../apimachinery/types/core-v1.ts';
import type { LabelSelector } from '../../apimachinery/types/meta-v1.ts';

export const hostname = 'kubernetes.io/hostname';
export const zone = 'topology.kubernetes.io/zone';
export const namespaceNames: readonly string[] = ['default', 'other'];
export const apps: readonly string[] = ['a', 'b', 'c'];
export const images: readonly string[] = ['app:1', 'large:1', 'untagged'];
const topologyKeys = [hostname, zone, 'rack'];
const gpu = 'example.com/gpu';

const oneOrTwo = <T>(random: Random, make: (index: number) => T): T[] =>
  random.chance(0.3) ? [make(0), make(1)] : [make(0)];

export const randomNode = (random: Random): NodeFields => ({
  labels: {
    ...(random.chance(0.85) && { [zone]: random.pick(['east', 'west', 'north']) }),
    ...(random.chance(0.8) && { rack: random.pick(['1', '2', '3']) }),
  },
  capacity: {
    cpu: random.pick(['2', '3500m', '6']),
    memory: random.pick(['3Gi', '5G', '8Gi']),
    pods: random.pick(['4', '110', '110']),
    'ephemeral-storage': '3Gi',
    [gpu]: random.pick(['0', '2']),
  },
  unschedulable: random.chance(0.1),
  taints: random.chance(0.3)
    ? oneOrTwo(random, (index) => ({
        key: `t${index}`,
        value: 'v',
        effect: random.pick(['NoSchedule', 'PreferNoSchedule']),
      }))
    : [],
});

export const randomLabels = (random: Random): Record<string, string> => ({
  app: random.pick(apps),
  version: random.pick(['1', '2']),
});

function selector(random: Random): { labelSelector?: LabelSelector; matchLabelKeys?: string[] } {
  const app = random.pick(apps);
  if (random.chance(0.6)) return { labelSelector: { matchLabels: { app } } };
  return random.pick([
    {},
    { labelSelector: {} },
    { labelSelector: {}, matchLabelKeys: ['app', 'absent'] },
    { labelSelector: { matchLabels: { app } }, matchLabelKeys: ['version'] },
    { labelSelector: { matchExpressions: [{ key: 'app', operator: 'NotIn', values: [app] }] } },
    { labelSelector: { matchExpressions: [{ key: 'app', operator: 'Exists' }] } },
  ]);
}

const podTerm = (random: Random): PodAffinityTerm => ({
  topologyKey: random.pick(topologyKeys),
  ...selector(random),
  ...(random.chance(0.15) && { namespaces: [random.pick(namespaceNames)] }),
  ...(random.chance(0.35) && { namespaceSelector: random.pick([{}, { matchLabels: { team: 'a' } }]) }),
});

const podAffinity = (random: Random): PodAffinity => ({
  ...(random.chance(0.15) && {
    requiredDuringSchedulingIgnoredDuringExecution: oneOrTwo(random, () => podTerm(random)),
  }),
  ...(random.chance(0.2) && {
    preferredDuringSchedulingIgnoredDuringExecution: oneOrTwo(random, () => ({
      weight: random.between(1, 100),
      podAffinityTerm: podTerm(random),
    })),
  }),
});

function nodeTerm(random: Random): NodeSelectorTerm {
  const name = { key: 'metadata.name', operator: random.pick(['In', 'NotIn']), values: [`n${random.below(8)}`] };
  const rack = { key: 'rack', operator: random.pick(['In', 'NotIn', 'Gt', 'Lt']), values: ['2'] };
  const zoned = { key: zone, operator: random.pick(['Exists', 'Exists', 'DoesNotExist']) };
  return random.pick([
    {},
    { matchFields: [name] },
    { matchExpressions: [rack] },
    { matchExpressions: [zoned] },
    { matchExpressions: [rack, zoned] },
    { matchFields: [name], matchExpressions: [rack] },
  ]);
}

function spread(random: Random): TopologySpreadConstraint[] {
  const first = random.below(3);
  return oneOrTwo(random, (index) => ({
    topologyKey: topologyKeys[(first + index) % 3]!,
    maxSkew: random.pick([1, 1, 2]),
    ...selector(random),
    ...(random.chance(0.6)
      ? { whenUnsatisfiable: 'DoNotSchedule', minDomains: random.pick([1, 1, 3]) }
      : { whenUnsatisfiable: 'ScheduleAnyway' }),
    ...(random.chance(0.3) && { nodeAffinityPolicy: 'Ignore' }),
    ...(random.chance(0.3) && { nodeTaintsPolicy: 'Honor' }),
  }));
}

export const randomRequests = (random: Random): Record<string, string> => ({
  ...(random.chance(0.7) && { cpu: random.pick(['0', '50m', '300m', '700m']) }),
  ...(random.chance(0.6) && { memory: random.pick(['0', '100M', '512Mi', '1Gi']) }),
  ...(random.chance(0.1) && { 'ephemeral-storage': '2Gi' }),
});

function containers(random: Random): PodFields {
  const container = (name: string) => ({
    name,
    image: random.pick(images),
    resources: { requests: randomRequests(random) },
  });
  const port = {
    containerPort: 80,
    hostPort: 80,
    protocol: random.pick(['TCP', 'UDP']),
    hostIP: random.pick(['', '127.0.0.1', '127.0.0.2']),
  };
  return {
    container: {
      ...container('main'),
      ...(random.chance(0.15) && { ports: [port] }),
      ...(random.chance(0.07) && { resources: { requests: { [gpu]: '1' }, limits: { [gpu]: '1' } } }),
    },
    ...(random.chance(0.3) && {
      initContainers: oneOrTwo(random, (index) => ({
        ...container(`init${index}`),
        ...(random.chance(0.5) && { restartPolicy: 'Always' }),
        ...(random.chance(0.2) && { ports: [{ ...port, hostPort: 81 + index }] }),
      })),
    }),
    ...(random.chance(0.15) && {
      resources: { requests: random.pick<Record<string, string>>([{ cpu: '2100m' }, { memory: '3Gi' }]) },
    }),
  };
}

export function randomPod(random: Random, name: string, fields: PodFields = {}): Pod {
  const nodeAffinity = {
    ...(random.chance(0.15) && {
      requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: oneOrTwo(random, () => nodeTerm(random)) },
    }),
    ...(random.chance(0.2) && {
      preferredDuringSchedulingIgnoredDuringExecution: oneOrTwo(random, () => ({
        weight: random.between(1, 100),
        preference: nodeTerm(random),
      })),
    }),
  };
  const toleration = random.pick([
    { operator: 'Exists' },
    { key: 't0', value: 'v' },
    { key: 't0', value: 'w' },
    { operator: 'Exists', effect: 'NoSchedule' },
  ]);
  const spec: PodFields = {
    ...containers(random),
    affinity: { nodeAffinity, podAffinity: podAffinity(random), podAntiAffinity: podAffinity(random) },
    ...(random.chance(0.08) && { nodeSelector: { [zone]: 'east' } }),
    ...(random.chance(0.4) && { tolerations: [toleration] }),
    ...(random.chance(0.4) && { topologySpreadConstraints: spread(random) }),
    ...fields,
  };
  return pod(name, spec, { namespace: random.chance(0.8) ? 'default' : 'other', labels: randomLabels(random) });
}
