import { readFileSync } from 'node:fs';
import { defaultResourceClaim } from '../../api/resources/defaults/resource.ts';
import type {
  DeviceClaim,
  DeviceClassSpec,
  DeviceRequest,
  ResourceSlice,
} from '../../apimachinery/types/resource-v1.ts';
import {
  deviceclasses,
  namespaces,
  nodes,
  pods,
  resourceclaims,
  resourceslices,
  serviceaccounts,
} from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { cel, driver, exactly, firstAvailable, node, podWithClaims, slice } from './device-objects.ts';

interface ScenarioPod {
  /** The node that its `nodeSelector` insists on. */
  readonly nodeName?: string;
  /** The `spec.devices` of a new claim, or the name of an earlier one: `p<pod>-<claim>`. */
  readonly claims: readonly (DeviceClaim | string)[];
}

/** The pods are created one after the other. The nodes are `n1` (zone a) and `n2` (zone b), and the class `gpu` selects any device. */
interface Scenario {
  readonly slices: readonly ResourceSlice[];
  readonly classes?: Readonly<Record<string, DeviceClassSpec>>;
  readonly pods: readonly ScenarioPod[];
}

/** What kube-scheduler answered to the scenarios. `npm run rig -- differential allocations` writes it. */
export const recordingPath: URL = new URL('allocations.jsonl', import.meta.url);

export const readRecording = (): Record<string, object[]> =>
  Object.fromEntries(
    readFileSync(recordingPath, 'utf8')
      .split('\n')
      .filter(Boolean)
      .map((line) => JSON.parse(line)),
  );

export const withoutWording = (outcomes: readonly object[]): unknown[] =>
  outcomes.map((outcome) => ('pending' in outcome ? 'pending' : outcome));

const of = `device.attributes["${driver}"]`;
const memory = `device.capacity["${driver}"].memory`;
const gpu = (name: string, model: string, numa: number, gibibytes: number, version = '1.0.0') => ({
  name,
  attributes: {
    model: { string: model },
    numa: { int: numa },
    firmware: { version },
    'pci.example.com/fast': { bool: model === 'big' },
  },
  capacity: { memory: { value: `${gibibytes}Gi` } },
});
const four = [
  gpu('a', 'small', 0, 8),
  gpu('b', 'big', 1, 40),
  gpu('c', 'small', 1, 16, '2.1.0'),
  gpu('d', 'big', 0, 80),
];
const local = [slice('one', four)];
const model = (name: string) => ({ selectors: cel(`${of}.model == "${name}"`) });
const all = { allocationMode: 'All' };
const opaque = (setting: string) => ({ opaque: { driver, parameters: { setting } } });
const inZones = (...values: string[]) => ({
  nodeSelectorTerms: [{ matchExpressions: [{ key: 'zone', operator: 'In', values }] }],
});
const inPool = (generation: number, resourceSliceCount: number, nodeName = 'n1') => ({
  nodeName,
  pool: { name: 'pool', generation, resourceSliceCount },
});
const sameNuma = { matchAttribute: `${driver}/numa` };

const wants = (...requests: DeviceRequest[]): ScenarioPod => ({ claims: [{ requests }] });
const on = (nodeName: string, pod: ScenarioPod) => ({ ...pod, nodeName });
const one = wants(exactly('r'));

export const scenarios: Readonly<Record<string, Scenario>> = {
  count: { slices: local, pods: [one, wants(exactly('r', { count: 4 })), wants(exactly('r', { count: 3 })), one] },
  selectors: {
    slices: local,
    pods: [
      wants(exactly('r', { selectors: cel(`${memory}.compareTo(quantity("50Gi")) > 0`) })),
      wants(exactly('r', { selectors: cel(`${of}.firmware.isGreaterThan(semver("2.0.0"))`, `${of}.numa == 1`) })),
      wants(exactly('r', { selectors: cel('cel.bind(pci, device.attributes["pci.example.com"], pci.fast)') })),
      wants(exactly('r', { selectors: cel('has(device.attributes["other.example.com"].x)') })),
      wants(exactly('r', { selectors: cel(`"other.example.com" in device.attributes`) })),
      wants(exactly('r', { selectors: cel(`${of}.?missing.orValue(1) == 1 && device.driver == "${driver}"`) })),
    ],
  },
  'selector-errors': {
    slices: [slice('one', [gpu('a', 'small', 0, 8), 'bare', gpu('c', 'small', 0, 8)])],
    pods: [
      wants(exactly('r', { selectors: cel(`${of}.model`) })),
      wants(exactly('r', model('small'))),
      wants(exactly('r', model('small'))),
    ],
  },
  classes: {
    slices: local,
    classes: { big: model('big') },
    pods: [
      wants(exactly('r', { deviceClassName: 'big', selectors: cel(`${of}.numa == 0`) })),
      wants(exactly('r', { deviceClassName: 'missing' })),
    ],
  },
  all: {
    slices: local,
    pods: [
      wants(exactly('r', { ...all, ...model('none') })),
      wants(exactly('r', { ...all, ...model('big') })),
      wants(exactly('r', all)),
      wants(exactly('r', { ...all, ...model('small') })),
    ],
  },
  backtracking: {
    slices: local,
    pods: [
      {
        claims: [
          { requests: [exactly('any', { count: 2 })] },
          { requests: [exactly('small', { count: 2, ...model('small') })] },
        ],
      },
    ],
  },
  'first-available': {
    slices: local,
    pods: [
      wants(firstAvailable('r', { three: { count: 3, ...model('big') }, one: model('big') })),
      wants(firstAvailable('r', { big: model('big'), small: model('small') }), exactly('s', model('big'))),
      wants(firstAvailable('r', { big: model('big'), two: { count: 2 } })),
    ],
  },
  'match-attribute': {
    slices: local,
    pods: [
      { claims: [{ requests: [exactly('r', { count: 3 })], constraints: [sameNuma] }] },
      { claims: [{ requests: [exactly('r')], constraints: [{ matchAttribute: `${driver}/missing` }] }] },
      {
        claims: [
          {
            requests: [exactly('r'), exactly('s'), exactly('t')],
            constraints: [{ ...sameNuma, requests: ['r', 's'] }],
          },
        ],
      },
    ],
  },
  'subrequest-constraint': {
    slices: local,
    pods: [
      {
        claims: [
          {
            requests: [firstAvailable('r', { big: model('big') }), exactly('s')],
            constraints: [{ ...sameNuma, requests: ['r/big', 's'] }],
          },
        ],
      },
    ],
  },
  'admin-access': {
    slices: local,
    pods: [
      one,
      wants(exactly('r', { ...all, adminAccess: true })),
      wants(exactly('r', { count: 3 })),
      wants(exactly('r', { count: 2, adminAccess: true })),
    ],
  },
  config: {
    slices: local,
    classes: { tuned: { config: [opaque('class')] } },
    pods: [
      {
        claims: [
          {
            requests: [firstAvailable('r', { none: model('none'), any: { deviceClassName: 'tuned' } })],
            config: [
              opaque('all'),
              { requests: ['r/none'], ...opaque('none') },
              { requests: ['r/any'], ...opaque('any') },
              { requests: ['r'], ...opaque('r') },
            ],
          },
        ],
      },
    ],
  },
  generations: {
    slices: [slice('old', ['stale'], inPool(1, 1)), slice('new', ['fresh'], inPool(2, 2))],
    pods: [wants(exactly('r', all)), one, one],
  },
  'duplicate-device': { slices: [slice('one', ['a'], inPool(1, 2)), slice('two', ['a'], inPool(1, 2))], pods: [one] },
  'two-nodes': {
    slices: [slice('one', ['a']), slice('two', ['b', 'c'], { nodeName: 'n2' })],
    pods: [wants(exactly('r', { count: 3 })), wants(exactly('r', { count: 2 })), on('n2', one), one],
  },
  'node-selector': {
    slices: [slice('one', ['a', 'b'], { nodeSelector: inZones('b') })],
    pods: [on('n1', one), wants(exactly('r', { count: 2 }))],
  },
  'all-nodes': {
    slices: [slice('one', ['a'], { allNodes: true })],
    pods: [on('n1', one), on('n2', { claims: ['p0-0'] }), on('n2', one)],
  },
  'per-device-nodes': {
    slices: [
      slice(
        'one',
        [
          { name: 'a', nodeName: 'n2' },
          { name: 'b', nodeSelector: inZones('a') },
        ],
        { perDeviceNodeSelection: true },
      ),
    ],
    pods: [on('n1', one), one],
  },
  shared: { slices: local, pods: [one, { claims: ['p0-0'] }, on('n2', { claims: ['p0-0'] })] },
  'no-requests': { slices: [], pods: [on('n2', { claims: [{}] })] },
  'too-many': { slices: local, pods: [wants(exactly('r', { count: 33 }))] },
  taints: {
    slices: [slice('one', [{ name: 'a', taints: [{ key: 'hot', effect: 'NoSchedule' }] }, 'b'])],
    pods: [one, one, wants(exactly('r', { tolerations: [{ key: 'hot', operator: 'Exists' }] }))],
  },
};

export async function createScenarioNodes(client: ApiClient): Promise<void> {
  for (const [name, zone] of Object.entries({ n1: 'a', n2: 'b' })) {
    // Admission taints a new node.
    await client.update(nodes, { ...(await client.create(nodes, node(name, { zone }))), spec: {} });
  }
}

/** Returns what became of each pod. `settle` resolves when the scheduler has seen all objects. */
export async function runScenario(
  client: ApiClient,
  namespace: string,
  settle: () => Promise<void>,
): Promise<object[]> {
  const { slices, classes = {}, pods: wanted } = scenarios[namespace]!;
  const labels = { 'resource.kubernetes.io/admin-access': 'true' };
  await client.create(namespaces, { metadata: { name: namespace, labels }, spec: {} });
  await client.create(serviceaccounts, { metadata: { namespace, name: 'default' } });
  for (const object of slices) await client.create(resourceslices, object);
  for (const [name, spec] of Object.entries({ gpu: {}, ...classes }))
    await client.create(deviceclasses, { metadata: { name }, spec });

  const outcomes = [];
  for (const [index, { nodeName, claims }] of wanted.entries()) {
    const key = { namespace, name: `p${index}` };
    const names = claims.map((claim, at) => (typeof claim === 'string' ? claim : `${key.name}-${at}`));
    for (const [at, devices] of claims.entries()) {
      if (typeof devices === 'string') continue;
      const claim = { metadata: { namespace, name: names[at]! }, spec: { devices: structuredClone(devices) } };
      defaultResourceClaim(claim);
      await client.create(resourceclaims, claim);
    }
    await settle();
    const nodeSelector: Record<string, string> = nodeName === undefined ? {} : { 'kubernetes.io/hostname': nodeName };
    await client.create(pods, podWithClaims(namespace, key.name, names, { nodeSelector }));
    const { spec, status } = await eventually(
      `${namespace}/${key.name} is tried`,
      async () => {
        const pod = await client.get(pods, key);
        return pod.status?.conditions?.some(({ type }) => type === 'PodScheduled') && pod;
      },
      60_000,
      10,
    );
    if (spec.nodeName === undefined) {
      outcomes.push({ pending: status?.conditions?.[0]?.message });
      await client.delete(pods, key, { gracePeriodSeconds: 0 });
      continue;
    }
    const stored = await Promise.all(names.map((name) => client.get(resourceclaims, { namespace, name })));
    outcomes.push({
      node: spec.nodeName,
      claims: stored.map(({ metadata, status }) => ({
        finalizers: metadata.finalizers,
        devices: status?.allocation?.devices,
        nodeSelector: status?.allocation?.nodeSelector,
        reservedFor: status?.reservedFor?.map(({ resource, name }) => `${resource}/${name}`),
      })),
    });
  }

  for (const claim of (await client.list(resourceclaims, { namespace })).items)
    await client.update(resourceclaims, { ...claim, status: {} }, { subresource: 'status' });
  await client.deleteCollection(resourceslices, {});
  await client.deleteCollection(deviceclasses, {});
  // kube-scheduler 1.34 does not copy a request's tolerations into its results, although the API says so.
  return JSON.parse(JSON.stringify(outcomes, (key, value) => (key === 'tolerations' ? undefined : value)));
}
