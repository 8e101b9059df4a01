import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { containerdStateDir } from '../../daemon/kubelet/runtime/containerd/containerd.ts';
import type { TestNode } from './test-node.ts';

export interface ContainerProcesses {
  readonly pid: number;
  readonly shim: number;
}

/** Returns the first process of a running container, and its shim. `containerId` is as in the pod's status. */
export function processesOfContainer({ dataDir, runDir }: TestNode, containerId: string): ContainerProcesses {
  const bundles = join(containerdStateDir(dataDir, runDir), 'state/io.containerd.runtime.v2.task/k8s.io');
  const pid = Number(readFileSync(join(bundles, containerId.split('//')[1], 'init.pid'), 'utf8'));
  return { pid, shim: Number(/^PPid:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) };
}

/** A container that needs a second to stop. After a clean restart, /data/journal has the lines start, stop and start. */
export const journalWriter = {
  command: [
    'sh',
    '-c',
    "trap 'sleep 1; echo stop >>/data/journal; exit' TERM; echo start >>/data/journal; sleep 100000 & wait",
  ],
  volumeMounts: [{ name: 'data', mountPath: '/data' }],
};
