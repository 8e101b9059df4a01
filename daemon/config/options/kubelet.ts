import type { OptionGroups } from './row.ts';

export const kubeletOptions = {
  Pods: [
    { name: 'maxPods', kind: 'integer', fallback: 110, help: 'maximum number of pods on this node' },
    {
      name: 'offlineStart',
      kind: 'boolean',
      fallback: true,
      help: "keep a checkpoint of this node's pods and their Secrets on disk, and start from it when no server answers",
    },
    {
      name: 'podManifestPath',
      kind: 'path',
      help: 'directory of static pod manifests, such as /etc/kubernetes/manifests',
    },
    {
      name: 'imagesDir',
      kind: 'path',
      help: 'directory of image archives that the node imports at its start and when they change (default: images in the data directory)',
    },
    {
      name: 'podLogsDir',
      kind: 'path',
      help: 'directory for pod logs (default: /var/log/pods, or logs/pods under a custom --data-dir)',
    },
    {
      name: 'allowedUnsafeSysctls',
      kind: 'list',
      fallback: [],
      help: 'unsafe sysctls that pods may set, such as net.core.*',
    },
    {
      name: 'containerRuntimeEndpoint',
      kind: 'string',
      fallback: '',
      help: 'socket of an external CRI v1 runtime; if unset, balsad runs its own containerd',
    },
    {
      name: 'snapshotter',
      kind: 'string',
      fallback: 'overlayfs',
      help: "snapshotter of balsad's containerd; native works on any file system, but copies the image for each container",
    },
    {
      name: 'defaultRuntime',
      kind: 'string',
      fallback: 'runc',
      help: "runtime handler of balsad's containerd for pods without a RuntimeClass, such as crun or nvidia",
    },
    {
      name: 'cgroupDriver',
      kind: 'choice',
      fallback: 'auto',
      choices: ['auto', 'cgroupfs', 'systemd'],
      help: 'cgroup driver of an external runtime that does not report its own, such as containerd 1.x',
    },
    {
      name: 'shutdownGracePeriod',
      kind: 'duration',
      fallback: '0s',
      help: 'how long a shutdown of the host is delayed, through logind, to stop pods; 0s disables it',
    },
    {
      name: 'shutdownGracePeriodCriticalPods',
      kind: 'duration',
      fallback: '0s',
      help: 'the part of --shutdown-grace-period that is kept for critical pods, which stop last',
    },
  ],
  'Resources and eviction': [
    {
      name: 'systemReserved',
      kind: 'map',
      fallback: [],
      help: 'cpu, memory, ephemeral-storage and pid that pods leave to the operating system, such as cpu=200m,memory=512Mi',
    },
    {
      name: 'kubeReserved',
      kind: 'map',
      fallback: [],
      help: 'resources that pods leave to balsad and the container runtime; added to --system-reserved',
    },
    {
      name: 'podMaxPids',
      kind: 'integer',
      fallback: 0,
      help: 'maximum number of processes and threads in a pod; 0 is no limit',
    },
    {
      name: 'evictionHard',
      kind: 'map',
      fallback: [
        'memory.available<100Mi',
        'nodefs.available<10%',
        'nodefs.inodesFree<5%',
        'imagefs.available<15%',
        'imagefs.inodesFree<5%',
        'pid.available<5%',
      ],
      help: 'thresholds below which pods are evicted at once; a signal that is left out has none',
    },
    {
      name: 'evictionSoft',
      kind: 'map',
      fallback: [],
      help: 'thresholds below which pods are evicted after --eviction-soft-grace-period',
    },
    {
      name: 'evictionSoftGracePeriod',
      kind: 'map',
      fallback: [],
      help: 'how long each signal must stay below its soft threshold, such as memory.available=1m30s',
    },
    {
      name: 'evictionMaxPodGracePeriod',
      kind: 'integer',
      fallback: 0,
      help: 'most seconds that a pod gets to stop when it is evicted for a soft threshold',
    },
    {
      name: 'evictionMinimumReclaim',
      kind: 'map',
      fallback: [],
      help: 'how far above its threshold a signal must rise before eviction ends, such as nodefs.available=1Gi',
    },
    {
      name: 'evictionPressureTransitionPeriod',
      kind: 'duration',
      fallback: '5m',
      help: 'how long a pressure condition stays after its signals have recovered',
    },
  ],
  'Images and container logs': [
    {
      name: 'registryAuthFile',
      kind: 'path',
      fallback: '',
      help: "registry logins for all pods of this node, in the format of Docker's config.json",
    },
    {
      name: 'imageCredentialProviderConfig',
      kind: 'path',
      fallback: '',
      help: 'CredentialProviderConfig file, or a directory of them',
    },
    {
      name: 'imageCredentialProviderBinDir',
      kind: 'path',
      fallback: '',
      help: 'directory of the programs that --image-credential-provider-config names',
    },
    {
      name: 'imageGcHighThreshold',
      kind: 'integer',
      fallback: 85,
      help: 'percent of disk usage at which unused images are removed; 100 disables it',
    },
    {
      name: 'imageGcLowThreshold',
      kind: 'integer',
      fallback: 80,
      help: 'percent of disk usage at which their removal ends',
    },
    {
      name: 'minimumImageTtlDuration',
      kind: 'duration',
      fallback: '2m',
      help: 'age below which an unused image is kept',
    },
    {
      name: 'containerLogMaxSize',
      kind: 'string',
      fallback: '10Mi',
      help: "size at which a container's log is rotated",
    },
    {
      name: 'containerLogMaxFiles',
      kind: 'integer',
      fallback: 5,
      help: 'number of log files to keep for a container; at least 2',
    },
  ],
} as const satisfies OptionGroups;
