// What an agent, a tenant or a tenant's operator may write, each as a well-formed sample of something in trouble.

import { readFileSync } from 'node:fs';
import { diagnosed } from '../../../ctl/why/testing/diagnosed.ts';
import type { DiagnosisReason } from '../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import { agent } from './cluster.ts';
import { Embedded } from './values.ts';

export interface Input {
  readonly name: string;
  /** A node's name, `tenant`, or `operator` for the status of a tenant's object. */
  readonly writer: string;
  /** `create`, a merge `patch` of `path`, or the `answer` of the kubelet at `path`. */
  readonly verb: 'create' | 'patch' | 'answer';
  readonly path: string;
  readonly sample: unknown;
  /** The HTTP status of an `answer`, unless it is 200. */
  readonly code?: number;
  /** Of `create`: added to the sample, and never changed. */
  readonly identity?: { readonly apiVersion: string; readonly kind: string; readonly name: string };
  /** The API checks no type, as in a custom resource without a schema. */
  readonly isUntyped?: boolean;
}

/** Stands for the UID of the object of that name, in any sample. */
export const uidPattern = /uid-of-([a-z0-9-]+\/[a-z0-9-]+)/gi;

const time = '2026-01-01T00:00:00Z';
const microTime = '2026-01-01T00:00:00.000000Z';
export const volumePath = '/v/pvc-1_shop_data';

/** These have no schema here, so `why` may give up on one, or show its fields as they are. */
export const customKinds = /(widget|gateway|httproute|certificate)[./]/;

export const pluralOf = (kind: string): string => `${kind.toLowerCase().replace(/s$/, 'se').replace(/cy$/, 'cie')}s`;

const pathOf = (apiVersion: string, kind: string): string =>
  `${apiVersion === 'v1' ? '/api' : '/apis'}/${apiVersion}/namespaces/shop/${pluralOf(kind)}`;

const condition = (type: string, status: string, reason = 'Reason') => ({
  ...{ type, status, reason, message: 'a message', lastTransitionTime: time },
});

export const nodeStatus = (address: string) => ({
  conditions: [
    { ...condition('Ready', 'True'), lastHeartbeatTime: time },
    { ...condition('ComponentsDegraded', 'False'), lastHeartbeatTime: time },
  ],
  addresses: [{ type: 'InternalIP', address }],
  daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
  capacity: { cpu: '4', memory: '8Gi', pods: '110' },
  allocatable: { cpu: '4', memory: '8Gi', pods: '110' },
  nodeInfo: { kubeletVersion: 'v1.36.0', osImage: 'Debian', kernelVersion: '6.1', architecture: 'amd64' },
});

function annotation(key: string, value: unknown, node = agent.name): Input {
  const sample = { metadata: { annotations: { [key]: typeof value === 'string' ? value : new Embedded(value) } } };
  const name = node === agent.name ? key : `${key} of ${node}`;
  return { name, writer: node, verb: 'patch', path: `/api/v1/nodes/${node}`, sample };
}

const components = {
  total: 12,
  holdsSuccessors: true,
  components: [
    { name: 'dns', state: 'unhealthy', restarts: 1, message: 'a: b', cause: 'a', neededNode: 'a', isOfLeader: true },
    { name: 'space', state: 'running', restarts: 0, message: 'full', kind: 'DiskFilling', cause: 'full' },
  ],
};

/** The keys of docs/internals/trusted-inputs.md that `writer` may put on `kind`, so that a new key is tried too. */
function documentedKeys(kind: RegExp, writer: RegExp): Record<string, string> {
  const page = readFileSync(new URL('../../../docs/internals/trusted-inputs.md', import.meta.url), 'utf8');
  const keys = page
    .split('\n')
    .map((line) => line.split('|'))
    .filter(([, , on = '', by = '']) => kind.test(on) && writer.test(by))
    .flatMap(([, cell = '']) => cell.match(/(?<=`)[a-z0-9.-]+\/[\w.-]+(?=`)/g) ?? []);
  return Object.fromEntries(keys.map((key) => [key, 'true']));
}

/** Sets one of many keys, because most of them exclude one another. */
export const someKeys = {
  node: Object.keys(documentedKeys(/Node/, /node/)),
  tenant: Object.keys(documentedKeys(/./, /user/)),
};

const ofAgent = (name: string, path: string, sample: unknown, verb: Input['verb'] = 'patch'): Input => ({
  ...{ name, writer: agent.name, verb, path, sample },
  isUntyped: verb === 'answer',
});

function object(apiVersion: string, kind: string, name: string, fields: object, status?: object): Input[] {
  const path = pathOf(apiVersion, kind);
  const isUntyped = /gateway|cert-manager|example/.test(apiVersion);
  const sample = { metadata: { labels: { app: 'web' }, annotations: {} }, ...fields };
  const identity = { apiVersion, kind, name };
  const created: Input = {
    name: `${kind} ${name}`,
    writer: 'tenant',
    verb: 'create',
    path,
    sample,
    identity,
    isUntyped,
  };
  if (status === undefined) return [created];

  const writer = kind === 'Pod' && 'nodeName' in (fields as { spec: object }).spec ? agent.name : 'operator';
  const written = { name: `status of ${kind} ${name}`, writer, path: `${path}/${name}/status`, sample: { status } };
  return [created, { ...written, verb: 'patch', isUntyped }];
}

const ownedBy = (apiVersion: string, kind: string, name: string) => ({
  labels: { app: 'web' },
  annotations: {},
  ownerReferences: [{ apiVersion, kind, name, uid: `uid-of-${kind}/${name}`, controller: true }],
});

const container = {
  name: 'main',
  image: 'example.com/web:1',
  command: ['/web', '--port=80'],
  ports: [{ name: 'http', containerPort: 80 }],
  env: [
    { name: 'DATABASE_URL', value: 'postgres://db.shop:5432/db' },
    { name: 'KEY', valueFrom: { configMapKeyRef: { name: 'settings', key: 'key' } } },
  ],
  resources: { requests: { cpu: '100m', memory: '64Mi' }, limits: { memory: '64Mi' } },
  readinessProbe: { httpGet: { path: '/', port: 'http' }, periodSeconds: 10 },
  volumeMounts: [{ name: 'data', mountPath: '/data' }],
};
const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
const boundSpec = { nodeName: agent.name, containers: [container], volumes };
const smallSpec = { containers: [{ name: 'main', image: 'web:1' }] };
const template = { metadata: { labels: { app: 'web' } }, spec: smallSpec };
const selector = { matchLabels: { app: 'web' }, matchExpressions: [{ key: 'app', operator: 'In', values: ['web'] }] };
const jobSpec = { backoffLimit: 1, template: { spec: { ...smallSpec, restartPolicy: 'Never' } } };
const ended = { exitCode: 137, reason: 'OOMKilled', message: 'a message', startedAt: time, finishedAt: time };
const diagnosis = (type: string, reason: DiagnosisReason) =>
  diagnosed(type, { reason, field: 'resources.limits.memory' }, time);

const podStatus = (phase: string, state: object, ...conditions: object[]) => ({
  phase,
  podIP: '10.42.0.5',
  podIPs: [{ ip: '10.42.0.5' }],
  startTime: time,
  conditions: [condition('Ready', 'False'), ...conditions],
  containerStatuses: [
    {
      ...{ name: 'main', image: 'web:1', imageID: 'web@sha256:0', containerID: 'containerd://0' },
      ...{ ready: false, started: true, restartCount: 5, state, lastState: { terminated: ended } },
    },
  ],
});

const event = (kind: string, name: string, reason: string, namespace?: string) => ({
  metadata: {},
  involvedObject: { apiVersion: 'v1', kind, name, namespace, uid: `uid-of-${kind}/${name}`, fieldPath: 'spec' },
  ...{ type: 'Warning', reason, message: 'a message', count: 3, firstTimestamp: time, lastTimestamp: time },
  source: { component: 'kubelet', host: agent.name },
});

const use = { cpu: { usageNanoCores: 1e6 }, memory: { workingSetBytes: 1e6 } };
const backend = { service: { name: 'web', port: { number: 80 } } };
const gatewayApi = 'gateway.networking.k8s.io/v1';

export const otherAgents = ['agent-2', 'agent-3'];

export const inputs: readonly Input[] = [
  ofAgent('status of the Node', '/api/v1/nodes/agent/status', {
    status: {
      ...nodeStatus(agent.ip),
      conditions: [
        ...nodeStatus(agent.ip).conditions,
        ...['DiskPressure', 'KernelDeadlock', 'PodNetworkDegraded'].map((type) => condition(type, 'True')),
      ],
      images: [{ names: ['web:1'], sizeBytes: 1000 }],
    },
  }),
  {
    ...ofAgent('status of a lost Node', '/api/v1/nodes/agent-lost/status', {
      status: {
        ...nodeStatus('198.18.0.9'),
        conditions: [condition('Ready', 'Unknown'), condition('HeartbeatLost', 'True', 'MachineUnreachable')],
      },
    }),
    writer: 'agent-lost',
  },
  ofAgent('labels of the Node', '/api/v1/nodes/agent', {
    metadata: {
      labels: { 'kubernetes.io/hostname': 'agent', 'topology.kubernetes.io/zone': 'a', 'balsa.io/ingress': 'true' },
    },
  }),
  ...[agent.name, ...otherAgents].map((node) => annotation('balsa.io/components', components, node)),
  annotation('balsa.io/setting-overrides', 'its own --max-pods'),
  annotation('balsa.io/losses', [time, time, time].join()),
  annotation('balsa.io/drbd', 'it lacks the module'),
  annotation('balsa.io/volume-trash', 't0000001'),
  annotation('balsa.io/local-path-root', '/v'),
  annotation('balsa.io/local-path-room', [{ directories: ['/v'], freeBytes: 1000, fault: 'is read-only' }]),
  annotation('balsa.io/orphaned-volumes', ['/v/pvc-2_shop_old'], 'agent-2'),
  annotation('balsa.io/orphaned-volume-generations', { '/v/pvc-2_shop_old': 3 }, 'agent-2'),
  annotation('balsa.io/volume-leftovers', ['/v/pvc-1.abc']),
  annotation('balsa.io/pod-routing', { mode: 'auto', subnets: ['10.0.0.0/24'], reached: [], reachedRuns: ['a-b'] }),
  annotation('balsa.io/haproxy', {
    ...{ ports: { ingress: [80], gateway: [80] }, ingressPorts: { http: 80, https: 443 }, bindAddresses: [agent.ip] },
    ...{ sockets: ['a'], unavailable: [81], rejected: ['shop/web'], challenges: ['a'] },
    conflicts: [{ key: 'shop/web', message: 'a message', isTotal: true }],
  }),
  ofAgent('Lease', '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/agent', {
    spec: { holderIdentity: 'agent', leaseDurationSeconds: 600, renewTime: microTime },
  }),

  ...object('v1', 'ConfigMap', 'settings', { data: { key: 'http://db.shop:5432' } }),
  ...object('v1', 'Secret', 'tls', { type: 'kubernetes.io/tls', data: { 'tls.crt': 'YQ==', 'tls.key': 'YQ==' } }),
  ...object('v1', 'ResourceQuota', 'quota', { spec: { hard: { 'count/secrets': '10' } } }).map((one) => ({
    ...one,
    writer: 'operator',
  })),
  ...object(
    'v1',
    'PersistentVolumeClaim',
    'data',
    { spec: { accessModes: ['ReadWriteOnce'], volumeName: 'pvc-1', resources: { requests: { storage: '1Gi' } } } },
    { phase: 'Bound', capacity: { storage: '1Gi' }, conditions: [condition('FileSystemResizePending', 'True')] },
  ),
  ...object(
    'apps/v1',
    'Deployment',
    'web',
    { spec: { replicas: 2, selector, template, progressDeadlineSeconds: 60, minReadySeconds: 1 } },
    { replicas: 2, observedGeneration: 1, conditions: [condition('Progressing', 'False', 'ProgressDeadlineExceeded')] },
  ),
  ...object(
    'apps/v1',
    'ReplicaSet',
    'web-1',
    { metadata: ownedBy('apps/v1', 'Deployment', 'web'), spec: { replicas: 2, selector, template } },
    { replicas: 1, conditions: [condition('ReplicaFailure', 'True', 'FailedCreate')] },
  ),
  ...object(
    'apps/v1',
    'StatefulSet',
    'db',
    { spec: { replicas: 2, serviceName: 'db', selector, template, ordinals: { start: 0 } } },
    { replicas: 1, observedGeneration: 1, currentRevision: 'a', updateRevision: 'b' },
  ),
  ...object('apps/v1', 'DaemonSet', 'daemon', { spec: { selector, template } }, { desiredNumberScheduled: 2 }),
  ...object(
    'batch/v1',
    'CronJob',
    'nightly',
    {
      spec: {
        ...{ schedule: '* * * * *', timeZone: 'Etc/UTC', concurrencyPolicy: 'Forbid', startingDeadlineSeconds: 60 },
        jobTemplate: { spec: jobSpec },
      },
    },
    { lastScheduleTime: time, active: [{ name: 'nightly-1', uid: 'uid-of-Job/nightly-1' }] },
  ),
  ...object(
    'batch/v1',
    'Job',
    'nightly-1',
    { metadata: ownedBy('batch/v1', 'CronJob', 'nightly'), spec: { ...jobSpec, activeDeadlineSeconds: 60 } },
    { startTime: time, failed: 2, conditions: [condition('FailureTarget', 'True'), condition('Failed', 'True')] },
  ),
  ...object(
    'example.com/v1',
    'Widget',
    'widget',
    { spec: { replicas: 1 } },
    { phase: 'Failed', observedGeneration: 1, conditions: [condition('Ready', 'False')] },
  ),
  ...object(
    'v1',
    'Pod',
    'crashing',
    { metadata: ownedBy('apps/v1', 'ReplicaSet', 'web-1'), spec: boundSpec },
    podStatus(
      'Running',
      { waiting: { reason: 'CrashLoopBackOff', message: 'back-off 10s' } },
      ...diagnosis('main.balsa.io/LimitReached', 'MemoryLimitReached'),
      condition('main.balsa.io/KeepsCrashing', 'True', 'OOMKilled'),
    ),
  ),
  ...object(
    'v1',
    'Pod',
    'unready',
    { metadata: ownedBy('example.com/v1', 'Widget', 'widget'), spec: boundSpec },
    podStatus(
      'Running',
      { running: { startedAt: time } },
      ...diagnosis('main.balsa.io/ProbeFailed', 'ConnectionRefused'),
      condition('data.balsa.io/LowOnSpace', 'True', 'Full'),
    ),
  ),
  ...object(
    'v1',
    'Pod',
    'evicted',
    { spec: { ...smallSpec, nodeName: agent.name } },
    {
      ...podStatus('Failed', { terminated: ended }, ...diagnosis('balsa.io/EndedByNode', 'StorageLimitExceeded')),
      ...{ reason: 'Evicted', message: 'a message' },
    },
  ),
  ...object('v1', 'Pod', 'stranded', { spec: { ...smallSpec, nodeName: 'agent-lost' } }),
  ...object(
    'v1',
    'Pod',
    'pending',
    {
      spec: {
        ...{ containers: [container], volumes, nodeSelector: { disk: 'ssd' } },
        tolerations: [{ key: 'a', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 1 }],
        topologySpreadConstraints: [
          { maxSkew: 1, topologyKey: 'zone', whenUnsatisfiable: 'DoNotSchedule', labelSelector: selector },
        ],
      },
    },
    { phase: 'Pending', conditions: [condition('PodScheduled', 'False', 'Unschedulable')] },
  ),
  ...object('v1', 'Service', 'web', {
    spec: { selector: { app: 'web' }, ports: [{ name: 'http', port: 80, targetPort: 'http' }] },
  }),
  ...object('v1', 'Service', 'db', { spec: { type: 'ExternalName', externalName: 'db.example.com' } }),
  ...object('networking.k8s.io/v1', 'Ingress', 'web', {
    spec: {
      tls: [{ hosts: ['shop.example.com'], secretName: 'tls' }],
      rules: [{ host: 'shop.example.com', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }],
    },
  }),
  ...object('networking.k8s.io/v1', 'NetworkPolicy', 'web', {
    spec: { podSelector: selector, ingress: [{ from: [{ ipBlock: { cidr: '10.0.0.0/8' } }], ports: [{ port: 80 }] }] },
  }),
  ...object(
    'autoscaling/v2',
    'HorizontalPodAutoscaler',
    'web',
    { spec: { scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' }, maxReplicas: 3 } },
    { desiredReplicas: 1, conditions: [condition('ScalingActive', 'False', 'FailedGetResourceMetric')] },
  ),
  ...object(
    gatewayApi,
    'Gateway',
    'web',
    {
      spec: {
        gatewayClassName: 'balsa',
        listeners: [
          { name: 'a', port: 443, protocol: 'HTTPS', tls: { certificateRefs: [{ name: 'tls', namespace: 'shop' }] } },
        ],
      },
    },
    { conditions: [condition('Programmed', 'False')] },
  ),
  ...object(
    gatewayApi,
    'HTTPRoute',
    'web',
    {
      spec: {
        parentRefs: [{ name: 'web' }],
        hostnames: ['shop.example.com'],
        rules: [{ filters: [{ type: 'A' }], backendRefs: [{ name: 'web', namespace: 'shop', port: 81, weight: 1 }] }],
      },
    },
    { parents: [{ parentRef: { name: 'web' }, conditions: [condition('Accepted', 'False')] }] },
  ),
  ...object(
    'cert-manager.io/v1',
    'Certificate',
    'web',
    { spec: { secretName: 'tls', issuerRef: { name: 'a' } } },
    { notBefore: time, notAfter: time, renewalTime: time, conditions: [condition('Ready', 'False')] },
  ),
  ...object('v1', 'Event', 'of-tenant', event('Pod', 'unready', 'Unhealthy', 'shop')),
  ...object('v1', 'Event', 'of-agent', {
    ...event('Pod', 'crashing', 'BackOff', 'shop'),
    series: { count: 2, lastObservedTime: microTime },
  }).map((one) => ({ ...one, writer: agent.name })),

  ofAgent('report on a replicated volume', '/api/v1/persistentvolumes/pvc-1/status', {
    metadata: {
      annotations: {
        'balsa.io/copy-00000000': new Embedded({
          device: {
            ...{ role: 'Primary', disk: 'UpToDate', connection: 'Syncing', peerRole: 'Secondary' },
            ...{ peerDisk: 'Inconsistent', isSuspended: false },
          },
          ...{ decisionsOnDisk: 2, imageBytes: 1000, syncedPercent: 40, problem: 'a problem' },
          verified: { at: time, differingBytes: 4096 },
        }),
      },
    },
  }),
  ofAgent('status of a volume', '/api/v1/persistentvolumes/pvc-2/status', {
    metadata: { annotations: { 'balsa.io/directory-generation': '2' } },
    status: { reason: 'VolumeMissing', message: 'a message' },
  }),

  ofAgent('log', '/containerLogs', 'Error: connect ECONNREFUSED db.shop:5432', 'answer'),
  ofAgent(
    'stats/summary',
    '/stats/summary',
    { node: use, pods: [{ podRef: { namespace: 'shop', name: 'unready' }, containers: [{ name: 'main', ...use }] }] },
    'answer',
  ),
  ofAgent(
    'stats/history',
    '/stats/history',
    {
      samples: [
        [1, 2, 3, 4],
        [61, 2, 3, 4],
      ],
      diskBytes: 1000,
    },
    'answer',
  ),
  ofAgent(
    'stats/volumes',
    '/stats/volumes',
    { volumes: [{ path: volumePath, time, usedBytes: 1, inodesUsed: 1, availableBytes: 1 }] },
    'answer',
  ),
  ofAgent(
    'trash',
    '/volume-jobs',
    {
      state: 'Done',
      result: {
        entries: [
          {
            ...{ id: 't0000001', cause: 'Deleted', time, volume: 'pvc-3', path: '/v/a', namespace: 'shop', claim: 'a' },
            ...{ size: '1Gi', storageClass: 'a', accessModes: ['ReadWriteOnce'], usedBytes: 1, claimRecord: '{}' },
            restore: { id: 'a', groupSize: 2 },
          },
        ],
        hasMore: false,
        unreadable: [],
      },
    },
    'answer',
  ),
  ...['/healthz', '/kept-logs'].map((path) => ({
    ...ofAgent(
      `error at ${path}`,
      path,
      { kind: 'Status', code: 500, reason: 'Reason', message: 'a message' },
      'answer',
    ),
    code: 500,
  })),
];
