// What happens to the node, in order. It is observed after each step.
import { chmodSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  configmaps,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  secrets,
} from '../../../../../daemon/apimachinery/types/resources.ts';
import { eventually } from '../../../../../daemon/lib/testing/eventually.ts';
import type { Lab } from '../lab.ts';
import { type Cluster, containerPid } from './observe.ts';
import { dataDirectory, driverCalls, namespace, setDriverFault } from './storage.ts';

export interface Stage extends Cluster {
  readonly lab: Lab;
  create(...names: string[]): Promise<void>;
}

interface Step {
  readonly title: string;
  act(stage: Stage): Promise<void> | void;
  /** `<pod> <fact>` for all that must hold before the node is observed. The facts are those of `until` in cases.ts, and `gone`. */
  readonly until: readonly string[];
}

const merge = { type: 'merge' } as const;
const each = (names: readonly string[], ...facts: string[]): string[] =>
  names.flatMap((name) => facts.map((fact) => `${name} ${fact}`));

/** Does the part of a driver's resizer. `isDone`: another node has expanded the volume, and said so in the claim. */
async function grow({ client }: Lab, name: string, isDone = false): Promise<void> {
  const capacity = { storage: '2Mi' };
  const pending = {
    allocatedResourceStatuses: { storage: 'NodeResizePending' },
    conditions: [{ type: 'FileSystemResizePending', status: 'True' }],
  };
  const status = { allocatedResources: capacity, ...(isDone ? { capacity } : pending) };
  await client.patch(
    persistentvolumeclaims,
    { namespace, name },
    { spec: { resources: { requests: capacity } } },
    merge,
  );
  await client.patch(persistentvolumeclaims, { namespace, name }, { status }, { ...merge, subresource: 'status' });
  await client.patch(persistentvolumes, { name: `pv-${name}` }, { spec: { capacity } }, merge);
}

async function changeSources({ lab, pods }: Stage): Promise<void> {
  const { client } = lab;
  await client.delete(configmaps, { namespace, name: 'goes' });
  await client.delete(secrets, { namespace, name: 'goes' });
  await client.patch(configmaps, { namespace, name: 'changes' }, { data: { key: 'second' } }, merge);
  await client.patch(secrets, { namespace, name: 'changes' }, { data: { key: null } }, merge);
  renameSync(join(dataDirectory, 'moved'), join(dataDirectory, 'elsewhere'));
  // As a database does, which refuses files that others may read.
  for (const [pod, volume] of [
    ['scratch', 'empty'],
    ['scratch', 'memory'],
    ['local', 'directory'],
    ['csi', 'inline'],
  ] as const) {
    const pid = containerPid(pods.get(pod)!, lab);
    if (pid === undefined) continue;
    const path = `/proc/${pid}/root/v/${volume}`;
    writeFileSync(join(path, 'private'), '', { mode: 0o600 });
    chmodSync(path, 0o700);
  }
  setDriverFault('csi-infeasible', 'NodeExpandVolume', 'OUT_OF_RANGE');
  setDriverFault('csi-failing', 'NodeExpandVolume', 'INTERNAL');
  setDriverFault('csi-busy', 'NodeExpandVolume', 'FAILED_PRECONDITION');
  for (const name of ['csi-shared', 'csi-raw', 'csi-infeasible', 'csi-failing', 'csi-busy']) await grow(lab, name);
  await grow(lab, 'csi-many', true);
}

const crashing = ['sources', 'scratch', 'local', 'moved', 'csi'];

function crash({ lab, pods }: Stage): void {
  for (const pid of crashing.flatMap((name) => containerPid(pods.get(name)!, lab) ?? [])) process.kill(pid, 'SIGKILL');
}

/** The kubelet dies while the driver mounts one volume and unmounts another, and a pod is deleted behind its back. */
async function killMidway({ lab, create }: Stage): Promise<void> {
  const unanswered = Object.entries({ 'csi-arriving': 'NodePublishVolume', 'csi-leaving': 'NodeUnpublishVolume' });
  for (const [volume, method] of unanswered) setDriverFault(volume, method, 'silence');
  await create('arriving');
  await lab.client.delete(pods, { namespace, name: 'leaving' });
  for (const [volume, method] of unanswered)
    await eventually(`${method} of ${volume}`, () =>
      driverCalls(lab).some((call) => call.method === method && call.volumeId === volume),
    );
  await lab.killAndRestart(async () => {
    // Upstream cannot delete a pod whose local volume it did not find at its start.
    renameSync(join(dataDirectory, 'elsewhere'), join(dataDirectory, 'moved'));
    setDriverFault('csi-failing', 'NodeExpandVolume', '');
    await lab.client.delete(pods, { namespace, name: 'sharing' }, { gracePeriodSeconds: 0 });
    for (const [volume, method] of unanswered) setDriverFault(volume, method, '');
  });
}

const first = [...crashing, 'growing', 'leaving'];

export const steps: readonly Step[] = [
  { title: 'started', act: ({ create }) => create(...first), until: each(first, 'Ready') },
  { title: 'shared', act: ({ create }) => create('sharing'), until: ['sharing Ready'] },
  { title: 'changed', act: changeSources, until: ['sources FailedMount', 'growing VolumeResizeFailed'] },
  { title: 'crashed', act: crash, until: each(crashing, 'app#1', 'Ready') },
  { title: 'killed', act: killMidway, until: ['arriving Ready', 'leaving gone'] },
  { title: 'crashed again', act: crash, until: each(['scratch', 'local', 'moved', 'csi'], 'app#2', 'Ready') },
  {
    title: 'deleted',
    async act({ lab, pods: left }) {
      for (const name of [...left.keys()]) await lab.client.delete(pods, { namespace, name });
    },
    until: each([...first, 'arriving'], 'gone'),
  },
];
