import { readdirSync, readFileSync, statfsSync } from 'node:fs';
import { arch, cpus, release, totalmem } from 'node:os';
import { join } from 'node:path';
import type { NodeSystemInfo } from '../../apimachinery/types/core-v1.ts';
import { isInUserNamespace } from '../../lib/id-maps.ts';

const goArchitectures: Readonly<Record<string, string>> = {
  x64: 'amd64',
  arm64: 'arm64',
  ia32: '386',
  riscv64: 'riscv64',
};

/** The architecture as Go and image indexes name it. */
export const architecture = (): string => goArchitectures[arch()] ?? arch();

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8').trim();
  } catch {
    return ''; // Not every host has every file.
  }
}

function osImage(): string {
  const name = /^PRETTY_NAME="?(.*?)"?$/m.exec(readText('/etc/os-release'))?.[1];
  return name ?? 'Linux';
}

/** `hugepages-2Mi` -> bytes set aside. */
function hugepages(): Record<string, string> {
  const root = '/sys/kernel/mm/hugepages';
  let sizes: string[];
  try {
    sizes = readdirSync(root);
  } catch {
    return {};
  }
  const result: Record<string, string> = {};
  for (const directory of sizes) {
    const kib = Number(/^hugepages-(\d+)kB$/.exec(directory)?.[1] ?? Number.NaN);
    if (Number.isNaN(kib)) continue;
    const count = Number(readText(join(root, directory, 'nr_hugepages')));
    const gib = 1024 * 1024;
    const unit = kib % gib === 0 ? `${kib / gib}Gi` : kib % 1024 === 0 ? `${kib / 1024}Mi` : `${kib}Ki`;
    const total = count * kib;
    result[`hugepages-${unit}`] = total === 0 ? '0' : `${total}Ki`;
  }
  return result;
}

export interface HostResources {
  readonly capacity: Readonly<Record<string, string>>;
  readonly allocatable: Readonly<Record<string, string>>;
  readonly memoryBytes: number;
}

/** The machine's capacity. */
export interface Machine {
  readonly cpus: number;
  readonly memoryBytes: number;
  readonly diskBytes: number;
  readonly pids: number;
  /** Bytes set aside, as quantities by resource name. */
  readonly hugepages: Readonly<Record<string, string>>;
}

export function readMachine(dataDir: string): Machine {
  const { bsize, blocks } = statfsSync(dataDir);
  const pids = Math.min(...['pid_max', 'threads-max'].map((name) => Number(readText(`/proc/sys/kernel/${name}`))));
  return { cpus: cpus().length, memoryBytes: totalmem(), diskBytes: bsize * blocks, pids, hugepages: hugepages() };
}

export const bootId = (): string => readText('/proc/sys/kernel/random/boot_id');

/** Facts of the host for `status.nodeInfo`. */
export function systemInfo(containerRuntimeVersion: string, version: string): NodeSystemInfo {
  const machineID = readText('/etc/machine-id') || readText('/var/lib/dbus/machine-id');
  return {
    machineID,
    systemUUID: readText('/sys/class/dmi/id/product_uuid') || machineID,
    bootID: bootId(),
    kernelVersion: release(),
    osImage: osImage(),
    containerRuntimeVersion,
    kubeletVersion: version,
    kubeProxyVersion: '',
    operatingSystem: 'linux',
    architecture: architecture(),
    runningInUserNamespace: isInUserNamespace(),
  };
}
