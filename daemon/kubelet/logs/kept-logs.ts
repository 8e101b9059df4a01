// Keeps the end of a failed container's log after its pod is gone, as one file for each run in its
// namespace's directory. The logs stay on the node: in the store they would be in every snapshot,
// and under other rights than `pods/log`.
import { readFile, rm, rmdir, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { KeptLog } from '../../../proto/generated/balsa/control/v1/control.ts';
import { ContainerState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { createIn, namesIn } from '../../host/files.ts';
import { ifMissing } from '../../lib/errors.ts';
import type { RuntimeContainer } from '../pods/pod-runtime.ts';
import { readLogTail } from '../server/cri-log.ts';

const maxLines = 200;
const maxTextBytes = 16 << 10;
/** On each node. A file counts as at least a block. */
export const maxNamespaceBytes = 512 << 10;
/** With many namespaces, each gets an equal share of this. */
export const maxNodeBytes = 64 << 20;
const blockBytes = 4096;
/** The exit codes of SIGKILL and SIGTERM, with which the deletion of a healthy pod ends it. */
const stoppedCodes = [137, 143];

/** The server takes the rest from the pod's history. */
type NodeLog = Omit<KeptLog, 'labels' | 'controller' | 'node'>;

export const keptLogsDirectory = (kubeletRoot: string): string => join(kubeletRoot, 'kept-logs');

/** The newest run of each container that has failed. `containers` has the newest first. */
function failedRuns(pod: Pod, containers: readonly RuntimeContainer[]): RuntimeContainer[] {
  const hasFailed = ({ status }: RuntimeContainer, index: number): boolean =>
    status.state === ContainerState.CONTAINER_EXITED &&
    status.exitCode !== 0 &&
    (index > 0 ||
      !stoppedCodes.includes(status.exitCode) ||
      status.reason === 'OOMKilled' ||
      Boolean(pod.status?.reason));
  return [...Map.groupBy(containers, ({ name }) => name).values()].flatMap((runs) => runs.find(hasFailed) ?? []);
}

/** File names begin with the time of the run's end. */
async function newestFirst(directory: string): Promise<string[]> {
  return (await namesIn(directory)).sort().reverse();
}

async function trim(directory: string, oldestMs: number, maxBytes: number): Promise<void> {
  let bytes = 0;
  for (const name of await newestFirst(directory)) {
    const file = join(directory, name);
    bytes += Math.max(blockBytes, (await stat(file).catch(ifMissing(undefined)))?.size ?? 0);
    if (bytes > maxBytes || Number.parseInt(name, 10) < oldestMs) await rm(file, { force: true });
  }
}

export async function keepFailedLogs(root: string, pod: Pod, containers: readonly RuntimeContainer[]): Promise<void> {
  const { namespace = '', name: podName = '', uid: podUid = '' } = pod.metadata;
  const directory = join(root, namespace);
  for (const { name, status } of failedRuns(pod, containers)) {
    const text = await readLogTail(status.logPath, maxLines, maxTextBytes).catch(ifMissing(undefined));
    if (text === undefined) continue;

    const finishedAt = new Date(Number(status.finishedAt / 1_000_000n));
    const log: NodeLog = {
      pod: podName,
      podUid,
      container: name,
      exitCode: status.exitCode,
      finishedAt: finishedAt.toISOString(),
      text,
    };
    const file = join(directory, `${finishedAt.getTime()}-${status.id.slice(0, 16)}.json`);
    await createIn(directory, () => writeFile(file, JSON.stringify(log), { mode: 0o600 }));
    await trim(directory, 0, maxNamespaceBytes);
  }
}

export async function expireKeptLogs(root: string, retentionMs: number, now = Date.now()): Promise<void> {
  const namespaces = await namesIn(root);
  for (const namespace of namespaces) {
    const directory = join(root, namespace);
    await trim(directory, now - retentionMs, Math.min(maxNamespaceBytes, maxNodeBytes / namespaces.length));
    if ((await namesIn(directory)).length === 0) await rmdir(directory);
  }
}

/** Leaves out a file that a power cut has cut short. */
export async function readKeptLogs(root: string, namespace: string): Promise<NodeLog[]> {
  if (!(await namesIn(root)).includes(namespace)) return [];

  const logs: NodeLog[] = [];
  for (const name of await newestFirst(join(root, namespace)))
    try {
      logs.push(JSON.parse(await readFile(join(root, namespace, name), 'utf8').catch(ifMissing(''))));
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
    }
  return logs;
}
