import { dirname, join } from 'node:path';
import { claim, daemonSet, demoPod, object } from '../../harness/manifests.ts';
import { typeScriptFlags } from '../../harness/typescript-flags.ts';

/** Everything that a cluster needs of a driver, written as its makers write it: paths below /var/lib/kubelet, no more said. */
export const driverName = 'bind.csi.balsa.test';

const project = join(import.meta.dirname, '../../..');

/** Node.js and the project come from the host: there is no image with them. */
const borrowed = [...new Set(['/usr', '/lib', '/lib64', '/bin', dirname(dirname(process.execPath)), project])];
const borrowedVolumes = borrowed.map((path, i) => ({ name: `host-${i}`, hostPath: { path } }));
const borrowedMounts = borrowed.map((path, i) => ({ name: `host-${i}`, mountPath: path, readOnly: true }));

/** `data`: a directory that all nodes reach. */
function nodePart(data: string): object {
  const program = [process.execPath, ...typeScriptFlags, `${project}/test/integration/storage/csi-driver.ts`];
  const socketDirectory = `/var/lib/kubelet/plugins/${driverName}`;
  const container = {
    securityContext: { privileged: true },
    command: [...program, driverName, '$(NODE_NAME)', '/csi', socketDirectory, '/registration', '/csi-data'],
    lifecycle: { preStop: { exec: { command: ['sh', '-c', 'cat /proc/mounts > /csi-data/$NODE_NAME.mounts'] } } },
    env: [{ name: 'NODE_NAME', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }],
    volumeMounts: [
      ...borrowedMounts,
      { name: 'socket-dir', mountPath: '/csi' },
      { name: 'registration-dir', mountPath: '/registration' },
      { name: 'mountpoint-dir', mountPath: '/var/lib/kubelet/pods', mountPropagation: 'Bidirectional' },
      { name: 'plugins-dir', mountPath: '/var/lib/kubelet/plugins', mountPropagation: 'Bidirectional' },
      { name: 'data', mountPath: '/csi-data' },
      { name: 'tmp', mountPath: '/tmp' },
    ],
  };
  const volumes = [
    ...borrowedVolumes,
    { name: 'socket-dir', hostPath: { path: socketDirectory, type: 'DirectoryOrCreate' } },
    { name: 'registration-dir', hostPath: { path: '/var/lib/kubelet/plugins_registry', type: 'Directory' } },
    { name: 'mountpoint-dir', hostPath: { path: '/var/lib/kubelet/pods', type: 'DirectoryOrCreate' } },
    { name: 'plugins-dir', hostPath: { path: '/var/lib/kubelet/plugins', type: 'Directory' } },
    { name: 'data', hostPath: { path: data, type: 'DirectoryOrCreate' } },
    { name: 'tmp', emptyDir: {} },
  ];
  const set = daemonSet('csi-node', { terminationGracePeriodSeconds: 5, container, volumes });
  return { ...set, metadata: { ...set.metadata, namespace: 'kube-system' } };
}

const driver = object('storage.k8s.io/v1', 'CSIDriver', driverName, {
  spec: {
    podInfoOnMount: true,
    tokenRequests: [{ audience: 'vault' }],
    fsGroupPolicy: 'File',
    volumeLifecycleModes: ['Persistent', 'Ephemeral'],
  },
});

const storageClass = object('storage.k8s.io/v1', 'StorageClass', 'bind', {
  provisioner: driverName,
  volumeBindingMode: 'WaitForFirstConsumer',
});

export const driverObjects = (data: string): object[] => [driver, storageClass, nodePart(data)];

const sharedDevice = { volumeMode: 'Block', accessModes: ['ReadWriteMany'] };
const rawVolume = object('v1', 'PersistentVolume', 'raw', {
  spec: {
    ...sharedDevice,
    claimRef: { namespace: 'default', name: 'raw' },
    capacity: { storage: '1Gi' },
    persistentVolumeReclaimPolicy: 'Retain',
    csi: { driver: driverName, volumeHandle: 'volume-raw' },
  },
});

/** A pod of a certain node, with a volume of its claim, one that is a device, and one that is written in the pod. */
export const consumer = (name: string, nodeName: string): object[] => [
  claim('data', { storageClassName: 'bind' }),
  claim('raw', { ...sharedDevice, storageClassName: '', volumeName: 'raw' }),
  rawVolume,
  demoPod(name, {
    nodeSelector: { 'kubernetes.io/hostname': nodeName },
    securityContext: { fsGroup: 4321 },
    container: {
      volumeMounts: [
        { name: 'data', mountPath: '/data' },
        { name: 'scratch', mountPath: '/scratch' },
      ],
      volumeDevices: [{ name: 'raw', devicePath: '/dev/raw' }],
    },
    volumes: [
      { name: 'data', persistentVolumeClaim: { claimName: 'data' } },
      { name: 'raw', persistentVolumeClaim: { claimName: 'raw' } },
      { name: 'scratch', csi: { driver: driverName, volumeAttributes: { purpose: 'scratch' } } },
    ],
  }),
];

/** What the driver's provisioner makes for a claim. */
export const provisioned = (claimUid: string): object => ({
  apiVersion: 'v1',
  kind: 'PersistentVolume',
  metadata: { name: `pvc-${claimUid}`, annotations: { 'pv.kubernetes.io/provisioned-by': driverName } },
  spec: {
    capacity: { storage: '1Gi' },
    accessModes: ['ReadWriteOnce'],
    persistentVolumeReclaimPolicy: 'Delete',
    storageClassName: 'bind',
    claimRef: { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace: 'default', name: 'data', uid: claimUid },
    csi: { driver: driverName, volumeHandle: 'volume-1', volumeAttributes: { made: 'by the test' } },
    nodeAffinity: {
      required: {
        nodeSelectorTerms: [
          { matchExpressions: [{ key: `topology.${driverName}/rack`, operator: 'In', values: ['r1'] }] },
        ],
      },
    },
  },
});
