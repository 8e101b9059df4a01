// The directories, disks and CSI driver behind the volumes, and their objects in the API.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { PersistentVolumeSpec } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import {
  configmaps,
  csidrivers,
  csinodes,
  persistentvolumeclaims,
  persistentvolumes,
  secrets,
  storageclasses,
} from '../../../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../../../daemon/lib/testing/eventually.ts';
import type { Scope } from '../../../../bench/common/clean-up.ts';
import { startServer } from '../../../../bench/common/processes.ts';
import { typeScriptFlags } from '../../../../harness/typescript-flags.ts';
import type { Lab } from '../lab.ts';

export const namespace = 'default';
export const driver = 'csi.test';
/** Has a directory for each volume. The lab has a /var/lib of its own. */
export const dataDirectory = '/var/lib/volumes';
export const kubeletRoot = (lab: Lab): string => join(lab.directory, 'data/kubelet');

const local = (name: string) => ({ local: { path: join(dataDirectory, name) } });
const csi = (volumeHandle: string) => ({ csi: { driver, volumeHandle, fsType: 'ext4', volumeAttributes: { a: 'b' } } });

/** Each has a claim of the same name. */
const volumes: Readonly<Record<string, PersistentVolumeSpec>> = {
  directory: local('directory'),
  'read-only': local('read-only'),
  moved: local('moved'),
  disk: local('disk.device'),
  raw: { ...local('raw.device'), volumeMode: 'Block' },
  host: { hostPath: { path: join(dataDirectory, 'host') } },
  'csi-shared': { ...csi('csi-shared'), mountOptions: ['noatime'] },
  'csi-read-only': { csi: { ...csi('csi-read-only').csi, readOnly: true } },
  'csi-raw': { ...csi('csi-raw'), volumeMode: 'Block' },
  'csi-many': { ...csi('csi-many'), accessModes: ['ReadWriteMany'] },
  ...Object.fromEntries(
    ['csi-infeasible', 'csi-failing', 'csi-busy', 'csi-arriving', 'csi-leaving'].map((name) => [name, csi(name)]),
  ),
};

function makeDevice(scope: Scope, name: string): void {
  const image = join(dataDirectory, `${name}.image`);
  execFileSync('mkfs.ext4', ['-q', '-O', '^has_journal', '-d', join(dataDirectory, name), image, '2m']);
  const device = execFileSync('losetup', ['--find', '--show', image], { encoding: 'utf8' }).trim();
  scope.teardown(() => void execFileSync('losetup', ['--detach', device]));
  symlinkSync(device, join(dataDirectory, `${name}.device`));
}

async function startDriver(scope: Scope, lab: Lab): Promise<void> {
  const { name = '' } = lab.node.metadata;
  const spec = { attachRequired: false, podInfoOnMount: true, volumeLifecycleModes: ['Persistent', 'Ephemeral'] };
  await lab.client.create(csidrivers, { metadata: { name: driver }, spec });
  const program = join(import.meta.dirname, '../../../../integration/storage/csi-driver.ts');
  const directories = [lab.directory, lab.directory, join(kubeletRoot(lab), 'plugins_registry'), dataDirectory];
  const server = await startServer(
    process.execPath,
    [...typeScriptFlags, program, driver, name, ...directories],
    lab.directory,
    driver,
  );
  scope.teardown(() => server.stop());
  await eventually(
    'the driver has registered',
    async () => (await lab.client.get(csinodes, { name })).spec.drivers.length > 0,
  );
}

/** The calls that the driver has got, oldest first. */
export const driverCalls = (lab: Lab): { method: string; volumeId?: string; targetPath?: string }[] =>
  (readFileSync(join(lab.directory, `${driver}.log`), 'utf8').match(/^\{.*\n/gm) ?? []).map((line) => JSON.parse(line));

/** `fault`: the name of a gRPC status, `silence`, or empty for none. */
export const setDriverFault = (volume: string, method: string, fault: string): void =>
  writeFileSync(join(dataDirectory, `${volume}.${method}`), fault);

export async function prepareStorage(scope: Scope, lab: Lab): Promise<void> {
  const { client } = lab;
  const storageClassName = 'growing';
  await client.create(storageclasses, {
    metadata: { name: storageClassName },
    provisioner: driver,
    allowVolumeExpansion: true,
  });
  const anyNode = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] };
  for (const [name, source] of Object.entries(volumes)) {
    mkdirSync(join(dataDirectory, name), { recursive: true });
    writeFileSync(join(dataDirectory, name, 'file'), name);
    const { accessModes = ['ReadWriteOnce'], volumeMode = 'Filesystem' } = source;
    const capacity = { storage: '1Mi' };
    await client.create(persistentvolumes, {
      metadata: { name: `pv-${name}` },
      spec: {
        ...source,
        storageClassName,
        accessModes,
        capacity,
        nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
      },
    });
    await client.create(persistentvolumeclaims, {
      metadata: { namespace, name },
      spec: { storageClassName, volumeName: `pv-${name}`, accessModes, volumeMode, resources: { requests: capacity } },
    });
  }
  for (const name of ['disk', 'raw', 'csi-raw']) makeDevice(scope, name);
  for (const name of ['goes', 'changes']) {
    await client.create(configmaps, { metadata: { namespace, name }, data: { key: 'first' } });
    await client.create(secrets, { metadata: { namespace, name }, stringData: { key: 'first' } });
  }
  await startDriver(scope, lab);
}
