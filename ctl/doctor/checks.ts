import { cniPluginNames } from '../../daemon/config/cni-bin-dir.ts';
import { environmentName, kebab } from '../../daemon/config/options.ts';
import { cgroupProblem, remedies } from '../../daemon/kubelet/node/host-checks.ts';
import { inotifyRemedy } from '../../daemon/kubelet/node/host-probes.ts';
import { isPlausibleTime, setClockAdvice } from '../../daemon/lib/plausible-clock.ts';
import { formatBytes } from '../output/columns.ts';
import { type Finding, failure, type Judgement, ok, warning } from './finding.ts';
import type { HostFacts } from './host-facts.ts';

interface Check {
  readonly name: string;
  judge(facts: HostFacts): Judgement;
}

const MiB = 1024 ** 2;
const GiB = 1024 ** 3;
/** etcd's advice for its log, which the store's has the same needs as: the 99th percentile below 10 ms. */
const goodSyncMs = 10;

function kernelCheck(probe: string, what: string, without: 'failure' | 'warning', advice: string): Check {
  return {
    name: probe,
    judge(facts) {
      const problem = facts.probes[probe];
      if (problem === undefined) return ok(`${what} works`);
      return { verdict: without, found: problem, advice: facts.root ? advice : 'run this as root to check it' };
    },
  };
}

function programCheck(program: string, packageName: string, without: 'failure' | 'warning', use: string): Check {
  return {
    name: program,
    judge: (facts) =>
      facts.programs.has(program)
        ? ok('installed')
        : {
            verdict: without,
            found: `not found; it is needed for ${use}`,
            advice: `install ${packageName} with your package manager`,
          },
  };
}

function judgeCgroups({ cgroups }: HostFacts): Judgement {
  const problem = cgroupProblem(cgroups);
  return problem === undefined ? ok(`version ${cgroups.version}`) : failure(problem.found, problem.advice);
}

function judgeUserNamespace({ userNamespace }: HostFacts): Judgement {
  if (userNamespace === undefined) return ok('none');
  if (userNamespace.problem !== undefined) return failure(userNamespace.problem.found, userNamespace.problem.advice);
  return warning(
    'pods run, without AppArmor, NFS, block devices or protection from the OOM killer',
    'use a virtual machine if you need those',
  );
}

function judgeOverlay(facts: HostFacts): Judgement {
  const { snapshotter = 'overlayfs' } = facts;
  if (snapshotter !== 'overlayfs') return ok(`not needed with the snapshotter ${snapshotter}`);
  return kernelCheck('overlay', 'overlayfs on the data directory', 'failure', remedies.overlay).judge(facts);
}

function judgeNftables(facts: HostFacts): Judgement {
  if (facts.nftables !== undefined) return failure(facts.nftables.found, facts.nftables.advice);
  const advice = 'load it: modprobe nf_tables; install nftables';
  return kernelCheck('nftables', 'making tables', 'failure', advice).judge(facts);
}

function judgeSystemdBus({ systemdBus }: HostFacts): Judgement {
  if (systemdBus === undefined) return ok('not needed: balsad manages cgroups without systemd here');
  if (systemdBus.problem === undefined) return ok('systemd answers');
  return failure(`systemd does not answer, so pods get no cgroups: ${systemdBus.problem}`, remedies.systemdBus);
}

function judgePorts(facts: HostFacts): Judgement {
  const taken = facts.ports.filter((port) => port.problem !== undefined);
  if (taken.length === 0) return ok(`${facts.ports.map((row) => row.port).join(', ')} are free`);
  if (facts.balsadRuns) return ok('in use by the balsad that runs here');
  return failure(
    taken.map((row) => `${row.port} (${row.problem})`).join(', '),
    `end what listens there (ss -ltnp), or move: ${taken
      .map((row) => `--${kebab(row.option)} or ${environmentName(row.option)}`)
      .join('; ')}`,
  );
}

function judgeSync(facts: HostFacts): Judgement {
  const times = facts.syncMs;
  if (times === undefined)
    return failure(`${facts.dataDirectory} cannot be written to`, 'run as root, or choose another --data-dir');
  const percentile = (share: number): number => times[Math.ceil(times.length * share) - 1] ?? 0;
  const found = `4 KiB reach the disk in ${percentile(0.5).toFixed(2)} ms, 99 of 100 within ${percentile(0.99).toFixed(2)} ms`;
  return percentile(0.99) <= goodSyncMs
    ? ok(found)
    : warning(
        found,
        `a server's writes wait for this: a disk below ${goodSyncMs} ms is better; this does not matter on agents`,
      );
}

function judgeNodeVersion({ nodeVersion }: HostFacts): Judgement {
  const major = Number(nodeVersion.split('.')[0]);
  return major < 26 ? failure(nodeVersion, 'install Node.js 26 or newer') : ok(nodeVersion);
}

function judgeClock({ now, clockSynchronized }: HostFacts): Judgement {
  if (!isPlausibleTime(now))
    return failure(`${now.toISOString()} cannot be right`, `balsad waits for the clock: ${setClockAdvice}`);
  if (clockSynchronized === true) return ok('synchronized');
  const found = clockSynchronized === false ? 'not synchronized' : 'cannot check whether it is synchronized';
  return warning(found, 'certificates and leases need the right time: run systemd-timesyncd or chrony');
}

function judgeCas({ node, now, root }: HostFacts): Judgement {
  if (node.problem !== undefined)
    return root
      ? failure(node.problem, 'restore it from a backup')
      : warning(node.problem, 'run this as root to check it');
  if (node.cas.length === 0) return ok('none yet');
  if (!isPlausibleTime(now)) return warning('cannot be checked while the clock is wrong', 'set the clock first');
  const day = (time: Date): string => time.toISOString().slice(0, 10);
  const invalid = node.cas.find(({ validFrom, validTo }) => now < validFrom || now > validTo);
  if (invalid === undefined) return ok(`valid until ${node.cas.map(({ validTo }) => day(validTo)).sort()[0]}`);
  const { file, validFrom, validTo, isOwn } = invalid;
  return failure(
    now > validTo ? `${file} expired on ${day(validTo)}` : `${file} is not valid before ${day(validFrom)}`,
    isOwn
      ? 'if the clock is right, restart balsad, on the servers first: it renews the CA and keeps all data'
      : 'if the clock is right, replace it on every server with a renewed certificate for the same key',
  );
}

function judgeAddress({ node: { lastAddress, address } }: HostFacts): Judgement {
  if (lastAddress === undefined || lastAddress === address) return ok(address);
  return warning(
    `this node had ${lastAddress}, and the host now has ${address}`,
    `balsad follows by itself, unless --node-ip names the old address. If this is the only server, start its agents with --join ${address}`,
  );
}

/** Every check, in the order in which they are shown. */
export const checks: readonly Check[] = [
  {
    name: 'user',
    judge: (facts) =>
      facts.root
        ? ok('root')
        : warning('not root', 'run as root: some checks need it, and so does balsad, unless its only role is server'),
  },
  { name: 'node.js', judge: judgeNodeVersion },
  {
    name: 'kernel',
    judge: (facts) => {
      const [major = 0, minor = 0] = facts.kernel.split('.').map(Number.parseFloat);
      return major > 5 || (major === 5 && minor >= 10)
        ? ok(facts.kernel)
        : warning(facts.kernel, 'Balsa is tested on Linux 5.10 and newer: upgrade');
    },
  },
  {
    name: 'memory',
    judge: ({ memoryBytes }) => {
      const found = formatBytes(memoryBytes);
      if (memoryBytes < 400 * MiB) return failure(found, 'give this host 512 MiB or more');
      return memoryBytes < 900 * MiB ? warning(found, 'enough for balsad and few pods: 1 GiB is better') : ok(found);
    },
  },
  { name: 'cgroups', judge: judgeCgroups },
  { name: 'user namespace', judge: judgeUserNamespace },
  { name: 'D-Bus', judge: judgeSystemdBus },
  { name: 'overlay', judge: judgeOverlay },
  kernelCheck('inotify', 'watching files', 'failure', inotifyRemedy),
  kernelCheck('veth', 'making veth pairs', 'failure', remedies.veth),
  { name: 'nftables', judge: judgeNftables },
  kernelCheck(
    'bridge',
    'making bridges',
    'warning',
    'only pods that bring their own CNI networks need it: modprobe bridge',
  ),
  kernelCheck(
    'vxlan',
    'making VXLAN devices',
    'warning',
    'nodes in clouds, on VPNs or on different subnets need it: modprobe vxlan',
  ),
  {
    name: 'host name',
    judge: (facts) =>
      /^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/.test(facts.hostname) && facts.hostname !== 'localhost'
        ? ok(facts.hostname)
        : warning(facts.hostname || 'none', 'name the node yourself: --node-name or BALSA_NODE_NAME'),
  },
  {
    name: 'route',
    judge: (facts) =>
      facts.hasDefaultRoute
        ? ok('there is a default route')
        : warning('no default route', "name this node's address yourself: --node-ip or BALSA_NODE_IP"),
  },
  { name: 'address', judge: judgeAddress },
  { name: 'clock', judge: judgeClock },
  { name: 'CA', judge: judgeCas },
  { name: 'ports', judge: judgePorts },
  {
    name: 'disk space',
    judge: ({ diskFreeBytes, dataDirectory }) => {
      const found = `${formatBytes(diskFreeBytes)} free in ${dataDirectory}`;
      if (diskFreeBytes < GiB) return failure(found, 'free some space, or choose another --data-dir');
      return diskFreeBytes < 5 * GiB ? warning(found, 'images will fill this: 5 GiB or more is better') : ok(found);
    },
  },
  { name: 'disk speed', judge: judgeSync },
  programCheck('containerd', 'containerd', 'failure', 'running pods'),
  programCheck('containerd-shim-runc-v2', 'containerd', 'failure', 'running pods'),
  programCheck('runc', 'runc', 'failure', 'running pods'),
  programCheck('mount', 'mount (util-linux)', 'failure', 'volumes'),
  {
    // Scripts find the check by this name in `-o json`, so it keeps its spelling.
    name: 'CNI plug-ins',
    judge: (facts) => {
      const missing = cniPluginNames.filter((name) => !facts.cniPlugins.has(name));
      if (missing.length === 0) return ok(`in ${facts.cniBinDir}`);
      return failure(`${missing.join(', ')} not in ${facts.cniBinDir}`, remedies.cniPlugins);
    },
  },
  {
    name: 'RocksDB',
    judge: (facts) =>
      facts.storeAddon === undefined
        ? ok("the store's addon loads")
        : failure(facts.storeAddon, "install your distribution's RocksDB library, then build or install Balsa again"),
  },
  programCheck('iptables', 'iptables', 'warning', '--proxy-mode iptables'),
  programCheck('conntrack', 'conntrack', 'warning', 'inspecting connections'),
  programCheck('haproxy', 'haproxy', 'warning', 'Ingress'),
  programCheck('mkfs.xfs', 'xfsprogs', 'warning', 'a StorageClass with enforceSize'),
  programCheck('rsync', 'rsync', 'warning', 'consistent backups, and to move or clone volumes'),
  programCheck('restic', 'restic', 'warning', 'backups'),
  programCheck('rclone', 'rclone', 'warning', "agents' backups to B2, Azure or GCS, on servers"),
];

/** Only balsad's own containerd needs these. */
const containerdChecks = ['overlay', 'containerd', 'containerd-shim-runc-v2', 'runc'];

/** One finding for each check that applies. */
export const examine = (facts: HostFacts, hasOwnContainerd = true): readonly Finding[] =>
  checks
    .filter(({ name }) => hasOwnContainerd || !containerdChecks.includes(name))
    .map((check) => ({ check: check.name, ...check.judge(facts) }));
