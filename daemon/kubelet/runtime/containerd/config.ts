import { readFileSync, statfsSync } from 'node:fs';
import { isInUserNamespace } from '../../../lib/id-maps.ts';
import { isOlder } from '../../../lib/is-older.ts';
import { annotations } from '../../container/labels.ts';
import { architecture } from '../../node/host-facts.ts';
import { renderLogins } from '../../registries/containerd-registries.ts';
import type { Registries } from '../../registries/registries-file.ts';
import type { CgroupDriver } from '../runtime.ts';
import type { RuntimeHandler } from './runtime-handlers.ts';

/** Where one containerd of ours keeps its things, and what it shall use. */
export interface ContainerdConfig {
  /** Images, snapshots and metadata; on disk. */
  readonly root: string;
  /** Sockets, FIFOs and mounts; short, and lost at reboot. */
  readonly state: string;
  readonly socket: string;
  readonly sandboxImage: string;
  readonly cniConfDir: string;
  readonly cniBinDir: string;
  /** containerd 2 then sets a pod's `lo` up itself, without running the plugin `loopback`. */
  readonly internalLoopback?: boolean;
  /** Pods' network namespaces are in /run/netns, instead of below `state`. */
  readonly hostNetnsDirectory?: boolean;
  readonly snapshotter: string;
  /** Default: runc. */
  readonly defaultRuntime?: string;
  readonly systemdCgroup: boolean;
  readonly restrictOomScoreAdj: boolean;
  /** Root of a user namespace cannot load profiles. */
  readonly disableAppArmor?: boolean;
  readonly enableSeLinux?: boolean;
  /** Directories of `hosts.toml` files, one folder per registry; the first that has one for a registry counts. */
  readonly registryConfigDirs: readonly string[];
  /** The registries, whose credentials are written into containerd's configuration. */
  readonly registries?: Registries | undefined;
  /** Besides runc. */
  readonly runtimeHandlers: readonly RuntimeHandler[];
}

const CGROUP2_SUPER_MAGIC = 0x63677270;
const CAP_SYS_RESOURCE = 24n;

/** True when the host has the unified (v2) cgroup hierarchy alone. */
export function hasCgroup2(): boolean {
  return statfsSync('/sys/fs/cgroup').type === CGROUP2_SUPER_MAGIC;
}

/** systemd owns the tree on hosts it booted with cgroup v2; there runc must ask it for cgroups. */
export function usesSystemdCgroups(): boolean {
  try {
    return hasCgroup2() && readFileSync('/proc/1/comm', 'utf8').trim() === 'systemd';
  } catch {
    return false; // No /proc or no /sys/fs/cgroup: nothing here is systemd's.
  }
}

/** How this host's cgroups are laid out, under a runtime's driver if that is known. */
export const cgroupHost = (driver: CgroupDriver | undefined): { systemd: boolean; cgroup2: boolean } => ({
  systemd: driver === undefined ? usesSystemdCgroups() : driver === 'systemd',
  cgroup2: hasCgroup2(),
});

/** Lowering `oom_score_adj` needs the host's CAP_SYS_RESOURCE; without it runc fails unless containerd clamps the value. */
export function lacksCapSysResource(): boolean {
  if (isInUserNamespace()) return true;
  const effective = /^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '0';
  return ((BigInt(`0x${effective}`) >> CAP_SYS_RESOURCE) & 1n) === 0n;
}

/** Other runtimes have hooks or shims of their own. */
const shimSharingHandlers = ['runc', 'crun', 'balsa-crun'];

function runtimeSection({ name, type, binary }: RuntimeHandler, systemdCgroup: boolean): string {
  const table = `plugins."io.containerd.grpc.v1.cri".containerd.runtimes.${JSON.stringify(name)}`;
  const lines = [`    [${table}]`, `      runtime_type = ${JSON.stringify(type)}`];
  if (shimSharingHandlers.includes(name)) lines.push(`      pod_annotations = ["${annotations.shimGroup}"]`);
  if (type === 'io.containerd.runc.v2') {
    lines.push('', `      [${table}.options]`, `        SystemdCgroup = ${systemdCgroup}`);
    if (binary !== undefined) lines.push(`        BinaryName = ${JSON.stringify(binary)}`);
  }
  return `${lines.join('\n')}\n`;
}

/** containerd 2 unpacks an imported image only for the snapshotters that are listed. */
const unpackSection = (snapshotter: string): string => `
[[plugins."io.containerd.transfer.v1.local".unpack_config]]
  platform = "linux/${architecture()}"
  snapshotter = ${JSON.stringify(snapshotter)}
`;

/** containerd's configuration file (TOML, version 2: read by 1.5 and later, and migrated by 2.x on the fly). */
export function renderContainerdConfig(config: ContainerdConfig): string {
  // A JSON string is a TOML basic string.
  const text = (value: string): string => JSON.stringify(value);
  const runtimes = [{ name: 'runc', type: 'io.containerd.runc.v2' }, ...config.runtimeHandlers];
  return `# Written by balsad at every start. Put your own settings in config.toml.d/*.toml.
version = 2
# Otherwise containerd 2.3.9 and later load the host's /etc/containerd/conf.d over this file.
imports = []
# Otherwise containerd runs on without CRI when its settings are wrong.
required_plugins = ["io.containerd.grpc.v1.cri"]
root = ${text(config.root)}
state = ${text(config.state)}
oom_score = ${config.restrictOomScoreAdj ? 0 : -999}

[grpc]
  address = ${text(config.socket)}

[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = ${text(config.sandboxImage)}
  restrict_oom_score_adj = ${config.restrictOomScoreAdj}${config.disableAppArmor ? '\n  disable_apparmor = true' : ''}${config.enableSeLinux ? '\n  enable_selinux = true' : ''}
  max_container_log_line_size = 16384
  stream_server_address = "127.0.0.1"
  stream_server_port = "0"
  enable_unprivileged_ports = true
  enable_unprivileged_icmp = true
  enable_cdi = true
  netns_mounts_under_state_dir = ${config.hostNetnsDirectory !== true}
  tolerate_missing_hugetlb_controller = true

  [plugins."io.containerd.grpc.v1.cri".containerd]
    snapshotter = ${text(config.snapshotter)}
    default_runtime_name = ${text(config.defaultRuntime ?? 'runc')}

${runtimes.map((runtime) => runtimeSection(runtime, config.systemdCgroup)).join('\n')}
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = ${text(config.cniBinDir)}
    conf_dir = ${text(config.cniConfDir)}
    max_conf_num = 1
    use_internal_loopback = ${config.internalLoopback ?? false}

  [plugins."io.containerd.grpc.v1.cri".registry]
    config_path = ${text(config.registryConfigDirs.join(':'))}
${config.registries === undefined ? '' : renderLogins(config.registries)}
# containerd 2.1 would pull through its transfer service, which reads config_path as one directory.
[plugins."io.containerd.cri.v1.images"]
  use_local_image_pull = true

# Shims and runtimes are spared the frequent garbage collections that keep containerd small.
[plugins."io.containerd.shim.v1.manager"]
  env = [${text(`GOGC=${process.env['GOGC'] ?? 100}`)}]

# containerd 2 would take the NRI socket in /run/nri from a containerd of the host.
[plugins."io.containerd.nri.v1.nri"]
  disable = true
${config.snapshotter === 'overlayfs' ? '' : unpackSection(config.snapshotter)}`;
}

/** `version`: the output of `containerd --version`. */
const isBefore = (version: string, release: string): boolean =>
  isOlder(/ (v?\d+\.\d+)\./.exec(version)?.[1] ?? '', release);

/** 2.7 is to drop them. Until then they are better than a login with each pull, which serves only one of several mirrors. */
export const takesLogins = (version: string): boolean => isBefore(version, '2.7');

/** Replaces the keys that only containerd before 2.1 needs, and that 2.4 drops. */
export function withoutDeprecatedKeys(config: string, version: string): string {
  if (isBefore(version, '2.1')) return config;
  return config.replace(/^ *enable_cdi = true\n/m, '').replace(/^( *)bin_dir = (.*)$/m, '$1bin_dirs = [$2]');
}
