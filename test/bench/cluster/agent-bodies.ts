// What a simulated agent writes, with the fields of a real one's requests. agent.go fills in the names in braces.

const nodeConditions = (isReady: boolean): object[] =>
  [
    ['MemoryPressure', 'False', 'KubeletHasSufficientMemory', 'kubelet has sufficient memory available'],
    ['DiskPressure', 'False', 'KubeletHasNoDiskPressure', 'kubelet has no disk pressure'],
    ['PIDPressure', 'False', 'KubeletHasSufficientPID', 'kubelet has sufficient PID available'],
    isReady
      ? ['Ready', 'True', 'KubeletReady', 'kubelet is posting ready status']
      : ['Ready', 'False', 'KubeletNotReady', 'container runtime network not ready'],
  ].map(([type, status, reason, message]) => ({
    type,
    status,
    reason,
    message,
    lastHeartbeatTime: '{now}',
    lastTransitionTime: '{now}',
  }));

const capacity = { cpu: '32', memory: '128Gi', pods: '110', 'ephemeral-storage': '250Gi', 'hugepages-2Mi': '0' };
const features = { recursiveReadOnlyMounts: true, userNamespaces: true };
const hash = '{id}'.repeat(4);

export const node: object = {
  metadata: {
    name: '{node}',
    labels: {
      'balsa.io/ingress': 'true',
      'beta.kubernetes.io/arch': 'amd64',
      'beta.kubernetes.io/os': 'linux',
      'kubernetes.io/arch': 'amd64',
      'kubernetes.io/os': 'linux',
      'kubernetes.io/hostname': '{node}',
    },
    annotations: {
      'volumes.kubernetes.io/controller-managed-attach-detach': 'true',
      'balsa.io/local-path-root': '/var/lib/balsa/local-path',
      'balsa.io/pod-routing': '{"mode":"auto","subnets":[],"reached":[]}',
    },
  },
  status: {
    addresses: [
      { type: 'InternalIP', address: '{nodeIP}' },
      { type: 'Hostname', address: '{node}' },
    ],
    capacity,
    allocatable: capacity,
    conditions: nodeConditions(false),
    daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
    nodeInfo: {
      machineID: '{id}{id}',
      systemUUID: '{id}{id}',
      bootID: '{id}{id}',
      kernelVersion: '6.1.0',
      osImage: 'Debian GNU/Linux 12 (bookworm)',
      containerRuntimeVersion: 'containerd://2.1.9',
      kubeletVersion: 'v1.36.0',
      operatingSystem: 'linux',
      architecture: 'amd64',
    },
    images: [1, 2, 3, 4].map((tag) => ({ names: [`balsa.local/app:${tag}`], sizeBytes: 2_000_000 })),
    runtimeHandlers: ['', 'runc'].map((name) => ({ name, features })),
  },
};

export const nodeReady: object = { status: { conditions: nodeConditions(true) } };

export const haproxyReport: object = {
  metadata: {
    annotations: { 'balsa.io/haproxy': '{"ports":{"ingress":[],"gateway":[]},"unavailable":[],"rejected":[]}' },
  },
};

export const csiNode: object = { metadata: { name: '{node}' }, spec: { drivers: [] } };

export const lease: object = {
  metadata: { name: '{node}' },
  spec: { holderIdentity: '{node}', leaseDurationSeconds: 40, renewTime: '{microNow}' },
};

const pod = { apiVersion: 'v1', kind: 'Pod', name: '{pod}', uid: '{uid}' };

export const tokenRequest: object = { spec: { expirationSeconds: 3607, boundObjectRef: pod } };

export const podEvent = (reason: string): object => ({
  metadata: { name: '{pod}.{id}' },
  involvedObject: { ...pod, namespace: '{namespace}', fieldPath: 'spec.containers{c}' },
  reason,
  message: `Container ${reason.toLowerCase()}`,
  type: 'Normal',
  source: { component: 'kubelet', host: '{node}' },
  firstTimestamp: '{now}',
  lastTimestamp: '{now}',
  count: 1,
  reportingComponent: 'kubelet',
  reportingInstance: '{node}',
});

export function podStatus(stage: 'admitted' | 'sandbox' | 'running'): object {
  const [hasSandbox, ready] = [stage !== 'admitted', stage === 'running'];
  const conditions = {
    PodReadyToStartContainers: hasSandbox,
    Initialized: true,
    Ready: ready,
    ContainersReady: ready,
    PodScheduled: true,
  };
  const mountPath = '/var/run/secrets/kubernetes.io/serviceaccount';
  const container = {
    name: 'c',
    image: 'app:1',
    imageID: ready ? `sha256:${'c'.repeat(64)}` : '',
    ready,
    started: ready,
    restartCount: 0,
    state: ready ? { running: { startedAt: '{now}' } } : { waiting: { reason: 'ContainerCreating' } },
    volumeMounts: [{ name: 'kube-api-access', mountPath, readOnly: true, recursiveReadOnly: 'Disabled' }],
    ...(ready && { containerID: `containerd://${hash}`, user: { linux: { uid: 0, gid: 0, supplementalGroups: [0] } } }),
  };
  return {
    metadata: { uid: '{uid}' },
    status: {
      observedGeneration: 1,
      phase: ready ? 'Running' : 'Pending',
      conditions: Object.entries(conditions).map(([type, holds]) => ({
        type,
        status: holds ? 'True' : 'False',
        observedGeneration: 1,
        lastTransitionTime: '{now}',
      })),
      hostIP: '{nodeIP}',
      hostIPs: [{ $patch: 'replace' }, { ip: '{nodeIP}' }],
      ...(hasSandbox && { podIP: '{podIP}', podIPs: [{ $patch: 'replace' }, { ip: '{podIP}' }] }),
      startTime: '{now}',
      containerStatuses: [container],
    },
  };
}

export const podEnded = (phase: 'Running' | 'Succeeded'): object => ({
  metadata: { uid: '{uid}' },
  status: {
    phase,
    conditions: ['PodReadyToStartContainers', 'Ready', 'ContainersReady'].map((type) => ({
      type,
      status: 'False',
      reason: 'PodCompleted',
      lastTransitionTime: '{now}',
    })),
    containerStatuses: [
      {
        name: 'c',
        image: 'app:1',
        imageID: `sha256:${'c'.repeat(64)}`,
        ready: false,
        started: false,
        restartCount: 0,
        state: { terminated: { exitCode: 0, reason: 'Completed', startedAt: '{now}', finishedAt: '{now}' } },
      },
    ],
  },
});
