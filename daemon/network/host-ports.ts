import { argv } from '../lib/argv.ts';
import { isIpv6 } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';
import { isMissingProgram, type ProgramError, runProgram } from '../lib/run-program.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import type { IpFamily } from '../netlink/ip-families.ts';
import { IptablesCommands } from '../netlink/iptables/commands.ts';
import { pollLegacyTables } from '../netlink/iptables/legacy-tables.ts';
import { hasJump, parseRule, parseSavedTable, type SavedTable } from '../netlink/iptables/saved-table.ts';
import { touchesTable, watchKernel } from '../netlink/kernel-watch.ts';
import { loadNetlink, type Netlink } from '../netlink/netlink.ts';
import { type PortmapBackend, portmapPlugin } from './cni-config.ts';
import { runCniPlugin } from './cni-plugin.ts';
import { type PodAttachment, readPodAttachments } from './pod-attachments.ts';

export interface HostPortsOptions {
  readonly netlink: Netlink;
  readonly ipamDir: string;
  readonly cniBinDir: string;
  readonly logger: Logger;
}

/** A pod that is being removed loses its rules before its address: rules must be missing this long to count as lost. */
const confirmMs = 1000;
/** Where portmap's backend `nftables` keeps its rules. */
const nftablesTable = 'cni_hostport';

/** Runs the CNI portmap plugin again for pods whose host-port rules have been removed. */
export function keepHostPorts(options: HostPortsOptions): { stop(): Promise<void> } {
  const { netlink, ipamDir, cniBinDir, logger } = options;
  let missingSince = new Map<string, number>();
  let confirming: NodeJS.Timeout | undefined;
  /** Pods whose rules we wrote: the runtime may have removed the pod at that very moment. */
  const restored = new Map<string, PodAttachment>();

  const sync = async (): Promise<void> => {
    const pods = (await readPodAttachments(ipamDir)).filter(({ portMappings }) => portMappings.length > 0);
    for (const [id, pod] of restored) {
      if (pods.some(({ containerId }) => containerId === id)) continue;
      await runPortmap(cniBinDir, 'DEL', pod);
      restored.delete(id);
    }
    const now = performance.now();
    const missing = await podsWithoutHostPorts(pods);
    missingSince = new Map(missing.map(({ containerId }) => [containerId, missingSince.get(containerId) ?? now]));
    for (const pod of missing) {
      const { containerId } = pod;
      if (now - missingSince.get(containerId)! < confirmMs) continue;
      missingSince.delete(containerId);
      restored.set(containerId, pod);
      const hostPorts = pod.portMappings.map(({ hostPort }) => hostPort);
      await runPortmap(cniBinDir, 'ADD', pod).then(
        () => logger.warn({ hostPorts }, 'restored host ports that another program removed'),
        (error: unknown) => logger.error({ err: error, hostPorts }, 'cannot restore host ports'),
      );
      watch.wrote();
    }
    clearTimeout(confirming);
    if (missingSince.size > 0) confirming = setTimeout(() => loop.request(), confirmMs).unref();
  };
  const loop = new SyncLoop({
    sync,
    failure: "cannot restore pods' host ports",
    minInterval: 50,
    maxInterval: 60_000,
    logger,
  });
  const watch = watchKernel({
    netlink,
    concerns: (event) =>
      ['nat', nftablesTable].some((table) => touchesTable(event, table)) ||
      (event.kind === 'link' && restored.size > 0),
    poll: () => pollLegacyTables(netlink, ['nat']),
    onChange: () => loop.request(),
    logger,
  });
  loop.request();
  return {
    async stop() {
      watch.stop();
      await loop.stop();
      clearTimeout(confirming);
    },
  };
}

/** A rule with the extensions that portmap uses. The kernel of RHEL 10 has iptables' tables, but not these modules. */
const portmapRule =
  '-t nat -A OUTPUT -p tcp -m multiport --dports 1 -m addrtype --dst-type LOCAL -m comment --comment probe -j DNAT --to-destination 10.0.0.1';

/** Undefined if it is not clear: portmap then chooses for each pod, and reports what is wrong. */
export async function detectPortmapBackend(): Promise<PortmapBackend | undefined> {
  const options = { timeoutMs: 5000, env: { ...process.env, LC_ALL: 'C' } };
  try {
    await runProgram('iptables', ['-t', 'filter', '-S', 'INPUT', '1', '--wait'], options);
  } catch {
    return undefined;
  }
  // The rule ends with its network namespace.
  return runProgram('unshare', ['--net', 'iptables', '--wait', ...portmapRule.split(' ')], options).then(
    () => 'iptables',
    ({ stderr = '' }: ProgramError) => (/missing kernel module|Couldn't load/.test(stderr) ? 'nftables' : 'iptables'),
  );
}

async function lackingIptablesRules(pods: readonly PodAttachment[], family: IpFamily): Promise<PodAttachment[]> {
  const nat = parseSavedTable(await new IptablesCommands(family, '').save('nat'));
  return pods.filter((pod) => !hasSharedRules(nat) || !hasPodRules(nat, pod, family));
}

/** portmap writes a pod's rules in one transaction, with its sandbox's ID as their comment. */
async function lackingNftablesRules(pods: readonly PodAttachment[], family: IpFamily): Promise<PodAttachment[]> {
  if ((await loadNetlink().nftablesTable(family, nftablesTable)) === null) return [...pods];
  const { stdout } = await runProgram('nft', argv`list table ${family} ${nftablesTable}`);
  return pods.filter(({ containerId }) => !stdout.includes(containerId));
}

/** Returns the pods that lack some of portmap's rules. None on a host without the backend's program. */
export async function podsWithoutHostPorts(pods: readonly PodAttachment[]): Promise<PodAttachment[]> {
  const missing = new Set<PodAttachment>();
  for (const family of ['ip', 'ip6'] as const) {
    const served = pods.filter((pod) => mappingCount(pod, family) > 0);
    if (served.length === 0) continue;
    try {
      let lacking = await lackingIptablesRules(served, family);
      if (lacking.length > 0 && (await detectPortmapBackend()) === 'nftables')
        lacking = await lackingNftablesRules(lacking, family);
      for (const pod of lacking) missing.add(pod);
    } catch (error) {
      if (!isMissingProgram(error)) throw error;
    }
  }
  return [...missing];
}

function mappingCount({ portMappings, result }: PodAttachment, family: IpFamily): number {
  const inFamily = (address: string): boolean => isIpv6(address) === (family === 'ip6');
  if (!result.ips?.some(({ address }) => inFamily(address))) return 0;
  const served = portMappings.filter(({ hostIP }) => hostIP === '' || inFamily(hostIP));
  return new Set(served.map((mapping) => JSON.stringify(mapping))).size;
}

function hasSharedRules(nat: SavedTable): boolean {
  return (
    hasJump(nat, 'PREROUTING', 'CNI-HOSTPORT-DNAT') &&
    hasJump(nat, 'OUTPUT', 'CNI-HOSTPORT-DNAT') &&
    hasJump(nat, 'POSTROUTING', 'CNI-HOSTPORT-MASQ') &&
    hasJump(nat, 'CNI-HOSTPORT-MASQ', 'MASQUERADE') &&
    hasJump(nat, 'CNI-HOSTPORT-SETMARK', 'MARK')
  );
}

function hasPodRules(nat: SavedTable, pod: PodAttachment, family: IpFamily): boolean {
  const entry = nat.chains.get('CNI-HOSTPORT-DNAT')?.find((rule) => rule.includes(pod.containerId));
  const rules = nat.chains.get(parseRule(entry ?? '').target) ?? [];
  return rules.filter((rule) => parseRule(rule).target === 'DNAT').length >= mappingCount(pod, family);
}

/** Both commands are idempotent. */
async function runPortmap(cniBinDir: string, command: 'ADD' | 'DEL', pod: PodAttachment): Promise<void> {
  const backend = await detectPortmapBackend();
  const config = { ...portmapPlugin, ...(backend && { backend }), runtimeConfig: { portMappings: pod.portMappings } };
  await runCniPlugin(cniBinDir, command, config, pod);
}
