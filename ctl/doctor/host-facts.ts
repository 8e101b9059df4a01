import {
  closeSync,
  existsSync,
  fdatasyncSync,
  openSync,
  readFileSync,
  rmSync,
  statfsSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { hostname, totalmem } from 'node:os';
import { join } from 'node:path';
import { cniPluginNames, defaultCniBinDir } from '../../daemon/config/cni-bin-dir.ts';
import { environmentName, optionRows } from '../../daemon/config/options.ts';
import { type HostProblem, nftablesProblem, userNamespaceProblem } from '../../daemon/kubelet/node/host-checks.ts';
import {
  type CgroupFacts,
  cgroupFacts,
  existingDirectory,
  inotifyProblem,
  overlayProblem,
  type ProbeResult,
  probeNetwork,
  systemdBusProblem,
  vethProblem,
} from '../../daemon/kubelet/node/host-probes.ts';
import { usesSystemdCgroups } from '../../daemon/kubelet/runtime/containerd/config.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { isInUserNamespace } from '../../daemon/lib/id-maps.ts';
import { loadAddon } from '../../daemon/lib/native-addon.ts';
import { isInstalled } from '../../daemon/lib/program-path.ts';
import { runProgram } from '../../daemon/lib/run-program.ts';
import { gatherNodeFacts, type NodeFacts } from './node-facts.ts';

export interface PortFact {
  /** The option that changes this port, such as `apiPort`. */
  readonly option: string;
  readonly port: number;
  /** Why it cannot be listened on; undefined when it can. */
  readonly problem: string | undefined;
}

/** Everything `balsactl doctor` looks at, gathered before it is judged. */
export interface HostFacts {
  readonly root: boolean;
  readonly nodeVersion: string;
  readonly kernel: string;
  readonly hostname: string;
  readonly memoryBytes: number;
  /** By making one in namespaces of its own, thrown away at once: `nftables`, `veth`, `bridge`, `vxlan`, `overlay`, `inotify`. */
  readonly probes: Readonly<Record<string, ProbeResult>>;
  /** The part of nftables that the kernel lacks. */
  readonly nftables?: HostProblem | undefined;
  readonly cgroups: CgroupFacts;
  /** Only if this host is a container with a user namespace. */
  readonly userNamespace?: { readonly problem: HostProblem | undefined } | undefined;
  /** Whether systemd answers on D-Bus. Undefined where it does not manage the cgroups, and balsad does not ask it. */
  readonly systemdBus: { readonly problem: ProbeResult } | undefined;
  /** Default: overlayfs. */
  readonly snapshotter?: string | undefined;
  readonly hasDefaultRoute: boolean;
  readonly now: Date;
  readonly clockSynchronized: boolean | undefined;
  readonly node: NodeFacts;
  /** Where balsad keeps, or would keep, its data: the nearest directory that exists. */
  readonly dataDirectory: string;
  readonly diskFreeBytes: number;
  /** Milliseconds that writing 4 KiB through to the disk took, sorted; undefined when it could not be written to. */
  readonly syncMs: readonly number[] | undefined;
  /** A daemon that runs here holds its own ports. */
  readonly balsadRuns: boolean;
  readonly ports: readonly PortFact[];
  readonly programs: ReadonlySet<string>;
  readonly storeAddon: ProbeResult;
  readonly cniBinDir: string;
  readonly cniPlugins: ReadonlySet<string>;
}

export interface DoctorTarget {
  readonly dataDir: string;
  readonly runDir: string;
  /** If absent, the directory that balsad would choose. */
  readonly cniBinDir?: string | undefined;
  readonly snapshotter?: string | undefined;
  readonly server: boolean;
}

export const programNames = [
  'containerd',
  'containerd-shim-runc-v2',
  'runc',
  'mount',
  'iptables',
  'conntrack',
  'haproxy',
  'mkfs.xfs',
  'rsync',
  'restic',
  'rclone',
];
export const pluginNames = cniPluginNames;
/** Options whose ports an agent leaves alone. */
const serverPorts = new Set(['apiPort', 'storeClientPort', 'storePeerPort', 'controlPort']);

const kernelProbes: Readonly<Record<string, readonly string[]>> = {
  nftables: ['nft', 'add', 'table', 'inet', 'balsa-doctor'],
  bridge: ['ip', 'link', 'add', 'doctor0', 'type', 'bridge'],
  vxlan: ['ip', 'link', 'add', 'doctor0', 'type', 'vxlan', 'id', '1', 'dstport', '8472'],
};

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return ''; // Not there on this kernel, which is an answer too.
  }
}

function listenProblem(port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    server.listen(port, '0.0.0.0', () => server.close(() => resolve(undefined)));
  });
}

/** Milliseconds of each of `count` appends of 4 KiB with fdatasync, as the store's log makes them; ascending. */
export function measureSync(directory: string, count: number): readonly number[] | undefined {
  const file = join(directory, `.balsa-doctor-${process.pid}`);
  const block = Buffer.alloc(4096, 1);
  try {
    writeFileSync(file, '', { mode: 0o600 });
    const fd = openSync(file, 'a');
    try {
      return Array.from({ length: count }, () => {
        const began = performance.now();
        writeSync(fd, block);
        fdatasyncSync(fd);
        return performance.now() - began;
      }).sort((a, b) => a - b);
    } finally {
      closeSync(fd);
    }
  } catch {
    return undefined; // Judged as a directory that cannot be written to.
  } finally {
    // rmSync throws in a directory that this user cannot search, even with `force`.
    if (existsSync(file)) rmSync(file);
  }
}

async function clockSynchronized(): Promise<boolean | undefined> {
  try {
    const { stdout } = await runProgram('timedatectl', ['show', '--property=NTPSynchronized', '--value'], {
      timeoutMs: 30_000,
    });
    return stdout.trim() === 'yes';
  } catch {
    return undefined; // No systemd: nobody to ask.
  }
}

/** Loads the store's addon as balsad does, and with it RocksDB, wherever that is. */
function storeAddonProblem(): ProbeResult {
  try {
    loadAddon('store');
    return undefined;
  } catch (error) {
    return errorMessage(error).split('\n')[0];
  }
}

function isBalsadRunning(runDir: string): boolean {
  const pid = readText(join(runDir, 'balsad.pid')).trim();
  return pid !== '' && readText(`/proc/${pid}/cmdline`).includes('balsad');
}

/** Looks at this host. Changes nothing: what it makes, it makes in namespaces of its own or removes again. */
export async function gatherHostFacts(target: DoctorTarget): Promise<HostFacts> {
  const dataDirectory = existingDirectory(target.dataDir);
  const probes = await Promise.all(
    Object.entries(kernelProbes).map(async ([name, command]) => [name, await probeNetwork(command)] as const),
  );
  const rows = optionRows.filter((row) => row.kind === 'port' && (target.server || !serverPorts.has(row.name)));
  const ports = await Promise.all(
    rows.map(async (row) => {
      const port = Number('fallback' in row ? row.fallback : 0);
      return { option: row.name, port, problem: await listenProblem(port) };
    }),
  );
  const cniBinDir = target.cniBinDir ?? (process.env[environmentName('cniBinDir')] || defaultCniBinDir());
  const disk = statfsSync(dataDirectory);
  return {
    root: process.getuid?.() === 0,
    nodeVersion: process.versions.node,
    kernel: readText('/proc/sys/kernel/osrelease').trim(),
    hostname: hostname(),
    memoryBytes: totalmem(),
    probes: {
      ...Object.fromEntries(probes),
      veth: await vethProblem(),
      overlay: await overlayProblem(target.dataDir),
      inotify: inotifyProblem(),
    },
    snapshotter: target.snapshotter,
    nftables: await nftablesProblem(),
    cgroups: cgroupFacts(),
    userNamespace: isInUserNamespace() ? { problem: await userNamespaceProblem() } : undefined,
    systemdBus: usesSystemdCgroups() ? { problem: await systemdBusProblem() } : undefined,
    hasDefaultRoute: /^\S+\t00000000\t/m.test(readText('/proc/net/route')),
    now: new Date(),
    clockSynchronized: await clockSynchronized(),
    node: gatherNodeFacts(target.dataDir),
    dataDirectory,
    diskFreeBytes: disk.bavail * disk.bsize,
    syncMs: measureSync(dataDirectory, 100),
    balsadRuns: isBalsadRunning(target.runDir),
    ports,
    programs: new Set(programNames.filter(isInstalled)),
    storeAddon: storeAddonProblem(),
    cniBinDir,
    cniPlugins: new Set(pluginNames.filter((name) => existsSync(join(cniBinDir, name)))),
  };
}
