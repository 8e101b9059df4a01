import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { cached } from '../../../scripts/lib/cache.ts';
import { installOnHost, unpackPackages } from '../../../scripts/lib/debian.ts';

/** Debian's ready-made user-mode Linux lacks nftables' address families, so no node becomes Ready on it. */
const sourcePackage = 'linux-source-7.2';

/** What differs from the kernel's default configuration, by purpose. A bare name is built in. */
const optionsFor = {
  machine: `SMP NR_CPUS=2 HOSTFS BLK_DEV_UBD UML_NET_VECTOR UML_RANDOM HIGH_RES_TIMERS MAGIC_SYSRQ LOG_BUF_SHIFT=18
    KALLSYMS DEBUG_INFO_NONE SOUND=n WLAN=n WIRELESS=n ETHERNET=n`,
  systemd: `DEVTMPFS_MOUNT FHANDLE INOTIFY_USER AUTOFS_FS TMPFS TMPFS_XATTR TMPFS_POSIX_ACL PROC_CHILDREN
    CRYPTO CRYPTO_HMAC CRYPTO_SHA256`,
  containers: 'NAMESPACES UTS_NS IPC_NS USER_NS PID_NS NET_NS SECCOMP SECCOMP_FILTER KEYS POSIX_MQUEUE OVERLAY_FS',
  cgroups: `CGROUPS MEMCG BLK_CGROUP BLK_DEV_THROTTLING CGROUP_SCHED FAIR_GROUP_SCHED CFS_BANDWIDTH CGROUP_PIDS
    CGROUP_FREEZER CGROUP_DEVICE CGROUP_CPUACCT CPUSETS PSI BPF_SYSCALL CGROUP_BPF`,
  network: `IPV6 IPV6_SIT=n IP_MULTICAST IP_ADVANCED_ROUTER IP_MULTIPLE_TABLES IPV6_MULTIPLE_TABLES IP_ROUTE_MULTIPATH
    INET_UDP_DIAG INET_DIAG_DESTROY NETDEVICES VETH VXLAN BRIDGE DUMMY TUN WIREGUARD`,
  nftables: `NETFILTER NETFILTER_ADVANCED BRIDGE_NETFILTER NF_CONNTRACK NF_CONNTRACK_MARK NF_CONNTRACK_ZONES
    NF_CONNTRACK_EVENTS NF_CONNTRACK_PROCFS NF_CT_PROTO_SCTP NF_CT_NETLINK NF_NAT NF_TABLES NF_TABLES_INET
    NF_TABLES_IPV4 NF_TABLES_IPV6 NF_TABLES_NETDEV NF_TABLES_BRIDGE NFT_CT NFT_NAT NFT_MASQ NFT_REDIR NFT_NUMGEN
    NFT_HASH NFT_REJECT NFT_LIMIT NFT_LOG NFT_SOCKET NFT_FIB_IPV4 NFT_FIB_IPV6 NFT_FIB_INET`,
  iptables: `NFT_COMPAT NETFILTER_XTABLES NETFILTER_XT_MARK NETFILTER_XT_NAT NETFILTER_XT_TARGET_MASQUERADE
    NETFILTER_XT_MATCH_COMMENT NETFILTER_XT_MATCH_CONNTRACK NETFILTER_XT_MATCH_ADDRTYPE NETFILTER_XT_MATCH_MULTIPORT`,
  ufw: `NF_LOG_SYSLOG NETFILTER_XT_TARGET_LOG NETFILTER_XT_MATCH_LIMIT NETFILTER_XT_MATCH_RECENT NETFILTER_XT_MATCH_HL
    IP_NF_IPTABLES IP_NF_TARGET_REJECT IP6_NF_IPTABLES IP6_NF_TARGET_REJECT IP6_NF_MATCH_RT`,
  ipvs: 'IP_VS IP_VS_IPV6 IP_VS_NFCT IP_VS_PROTO_TCP IP_VS_PROTO_UDP IP_VS_PROTO_SCTP IP_VS_RR IP_VS_LC IP_VS_SH',
  shaping: 'NET_SCHED NET_SCH_NETEM NET_SCH_TBF NET_SCH_HTB NET_SCH_INGRESS NET_CLS_U32 NET_CLS_ACT NET_ACT_MIRRED IFB',
  disks: `EXT4_FS EXT4_FS_POSIX_ACL XFS_FS XFS_ONLINE_SCRUB=n XFS_QUOTA QUOTA QFMT_V2 FUSE_FS BLK_DEV_LOOP
    XFS_POSIX_ACL BTRFS_FS BTRFS_FS_POSIX_ACL`,
  nfs: 'NFS_FS NFS_V4 NFS_V4_2 NFSD NFSD_V4',
  replication: 'BLK_DEV_DRBD WATCHDOG SOFT_WATCHDOG',
  swap: 'SWAP ZRAM',
  security: `AUDIT SECURITY SECURITY_NETWORK SECURITY_APPARMOR SECURITY_SELINUX EXT4_FS_SECURITY
    LSM="apparmor,selinux"`,
};

const settings = Object.values(optionsFor)
  .flatMap((options) => options.split(/\s+/))
  .map((option) => (option.includes('=') ? `CONFIG_${option}` : `CONFIG_${option}=y`));

/** Kconfig silently drops an option that is unknown, or whose dependencies are not met. */
function requireSettings(config: string): void {
  const lines = new Set(config.split('\n'));
  const dropped = settings.filter((setting) =>
    setting.endsWith('=n') ? lines.has(setting.replace(/n$/, 'y')) : !lines.has(setting),
  );
  if (dropped.length > 0) throw new Error(`${sourcePackage} did not accept ${dropped.join(' ')}`);
}

/** Returns the path of user-mode Linux. The first call builds it; the tree is kept, so a changed option costs less. */
export function umlKernel(): string {
  const source = unpackPackages({ suite: 'forky', packages: [sourcePackage] });
  const version = readdirSync(join(source, '.debs')).find((name) => name.endsWith('.deb'));

  const directory = cached('uml-kernel', [version, settings], (draft) => {
    process.stderr.write('balsa: building user-mode Linux, which takes about half an hour of CPU time\n');
    installOnHost(['build-essential', 'bc', 'bison', 'flex', 'xz-utils']);
    const tree = cached('uml-tree', version, (cwd) => {
      execFileSync('tar', ['--strip-components=1', '-xf', join(source, `usr/src/${sourcePackage}.tar.xz`)], { cwd });
    });
    // Tests that run side by side take turns in the tree.
    const inTree = (script: string) =>
      execFileSync('flock', [tree, 'sh', '-ec', script, draft], { cwd: tree, stdio: ['ignore', 2, 2] });

    const defaults = readFileSync(join(tree, 'arch/um/configs/x86_64_defconfig'), 'utf8');
    writeFileSync(join(draft, 'config'), `${defaults}${settings.join('\n')}\n`);
    inTree('make -s ARCH=um KCONFIG_CONFIG="$0/config" olddefconfig');
    requireSettings(readFileSync(join(draft, 'config'), 'utf8'));

    inTree(`cp "$0/config" .config; make -s ARCH=um -j${availableParallelism()} linux; cp linux "$0"`);
  });
  return join(directory, 'linux');
}
