// The checks that decide whether a pod can start on this host: for the Ready condition, `balsactl install` and `balsactl doctor`.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { cniPluginNames } from '../../config/cni-bin-dir.ts';
import type { Config } from '../../config/options.ts';
import { isDisabled } from '../../config/parts.ts';
import { dockerSocketOf, usesOwnContainerd } from '../../config/runtime-options.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { diskAdvice } from '../../lib/disk-health.ts';
import { isInUserNamespace } from '../../lib/id-maps.ts';
import type { Logger } from '../../lib/logger.ts';
import { isInstalled } from '../../lib/program-path.ts';
import { messagePatterns } from '../message-patterns.ts';
import { usesSystemdCgroups } from '../runtime/containerd/config.ts';
import { dockerProblem } from '../runtime/docker/docker-api.ts';
import { containerPolicyCommand, hasContainerPolicy, hostHasSeLinux } from '../security-modules/selinux-host.ts';
import { diskFault } from './disk-writable.ts';
import {
  type CgroupFacts,
  cgroupFacts,
  nestingProblem,
  overlayProblem,
  podControllers,
  systemdBusProblem,
  undelegatedCgroups,
  vethProblem,
} from './host-probes.ts';
import { kernelOptionAdvice, missingNftablesOption } from './nftables-probe.ts';

export interface HostProblem {
  readonly found: string;
  readonly advice: string;
}

export const remedies = {
  overlay: 'modprobe overlay; or move --data-dir to ext4 or XFS; or use --snapshotter native',
  veth: 'load it: modprobe veth',
  systemdBus: 'install dbus with your package manager, then: systemctl start dbus',
  cniPlugins: 'install the CNI plugins with your package manager, or say where they are: --cni-bin-dir',
  criDockerd: 'install it on the PATH, from https://github.com/Mirantis/cri-dockerd/releases',
} as const;

export function cgroupProblem({ version, controllers }: CgroupFacts): HostProblem | undefined {
  if (version === undefined)
    return { found: 'not mounted', advice: 'mount cgroup2 on /sys/fs/cgroup: systemd does so at boot' };
  const missing = podControllers.filter((name) => !controllers.has(name));
  if (missing.length === 0) return undefined;
  return {
    found: `version ${version} without ${missing.join(', ')}`,
    advice: missing.includes('memory')
      ? 'boot with cgroup_enable=memory on the kernel command line (Raspberry Pi OS: /boot/firmware/cmdline.txt)'
      : 'enable these controllers in the kernel',
  };
}

export interface HostCheck {
  readonly name: string;
  readonly applies?: (config: Config) => boolean;
  /** For a costly check: it is not repeated once it has passed. */
  readonly once?: boolean;
  readonly run: (config: Config) => HostProblem | undefined | Promise<HostProblem | undefined>;
}

const usesDocker = (config: Config): boolean => config.docker;
const ownsNetwork = (config: Config): boolean => !isDisabled(config, 'network');

/** Only a clear refusal counts: a probe that times out, lacks its tool or meets a full disk must not get running pods evicted. */
const ifRefused = (found: string | undefined, refusal: RegExp, advice: string): HostProblem | undefined =>
  found !== undefined && refusal.test(found) ? { found, advice } : undefined;

/** Checks the permissions that this node needs if it runs in a container with a user namespace. */
export async function userNamespaceProblem(): Promise<HostProblem | undefined> {
  const undelegated = undelegatedCgroups();
  if (undelegated.length > 0)
    return {
      found: `${undelegated.join(', ')} cannot be written to`,
      advice: 'delegate cgroups to this container (LXC: lxc.mount.auto = cgroup:rw:force)',
    };
  const advice = 'allow nesting for this container (Proxmox: nesting=1; Incus and LXD: security.nesting=true)';
  return ifRefused(await nestingProblem(), messagePatterns.hostRefuses.nesting, advice);
}

const programCheck = (name: string, packageName: string): HostCheck => ({
  name,
  run: () =>
    isInstalled(name) ? undefined : { found: 'not found', advice: `install ${packageName} with your package manager` },
});

function diskProblem({ dataDir }: Config): HostProblem | undefined {
  const found = diskFault(join(dataDir, 'kubelet')) ?? diskFault(join(dataDir, 'containerd/root'));
  return found ? { found, advice: diskAdvice } : undefined;
}

export async function nftablesProblem(): Promise<HostProblem | undefined> {
  const missing = await missingNftablesOption();
  return missing && { found: `the kernel lacks ${missing.option}`, advice: kernelOptionAdvice(missing) };
}

function seLinuxProblem(): HostProblem | undefined {
  if (!hostHasSeLinux() || hasContainerPolicy()) return undefined;
  return {
    found: '--selinux is set, and the policy has no rules for containers',
    advice: `run: ${containerPolicyCommand()}`,
  };
}

const hostChecks: readonly HostCheck[] = [
  { name: 'disk', run: diskProblem },
  { name: 'cgroups', once: true, run: () => cgroupProblem(cgroupFacts()) },
  { name: 'user namespace', once: true, applies: () => isInUserNamespace(), run: userNamespaceProblem },
  {
    name: 'D-Bus',
    once: true,
    applies: (config) => usesSystemdCgroups() && (usesOwnContainerd(config) || config.cgroupDriver === 'systemd'),
    run: async () => ifRefused(await systemdBusProblem(), messagePatterns.hostRefuses.systemdBus, remedies.systemdBus),
  },
  {
    name: 'overlayfs on the data directory',
    once: true,
    applies: (config) => usesOwnContainerd(config) && config.snapshotter === 'overlayfs',
    run: async ({ dataDir }) =>
      ifRefused(await overlayProblem(dataDir), messagePatterns.hostRefuses.overlay, remedies.overlay),
  },
  {
    name: 'veth',
    once: true,
    applies: ownsNetwork,
    run: async () => ifRefused(await vethProblem(), messagePatterns.hostRefuses.veth, remedies.veth),
  },
  {
    name: 'SELinux',
    once: true,
    applies: (config) => config.selinux && usesOwnContainerd(config),
    run: seLinuxProblem,
  },
  { name: 'nftables', once: true, applies: ownsNetwork, run: nftablesProblem },
  {
    name: 'CNI plugins',
    // Another runtime has its own setting for their directory.
    applies: (config) => (usesOwnContainerd(config) || usesDocker(config)) && ownsNetwork(config),
    run({ cniBinDir }) {
      const missing = cniPluginNames.filter((name) => !existsSync(join(cniBinDir, name)));
      if (missing.length === 0) return undefined;
      return { found: `${missing.join(', ')} not in ${cniBinDir}`, advice: remedies.cniPlugins };
    },
  },
  { ...programCheck('containerd', 'containerd'), applies: usesOwnContainerd },
  { ...programCheck('containerd-shim-runc-v2', 'containerd'), applies: usesOwnContainerd },
  {
    ...programCheck('runc', 'runc'),
    applies: (config) => usesOwnContainerd(config) && ['auto', 'runc'].includes(config.defaultRuntime),
  },
  { name: 'Docker', applies: usesDocker, run: (config) => dockerProblem(dockerSocketOf(config)) },
  {
    name: 'cri-dockerd',
    applies: usesDocker,
    run: () => (isInstalled('cri-dockerd') ? undefined : { found: 'not found', advice: remedies.criDockerd }),
  },
  // cri-dockerd reads a pod's addresses with these.
  { ...programCheck('nsenter', 'util-linux'), applies: usesDocker },
  { ...programCheck('ip', 'iproute2'), applies: usesDocker },
  programCheck('mount', 'mount (util-linux)'),
];

const recheckIntervalMs = 5000;

interface HostCheckerOptions {
  readonly logger?: Logger;
  readonly clock?: Clock;
  readonly checks?: readonly HostCheck[];
}

/** Returns a function that says why no pod can start here, with the remedies. It logs each new problem. */
export function hostChecker(
  config: Config,
  { logger, clock = systemClock, checks = hostChecks }: HostCheckerOptions = {},
): () => Promise<string[]> {
  const pending = new Set(checks.filter((check) => check.applies?.(config) ?? true));
  let logged: string[] = [];
  let last: { at: number; problems: Promise<string[]> } | undefined;
  const runOne = async (check: HostCheck): Promise<string[]> => {
    const problem = await check.run(config);
    if (problem !== undefined) return [`${check.name}: ${problem.found} -> ${problem.advice}`];
    if (check.once) pending.delete(check);
    return [];
  };
  const runAll = async (): Promise<string[]> => {
    const problems = (await Promise.all([...pending].map(runOne))).flat();
    for (const problem of problems) if (!logged.includes(problem)) logger?.error(`no pod can start: ${problem}`);
    logged = problems;
    return problems;
  };
  return () => {
    if (last === undefined || clock.elapsed() - last.at >= recheckIntervalMs)
      last = { at: clock.elapsed(), problems: runAll() };
    return last.problems;
  };
}
