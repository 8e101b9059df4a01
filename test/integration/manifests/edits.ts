// Manifests that are edited at random, and what others do to their objects meanwhile.
import * as fc from 'fast-check';

type Choices = Record<string, readonly unknown[]>;

export interface Subject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly resource: string;
  /** The values of each part of the manifest. An edit chooses some parts anew, or leaves them out. */
  readonly parts: Choices;
  /** The parts that an edit may set to null. */
  readonly nullable: readonly string[];
  readonly build: (parts) => object;
  readonly patchType: string;
  readonly patches: readonly object[];
}

const maps = [{}, { a: '1' }, { a: '2', b: '1' }, { c: '1' }];
const variable = (name: string, value: string) => ({ name, value });
const fromField = (name: string) => ({ name, valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } });
const fromSecret = (name: string, more = {}) => ({
  name,
  valueFrom: { secretKeyRef: { name: 's', key: 'k', ...more } },
});
const inPod = (spec: object) => ({ spec: { template: { spec } } });
const inContainer = (fields: object) => inPod({ containers: [{ name: 'app', ...fields }] });

const deployment: Subject = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  resource: 'deployments',
  parts: {
    replicas: [0, 2],
    strategy: [
      {},
      { type: 'Recreate' },
      { type: 'RollingUpdate' },
      { type: 'RollingUpdate', rollingUpdate: { maxSurge: 2 } },
      { rollingUpdate: { maxUnavailable: 0 } },
    ],
    annotations: maps,
    nodeSelector: maps,
    hostNetwork: [true, false],
    tolerations: [[], [{ key: 'a', operator: 'Exists' }], [{ key: 'b', value: '1' }]],
    securityContext: [{}, { runAsUser: 1 }, { runAsUser: 2, seccompProfile: { type: 'RuntimeDefault' } }],
    volumes: [
      [],
      [{ name: 'data' }],
      [{ name: 'data', emptyDir: { sizeLimit: '1Gi' } }],
      [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
      [
        { name: 'config', configMap: { name: 'a' } },
        { name: 'data', hostPath: { path: '/data' } },
      ],
      [
        { name: 'data', emptyDir: {} },
        { name: 'config', secret: { secretName: 'a' } },
      ],
    ],
    sidecar: [
      { name: 'sidecar', image: 'a' },
      { name: 'other', image: 'b', args: ['x'] },
    ],
    args: [[], ['a'], ['b', 'a']],
    env: [
      [],
      [variable('A', '1')],
      [variable('B', '1'), variable('A', '')],
      [fromField('A'), variable('B', '2'), variable('C', '1')],
      [fromSecret('A', { optional: true })],
      [variable('C', '1'), fromSecret('A')],
    ],
    ports: [
      [{ containerPort: 80 }],
      [{ containerPort: 81, name: 'web' }],
      [{ containerPort: 80, protocol: 'UDP', name: 'web' }],
    ],
    resources: [{}, { limits: { cpu: 0.5 } }, { limits: { memory: '1Gi' }, requests: { cpu: '100m' } }],
    readinessProbe: [
      { httpGet: { port: 80 } },
      { tcpSocket: { port: 80 }, periodSeconds: 3 },
      { exec: { command: ['true'] } },
    ],
  },
  nullable: ['replicas', 'strategy', 'annotations', 'nodeSelector', 'volumes', 'env', 'resources', 'readinessProbe'],
  build: ({ replicas, strategy, annotations, sidecar, args, env, ports, resources, readinessProbe, ...pod }) => ({
    spec: {
      replicas,
      strategy,
      selector: { matchLabels: { app: 'a' } },
      template: {
        metadata: { labels: { app: 'a' }, annotations },
        spec: {
          ...pod,
          containers: [{ name: 'app', image: 'a', args, env, ports, resources, readinessProbe }, sidecar ?? []].flat(),
        },
      },
    },
  }),
  patchType: 'strategic-merge-patch+json',
  patches: [
    { spec: { replicas: 5 } },
    { spec: { strategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: 3 } } } },
    { spec: { strategy: { type: 'Recreate', rollingUpdate: null } } },
    { spec: { template: { metadata: { annotations: { restartedAt: 'now', a: '3' } } } } },
    inPod({ nodeSelector: { other: '1' } }),
    inPod({ securityContext: { fsGroup: 7 } }),
    inPod({ containers: [{ name: 'injected', image: 'c' }] }),
    inPod({ volumes: [{ name: 'data', emptyDir: { medium: 'Memory' } }] }),
    inContainer({ image: 'patched' }),
    inContainer({ env: [variable('OTHER', '1')] }),
    inContainer({ env: [{ ...variable('A', '3'), valueFrom: null }] }),
    inContainer({ env: [{ name: 'B', $patch: 'delete' }] }),
    inContainer({ resources: { limits: { cpu: '2' } } }),
    inContainer({ readinessProbe: { timeoutSeconds: 9 } }),
  ],
};

const service: Subject = {
  apiVersion: 'v1',
  kind: 'Service',
  resource: 'services',
  parts: {
    type: ['ClusterIP', 'NodePort', 'LoadBalancer'],
    selector: maps,
    ports: [
      [{ port: 81 }],
      [
        { port: 80, name: 'web', targetPort: 'web' },
        { port: 443, name: 'tls' },
      ],
      [{ port: 80, protocol: 'UDP' }],
    ],
    sessionAffinity: ['ClientIP', 'None'],
    externalTrafficPolicy: ['Local', 'Cluster'],
  },
  nullable: ['type', 'selector', 'sessionAffinity'],
  build: ({ ports = [{ port: 80, name: 'web' }], externalTrafficPolicy, ...spec }) => ({
    spec: { ...spec, ports, ...(spec.type === 'LoadBalancer' && { externalTrafficPolicy }) },
  }),
  patchType: 'strategic-merge-patch+json',
  patches: [
    { spec: { type: 'NodePort' } },
    { spec: { selector: { other: '1' } } },
    { spec: { ports: [{ port: 9090, name: 'metrics' }] } },
    { spec: { ports: [{ port: 80, targetPort: 8080, protocol: 'SCTP' }] } },
  ],
};

const secret: Subject = {
  apiVersion: 'v1',
  kind: 'Secret',
  resource: 'secrets',
  parts: { data: [{}, { a: 'YQ==' }, { a: 'Yg==', b: 'YQ==' }], stringData: maps, labels: maps, annotations: maps },
  nullable: ['data', 'annotations'],
  build: ({ labels = {}, annotations, ...fields }) => ({ metadata: { labels, annotations }, ...fields }),
  patchType: 'merge-patch+json',
  patches: [
    { data: { other: 'YQ==' } },
    { data: { a: 'Yw==', b: null } },
    { metadata: { labels: { a: '3', other: '1' }, annotations: { other: '1' } } },
  ],
};

const widget: Subject = {
  apiVersion: 'example.com/v1',
  kind: 'Widget',
  resource: 'widgets',
  parts: {
    size: [0, 1, 'large'],
    list: [[], [{ name: 'a' }], [{ name: 'b', x: 1 }, { name: 'a' }]],
    map: maps,
    nested: [{ a: { b: 1 } }, { a: { c: [1] }, d: false }, { a: 1 }, 'off'],
  },
  nullable: [],
  build: (spec) => ({ spec }),
  patchType: 'merge-patch+json',
  patches: [
    { spec: { size: 7 } },
    { spec: { list: [{ name: 'c' }] } },
    { spec: { map: { other: '1' }, more: true } },
    { spec: { map: null } },
  ],
};

export const subjects: readonly Subject[] = [deployment, service, secret, widget];

export interface Step {
  /** What somebody else does before the edit. */
  readonly patch: object | undefined;
  readonly manifest: object;
}

/** A null lasts for one step, because the directory differs from kubectl on purpose for one that stays. */
export function historyOf({ parts, nullable, build, patches }: Subject, length: number): fc.Arbitrary<Step[]> {
  const change = (name: string) =>
    fc
      .constantFrom(undefined, ...parts[name]!, ...(nullable.includes(name) ? [null] : []))
      .map((value) => [name, value]);
  const step = fc.record({
    patch: fc.option(fc.constantFrom(...patches), { nil: undefined, freq: 2 }),
    changes: fc.array(fc.constantFrom(...Object.keys(parts)).chain(change), { minLength: 1, maxLength: 5 }),
  });
  return fc.array(step, { minLength: length, maxLength: length }).map((steps) => {
    let chosen = {};
    return steps.map(({ patch, changes }) => {
      chosen = Object.fromEntries([...Object.entries(chosen).filter(([, value]) => value !== null), ...changes]);
      return { patch, manifest: build(chosen) };
    });
  });
}
