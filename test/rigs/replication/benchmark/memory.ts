import { setTimeout as delay } from 'node:timers/promises';
import { pods } from '../../../../daemon/apimachinery/types/resources.ts';
import { printHeader, printRow } from '../../../bench/common/markdown.ts';
import type { StorageMachine } from '../../../harness/machines/storage-machine.ts';
import { claim } from '../../../harness/volumes.ts';
import type { ReplicationSite } from '../site.ts';
import { deleteVolumes, onFirstMachine, waitForProtectedVolumes } from './volumes.ts';

const samples = 4;
const sampleIntervalMs = 5000;

/** Returns the MiB of the kernel and of all processes. Each is the lowest of a few samples, because garbage comes and goes. */
async function memoryOf(machine: StorageMachine): Promise<number[]> {
  let [kernel, processes] = [Infinity, Infinity];
  for (let sample = 0; sample < samples; sample++) {
    await delay(sampleIntervalMs);
    const text = await machine.sh('cat /proc/meminfo /proc/zoneinfo');
    const field = (name: string) => Number(new RegExp(`^${name}: +(\\d+)`, 'm').exec(text)?.[1]) / 1024;
    // MemFree lacks the free pages on the CPU's own list.
    const freeOnCpu = Number(/count: +(\d+)/.exec(text)?.[1]) / 256;
    const others = ['MemFree', 'Active', 'Inactive', 'Unevictable', 'KReclaimable'].map(field);
    kernel = Math.min(
      kernel,
      others.reduce((rest, part) => rest - part, field('MemTotal') - freeOnCpu),
    );
    processes = Math.min(processes, field('AnonPages'));
  }
  return [kernel, processes];
}

/** A volume is made for its first pod. */
async function addVolumes(site: ReplicationSite, names: readonly string[]): Promise<void> {
  const claims = names.map((name) => claim(name, { size: '10Mi', storageClassName: 'replicated' }));
  const volumeMounts = names.map((name) => ({ name, mountPath: `/${name}` }));
  const spec = {
    ...onFirstMachine,
    restartPolicy: 'OnFailure',
    containers: [{ name: 'main', image: 'balsa.local/demo:v1', command: ['true'], volumeMounts }],
    volumes: names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
  };

  const metadata = { namespace: 'default', name: 'first-user' };
  await site.server.apply(...claims, { apiVersion: 'v1', kind: 'Pod', metadata, spec });
  await site.retry(
    'the pod has run',
    async () => (await site.client.get(pods, metadata)).status?.phase === 'Succeeded',
  );
  await site.server.kubectl(['delete', 'pod', metadata.name]);
}

export async function measureMemory(site: ReplicationSite): Promise<void> {
  const measure = async () => (await Promise.all(site.machines.map(memoryOf))).flat();
  // What a node's first pod costs is not the volume's.
  await addVolumes(site, []);
  const before = await measure();

  printHeader(['MiB for each volume', 'primary: kernel', 'processes', 'standby: kernel', 'processes']);
  for (const count of [1, 20]) {
    await addVolumes(
      site,
      Array.from({ length: count }, (_, index) => `idle-${index}`),
    );
    await waitForProtectedVolumes(site, count);
    const added = (await measure()).map((mebibytes, index) => (mebibytes - before[index]!) / count);
    printRow([`with ${count}`, ...added.map((mebibytes) => mebibytes.toFixed(1))]);
  }
  await deleteVolumes(site);
}
