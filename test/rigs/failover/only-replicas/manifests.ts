// The objects of one application, as public repositories write them: one replica, and no annotation or toleration.
import { chmodSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { workload } from '../../../../daemon/apimachinery/testing/objects.ts';
import type { TestNode } from '../../../harness/test-node.ts';
import type { Nas } from './nas.ts';
import type { Strategy } from './plan.ts';
import type { Program } from './program.ts';

export interface Application {
  /** Of all its objects, and of its directory. */
  readonly name: string;
  readonly program: Program;
  readonly strategy: Strategy;
  /** The node port or host port. */
  readonly port: number;
  readonly home: TestNode;
}

export interface Storage {
  readonly nas: Nas;
  /** Kubernetes' own programs have none. */
  readonly hasProvisioner: boolean;
}

const size = { storage: '1Gi' };

function makeDirectory(path: string): string {
  mkdirSync(path);
  chmodSync(path, 0o777);
  return path;
}

/** Returns what k3s's local-path provisioner would write into a PersistentVolume. */
function localSource({ name, home }: Application): object {
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [home.name] }];
  return {
    local: { path: makeDirectory(join(home.dataDir, name)) },
    nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
  };
}

function claimObjects(application: Application, { nas, hasProvisioner }: Storage): object[] {
  const { name, program } = application;
  const isShared = program.storage === 'NFS claim';
  const accessModes = [isShared ? 'ReadWriteMany' : 'ReadWriteOnce'];
  const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name } };
  const claimSpec = { accessModes, resources: { requests: size } };
  if (!isShared && hasProvisioner) return [{ ...claim, spec: claimSpec }];

  const source = isShared
    ? { nfs: { server: nas.address, path: makeDirectory(join(nas.path, name)) } }
    : localSource(application);
  return [
    {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name },
      spec: { accessModes, capacity: size, claimRef: { namespace: 'default', name }, ...source },
    },
    { ...claim, spec: { ...claimSpec, storageClassName: '' } },
  ];
}

/** Also makes the directory of a volume that no provisioner makes. */
export function objectsOf(application: Application, storage: Storage): object[] {
  const { name, program, strategy, port } = application;
  const hasClaim = program.storage !== 'memory';
  const podWithClaim = {
    ...program.pod,
    container: { ...program.pod.container, volumeMounts: [{ name: 'data', mountPath: '/data' }] },
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: name } }],
  };
  const deployment = workload(name, { strategy: { type: strategy } }, hasClaim ? podWithClaim : program.pod);

  const exposure =
    program.exposedBy === 'node port'
      ? { type: 'NodePort', ports: [{ port: program.port, nodePort: port }] }
      : { ports: [{ port: program.port }] };
  return [
    ...(hasClaim ? claimObjects(application, storage) : []),
    { apiVersion: 'apps/v1', kind: 'Deployment', ...deployment },
    { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec: { selector: { app: name }, ...exposure } },
  ];
}
