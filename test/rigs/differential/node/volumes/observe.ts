import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { PersistentVolumeClaim, Pod } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import { procFile } from '../../../../bench/common/processes.ts';
import { otherRuntime } from '../../../../harness/other-runtime.ts';
import type { Lab } from '../lab.ts';
import { type Observation, sent, withoutAccidents } from '../observe.ts';
import { dataDirectory, driverCalls, kubeletRoot, namespace } from './storage.ts';

/** `ro` or `rw` for each mount point of a process. */
function mountsOf(pid: number): Map<string, string> {
  const rows = readFileSync(`/proc/${pid}/mountinfo`, 'utf8')
    .trim()
    .split('\n')
    .map((line) => line.split(' '));
  return new Map(rows.map((fields) => [fields[4]!, fields[5]!.slice(0, 2)]));
}

/** Type, mode, owner and content of all below `root`, as the process `pid` sees it. */
function filesBelow(root: string, pid = process.pid): Record<string, string> {
  const mounts = mountsOf(pid);
  const files: Record<string, string> = {};
  function visit(name: string): void {
    const path = join(`/proc/${pid}/root`, root, name);
    const stat = lstatSync(path, { throwIfNoEntry: false });
    if (stat === undefined) return;
    const owner = `${(stat.mode & 0o7777).toString(8)} ${stat.uid}:${stat.gid}`;
    const mount = mounts.has(join(root, name)) ? ` mounted ${mounts.get(join(root, name))}` : '';
    if (stat.isSymbolicLink()) files[name] = `link to ${readlinkSync(path).replace(/loop\d+/, 'loop')}`;
    else if (stat.isBlockDevice()) files[name] = 'device';
    else if (stat.isDirectory()) {
      files[name] = `directory ${owner}${mount}`;
      for (const child of readdirSync(path).sort()) visit(join(name, child));
    } else files[name] = `file ${owner}${mount}${/(file|key)$/.test(name) ? ` ${readFileSync(path, 'utf8')}` : ''}`;
  }
  visit('.');
  return files;
}

/** The process in a container's cgroup that is process 1 of its own namespace. */
function firstProcessOf(id: string): number | undefined {
  const isFirst = (pid: number) => /^NSpid:.*\d\s1$/m.test(procFile(pid, 'status') ?? '');
  const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.find((pid) => procFile(pid, 'cgroup')?.includes(id) && procFile(pid, 'cmdline') && isFirst(pid));
}

/** The process id of a pod's container; undefined unless it runs, whatever its status says. */
export function containerPid({ status }: Pod, lab: Lab): number | undefined {
  const id = status?.containerStatuses?.[0]?.containerID?.split('//')[1] ?? '';
  if (otherRuntime !== undefined) return id === '' ? undefined : firstProcessOf(id);
  const file = join(lab.directory, 'run/containerd/io.containerd.runtime.v2.task/k8s.io', id, 'init.pid');
  return existsSync(file) ? Number(readFileSync(file, 'utf8')) : undefined;
}

function podSections(name: string, uid: string, pod: Pod | undefined, lab: Lab): Observation {
  const directory = join(kubeletRoot(lab), 'pods', uid);
  const host = { [`${name} host`]: filesBelow(directory) };
  if (pod === undefined) return host;
  const { ready, restartCount = 0, lastState } = pod.status?.containerStatuses?.[0] ?? {};
  const pid = containerPid(pod, lab);
  // Upstream removes older logs at its next garbage collection.
  const logs = Object.entries(filesBelow(`/var/log/pods/${namespace}_${name}_${uid}`)).filter(
    ([path]) => Number(/(\d+)\.log$/.exec(path)?.[1] ?? restartCount) >= restartCount - 1,
  );
  return {
    [`${name} status`]: { phase: pod.status?.phase, ready, restartCount, lastExit: lastState?.terminated?.exitCode },
    ...host,
    [`${name} logs`]: Object.fromEntries(logs),
    [`${name} container`]: pid === undefined ? 'down' : filesBelow('/v', pid),
  };
}

/** The last call of each method for each volume and pod. How often it was repeated depends on the moment. */
function lastCalls(uids: ReadonlyMap<string, string>, lab: Lab): object {
  const calls = driverCalls(lab).filter(({ method }) => /^Node.*Volume$/.test(method));
  const entries = calls.map(({ method, volumeId, ...request }) => {
    const [pod = 'node'] = [...uids].find(([, uid]) => request.targetPath?.includes(uid)) ?? [];
    return [`${method} ${volumeId} for ${pod}`, sent(request)];
  });
  return Object.fromEntries(Object.entries(Object.fromEntries(entries)).sort());
}

const claimStatus = ({ status }: PersistentVolumeClaim): string =>
  [
    status?.capacity?.['storage'],
    status?.allocatedResourceStatuses?.['storage'] ?? [],
    (status?.conditions ?? []).map(({ type }) => type).sort(),
  ]
    .flat()
    .join(' ');

export interface Cluster {
  /** Of every pod that was created, by name. */
  readonly uids: ReadonlyMap<string, string>;
  readonly pods: ReadonlyMap<string, Pod>;
  readonly claims: ReadonlyMap<string, PersistentVolumeClaim>;
}

/** Throws if a file or a container goes while it is read. */
export function observeNode({ uids, pods, claims }: Cluster, lab: Lab): Observation {
  const ofDriver = [...claims].filter(([name]) => name.startsWith('csi-')).sort();
  const sections = Object.assign({}, ...[...uids].map(([name, uid]) => podSections(name, uid, pods.get(name), lab)), {
    driver: lastCalls(uids, lab),
    claims: Object.fromEntries(ofDriver.map(([name, claim]) => [name, claimStatus(claim)])),
    data: Object.fromEntries(Object.entries(filesBelow(dataDirectory)).filter(([path]) => path.endsWith('/file'))),
    ...(pods.size === 0 && {
      mounts: [...mountsOf(process.pid).keys()].filter((path) => path.startsWith(`${kubeletRoot(lab)}/`)),
    }),
  });
  return withoutAccidents(sections, lab);
}
