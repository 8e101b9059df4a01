import { join } from 'node:path';
import type { Pod, Volume, VolumeMount } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import { defaultImage } from '../images.ts';
import { dataDirectory, driver, namespace } from './storage.ts';

interface Plan {
  /** Each is mounted at `/v/<name>`, or is the device `/v/<name>` if its name ends in `raw`. */
  readonly volumes: readonly Volume[];
  readonly moreMounts?: readonly VolumeMount[];
  readonly fsGroup?: number;
}

const claims = (...names: string[]): Volume[] =>
  names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));

const plans: Readonly<Record<string, Plan>> = {
  sources: {
    volumes: [
      { name: 'map', configMap: { name: 'goes' } },
      { name: 'optional', configMap: { name: 'goes', optional: true } },
      { name: 'secret', secret: { secretName: 'goes' } },
      {
        name: 'key-goes',
        projected: { sources: [{ secret: { name: 'changes', items: [{ key: 'key', path: 'file' }] } }] },
      },
      { name: 'host-path', hostPath: { path: join(dataDirectory, 'host'), type: 'Directory' } },
    ],
  },
  scratch: {
    fsGroup: 2000,
    volumes: [
      { name: 'empty', emptyDir: {} },
      { name: 'memory', emptyDir: { medium: 'Memory' } },
      { name: 'map', configMap: { name: 'changes' } },
    ],
    moreMounts: [
      { name: 'map', mountPath: '/v/one-key', subPath: 'key' },
      { name: 'empty', mountPath: '/v/map/nested' },
    ],
  },
  local: {
    fsGroup: 2000,
    volumes: [
      ...claims('directory', 'disk', 'raw', 'host'),
      { name: 'read-only', persistentVolumeClaim: { claimName: 'read-only', readOnly: true } },
    ],
    moreMounts: [{ name: 'directory', mountPath: '/v/part', subPath: 'part' }],
  },
  moved: { volumes: claims('moved') },
  csi: {
    fsGroup: 2000,
    volumes: [...claims('csi-shared', 'csi-raw', 'csi-read-only'), { name: 'inline', csi: { driver, fsType: 'ext4' } }],
  },
  growing: { volumes: claims('csi-infeasible', 'csi-failing', 'csi-busy', 'csi-many') },
  sharing: {
    fsGroup: 3000,
    volumes: [...claims('directory', 'disk', 'raw', 'csi-shared', 'csi-raw')],
  },
  leaving: { volumes: claims('csi-leaving') },
  arriving: { fsGroup: 2000, volumes: claims('csi-arriving') },
};

export function podNamed(name: string, nodeName: string): Pod {
  const { volumes, moreMounts = [], fsGroup } = plans[name]!;
  const names = (isDevice: boolean) =>
    volumes.map(({ name }) => name).filter((name) => name.endsWith('raw') === isDevice);
  const container = {
    name: 'app',
    image: defaultImage,
    command: ['idle'],
    volumeMounts: [...names(false).map((name) => ({ name, mountPath: `/v/${name}` })), ...moreMounts],
    volumeDevices: names(true).map((name) => ({ name, devicePath: `/v/${name}` })),
  };
  return {
    metadata: { namespace, name },
    spec: {
      nodeName,
      automountServiceAccountToken: false,
      terminationGracePeriodSeconds: 2,
      securityContext: { fsGroup },
      volumes: [...volumes],
      containers: [container],
    },
  };
}
