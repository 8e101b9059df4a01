import { readFile } from 'node:fs/promises';
import { cpus, totalmem } from 'node:os';
import { Gauge, Registry } from 'prom-client';

import { ContainerState, PodSandboxState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { labels } from '../../host/container-labels.ts';
import {
  type CgroupUsage,
  cgroupUsage,
  type DeviceUsage,
  findContainerCgroup,
  findPodCgroup,
  processOf,
} from '../container/cgroup-usage.ts';
import type { KubeletContext } from '../context.ts';
import { pauseImage } from '../images/local-images.ts';
import { type SampledMetric, sampledMetric } from './sampled-metric.ts';

/** The labels by which cAdvisor identifies a sample. A pod-level sample has no container, image or name. */
const subjectLabels = ['container', 'id', 'image', 'name', 'namespace', 'pod'] as const;
type Subject = Readonly<Record<(typeof subjectLabels)[number], string>>;

type Row<Of> = readonly [
  name: string,
  help: string,
  value: (usage: Of) => number,
  extra?: Readonly<Record<string, string>>,
];

/** cAdvisor's names (its docs/storage/prometheus.md), which dashboards and alerts of Kubernetes are made of. */
const cgroupRows: readonly Row<CgroupUsage>[] = [
  ['container_cpu_usage_seconds_total', 'Seconds of processor time so far.', (u) => u.cpuSeconds, { cpu: 'total' }],
  ['container_cpu_user_seconds_total', 'Processor seconds spent outside the kernel.', (u) => u.userSeconds],
  ['container_cpu_system_seconds_total', 'Processor seconds spent in the kernel.', (u) => u.systemSeconds],
  ['container_memory_usage_bytes', 'All memory that is charged to it', (u) => u.memoryBytes],
  ['container_memory_working_set_bytes', 'Its memory without idle cached files.', (u) => u.workingSetBytes],
  ['container_memory_max_usage_bytes', 'The most memory that it has ever had', (u) => u.maxMemoryBytes],
  ['container_memory_rss', 'Its anonymous memory, in bytes.', (u) => u.rssBytes],
  ['container_memory_cache', 'Its share of the page cache, in bytes.', (u) => u.cacheBytes],
  ['container_memory_mapped_file', 'Bytes of files that it has mapped.', (u) => u.mappedFileBytes],
  ['container_memory_swap', 'Bytes that have been swapped out.', (u) => u.swapBytes],
  ['container_memory_failcnt', 'Times that it ran into its memory limit', (u) => u.memoryFailures],
  ['container_oom_events_total', 'Processes that were killed for lack of memory', (u) => u.oomKills],
  ['container_processes', 'Processes that it has.', (u) => u.processes],
  ['container_spec_cpu_shares', 'Its weight when processors are contended.', (u) => u.cpuShares],
  ['container_spec_cpu_period', 'Microseconds over which its quota counts.', (u) => u.cpuPeriodMicros],
  ['container_spec_memory_limit_bytes', 'The most memory that it may have.', (u) => u.memoryLimitBytes],
];

/** Only cgroups with a CPU limit have these metrics. */
const quotaRows: readonly Row<CgroupUsage>[] = [
  ['container_cpu_cfs_periods_total', 'Periods in which its quota was counted.', (u) => u.periods],
  ['container_cpu_cfs_throttled_periods_total', 'Periods in which it used up its quota.', (u) => u.throttledPeriods],
  ['container_cpu_cfs_throttled_seconds_total', 'Seconds that it has waited for quota.', (u) => u.throttledSeconds],
  ['container_spec_cpu_quota', 'Processor microseconds that it may use in a period.', (u) => u.cpuQuotaMicros],
];

const deviceRows: readonly Row<DeviceUsage>[] = [
  ['container_fs_reads_bytes_total', 'Bytes that it has read from disks', (u) => u.readBytes],
  ['container_fs_writes_bytes_total', 'Bytes that it has written to disks', (u) => u.writtenBytes],
  ['container_fs_reads_total', 'Reads that disks have done for it', (u) => u.reads],
  ['container_fs_writes_total', 'Writes that disks have done for it', (u) => u.writes],
];

/** Columns of /proc/<pid>/net/dev: eight for what is received, then eight for what is sent. */
const interfaceRows: readonly Row<readonly number[]>[] = [
  ['container_network_receive_bytes_total', 'Bytes that have come in', (c) => c[0] ?? 0],
  ['container_network_receive_packets_total', 'Packets that have come in', (c) => c[1] ?? 0],
  ['container_network_receive_errors_total', 'Incoming packets that were faulty', (c) => c[2] ?? 0],
  ['container_network_receive_packets_dropped_total', 'Incoming packets that were dropped', (c) => c[3] ?? 0],
  ['container_network_transmit_bytes_total', 'Bytes that have gone out', (c) => c[8] ?? 0],
  ['container_network_transmit_packets_total', 'Packets that have gone out', (c) => c[9] ?? 0],
  ['container_network_transmit_errors_total', 'Outgoing packets that could not be sent', (c) => c[10] ?? 0],
  ['container_network_transmit_packets_dropped_total', 'Outgoing packets that were dropped', (c) => c[11] ?? 0],
];

/** The metric families of one table, which are filled one subject at a time. */
class Families<Of> {
  readonly #metrics: readonly (readonly [SampledMetric, Row<Of>])[];

  constructor(registry: Registry, rows: readonly Row<Of>[], moreLabels: readonly string[] = []) {
    this.#metrics = rows.map((row) => {
      const [name, help, , extra = {}] = row;
      const labelNames = [...subjectLabels, ...moreLabels, ...Object.keys(extra)];
      return [sampledMetric(registry, name, help, labelNames), row];
    });
  }

  add(subject: Subject, usage: Of, more: Readonly<Record<string, string>> = {}): void {
    for (const [metric, [, , value, extra]] of this.#metrics)
      metric.set({ ...subject, ...more, ...extra }, value(usage));
  }
}

/** Counters of each network interface that a process sees, except loopback. */
async function interfaces(pid: number | string): Promise<readonly (readonly [string, readonly number[]])[]> {
  const text = await readFile(`/proc/${pid}/net/dev`, 'utf8').catch(() => '');
  return [...text.matchAll(/^\s*([^\s:]+):\s*(.*)$/gm)]
    .map(([, name = '', columns = '']) => [name, columns.trim().split(/\s+/).map(Number)] as const)
    .filter(([name]) => name !== 'lo');
}

const deviceNames = new Map<string, string>();

/** `/dev/sda` for `8:0`. */
async function deviceName(number: string): Promise<string> {
  let name = deviceNames.get(number);
  if (name === undefined) {
    const facts = await readFile(`/sys/dev/block/${number}/uevent`, 'utf8').catch(() => '');
    name = `/dev/${/^DEVNAME=(.*)$/m.exec(facts)?.[1] ?? number}`;
    deviceNames.set(number, name);
  }
  return name;
}

/** `/metrics/cadvisor`: what the node, its pods and their containers use, as the kernel's cgroups count it. */
export async function cadvisorMetrics(context: KubeletContext): Promise<string> {
  const { runtime, cgroups } = context;
  const registry = new Registry();
  const families = new Families(registry, cgroupRows);
  const quotas = new Families(registry, quotaRows);
  const devices = new Families(registry, deviceRows, ['device']);
  const networks = new Families(registry, interfaceRows, ['interface']);
  const addCgroup = async (subject: Subject): Promise<void> => {
    const usage = await cgroupUsage(subject.id, cgroups);
    families.add(subject, usage);
    if (usage.cpuQuotaMicros > 0) quotas.add(subject, usage);
    for (const [number, device] of usage.devices) devices.add(subject, device, { device: await deviceName(number) });
  };
  const addInterfaces = async (subject: Subject, pid: number | string): Promise<void> => {
    for (const [name, columns] of await interfaces(pid)) networks.add(subject, columns, { interface: name });
  };

  const node: Subject = { container: '', id: '/', image: '', name: '', namespace: '', pod: '' };
  await Promise.all([addCgroup(node), addInterfaces(node, 'self')]);
  const [sandboxes, containers] = await Promise.all([
    runtime.listPodSandboxes({ state: { state: PodSandboxState.SANDBOX_READY } }),
    runtime.listContainers({ state: { state: ContainerState.CONTAINER_RUNNING } }),
  ]);
  for (const { id, labels: its } of sandboxes) {
    const cgroup = await findPodCgroup(its[labels.podUid] ?? '', cgroups);
    if (cgroup === undefined) continue;
    const pod = { ...node, namespace: its[labels.podNamespace] ?? '', pod: its[labels.podName] ?? '' };
    await addCgroup({ ...pod, id: cgroup });
    const { containerStatuses = [], initContainerStatuses = [] } =
      context.status.current(its[labels.podUid] ?? '') ?? {};
    const statuses = [...containerStatuses, ...initContainerStatuses];
    const sandbox = await findContainerCgroup(cgroup, id, cgroups);
    const ofSandbox = { ...pod, id: sandbox ?? cgroup, image: pauseImage, name: id };
    if (sandbox !== undefined) await addCgroup(ofSandbox);
    // CRI-O's sandbox has no process, unless the pod shares its process namespace.
    let pid = sandbox === undefined ? undefined : await processOf(sandbox, cgroups);
    for (const container of containers.filter(({ podSandboxId }) => podSandboxId === id)) {
      const path = await findContainerCgroup(cgroup, container.id, cgroups);
      if (path === undefined) continue;
      pid ??= await processOf(path, cgroups);
      const name = container.labels[labels.containerName] ?? '';
      await addCgroup({
        ...pod,
        container: name,
        id: path,
        image: statuses.find((status) => status.name === name)?.image ?? container.imageRef,
        name: container.id,
      });
    }
    if (pid !== undefined) await addInterfaces(ofSandbox, pid);
  }
  addMachine(registry);
  return registry.metrics();
}

function addMachine(registry: Registry): void {
  const set = (name: string, help: string, value: number): void =>
    new Gauge({ name, help, registers: [registry] }).set(value);
  set('machine_cpu_cores', 'Processors that the host has.', cpus().length);
  set('machine_memory_bytes', 'Memory that the host has, in bytes.', totalmem());
  set('container_scrape_error', '1 if there was an error while getting container metrics, 0 otherwise', 0);
}
