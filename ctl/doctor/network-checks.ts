import { existsSync } from 'node:fs';
import { tcpPortsToOpen } from '../../daemon/config/open-ports.ts';
import { optionRows } from '../../daemon/config/options.ts';
import { isDisabled } from '../../daemon/config/parts.ts';
import { inheritedDns } from '../../daemon/kubelet/container/dns.ts';
import { kernelOptionAdvice, missingNftablesOption, serviceProbes } from '../../daemon/kubelet/node/nftables-probe.ts';
import { isIpv6 } from '../../daemon/lib/ip.ts';
import { isMissingProgram, runProgram } from '../../daemon/lib/run-program.ts';
import { IptablesCommands } from '../../daemon/netlink/iptables/commands.ts';
import { hasJump, parseSavedTable, type SavedTable } from '../../daemon/netlink/iptables/saved-table.ts';
import { loadNetlink } from '../../daemon/netlink/netlink.ts';
import { tunnels } from '../../daemon/netlink/pod-tunnels.ts';
import { differingSysctls, forwardingSysctls } from '../../daemon/netlink/sysctls.ts';
import { acceptChainOf, builtInChains, deniesByDefault } from '../../daemon/network/firewall/accept-rules.ts';
import { findFilterTables } from '../../daemon/network/firewall/filter-tables.ts';
import { readFilterTable } from '../../daemon/network/firewall/firewall.ts';
import { findBlockingFirewalls, findClosedInputs } from '../../daemon/network/firewall/nftables-firewalls.ts';
import { podsWithoutHostPorts } from '../../daemon/network/host-ports.ts';
import { type NetworkRecord, readNetworkRecord } from '../../daemon/network/network-record.ts';
import { type ClusterRanges, describeOverlaps, findOverlaps } from '../../daemon/network/overlap.ts';
import { readPodAttachments } from '../../daemon/network/pod-attachments.ts';
import { judgeIptablesPorts, judgeNftablesPorts } from './closed-ports.ts';
import { checkDns } from './dns-check.ts';
import { type Finding, failure, type Judgement, ok, warning } from './finding.ts';
import { checkWireguard, encryptsHere } from './wireguard-check.ts';

export interface NetworkTarget {
  readonly dataDir: string;
  readonly runDir: string;
  readonly server: boolean;
  /** The address ranges, in the form of balsad's options. If absent, the running node's ranges or the defaults are used. */
  readonly podCidr?: string;
  readonly serviceCidr?: string;
}

interface Subject extends ClusterRanges {
  readonly dataDir: string;
  readonly server: boolean;
  /** Undefined: no node runs here. */
  readonly running: NetworkRecord | undefined;
}

const restoreAdvice = 'balsad restores this within 5 s; if it stays missing, its log says why: journalctl -u balsad';

function defaultOf(option: string): string {
  const row = optionRows.find(({ name }) => name === option);
  return row !== undefined && 'fallback' in row ? String(row.fallback) : '';
}

async function checkOverlap(subject: Subject): Promise<Judgement[]> {
  const netlink = loadNetlink();
  const { running, serviceCidrs } = subject;
  // Another pod network has routes of its own in the pod range.
  const podCidrs = running !== undefined && isDisabled(running, 'network') ? [] : subject.podCidrs;
  const overlaps = findOverlaps({ podCidrs, serviceCidrs }, await netlink.routes(), await netlink.links());
  if (overlaps.length > 0) return [{ verdict: 'warning', ...describeOverlaps(overlaps) }];
  return [ok(`${[...podCidrs, ...serviceCidrs].join(', ')} overlap no route of this host`)];
}

/** The cluster DNS and the API server run on the host, and a network such as Flannel opens only FORWARD. */
export function judgeOtherNetwork(name: string, table: SavedTable, podCidr: string): Judgement {
  const acceptsPods = [...table.chains].some(
    ([chain, rules]) =>
      /input/i.test(chain) && rules.some((rule) => rule.includes(`-s ${podCidr} `) && rule.endsWith('-j ACCEPT')),
  );
  if (acceptsPods || !deniesByDefault(table, 'INPUT'))
    return ok(`${name} denies by default; your network plugin must allow the traffic of pods`);
  const command = [...table.chains.keys()].some((chain) => /^ufw6?-user-input$/.test(chain))
    ? `ufw allow from ${podCidr}`
    : `${name} -I INPUT -s ${podCidr} -j ACCEPT`;
  return warning(
    `${name} denies by default in INPUT, and with --disable network balsad adds no rule for pods`,
    `if pods reach neither the cluster DNS nor the API, run: ${command}`,
  );
}

async function checkFirewalls({ podCidrs, server, running, dataDir }: Subject): Promise<Judgement[]> {
  const judgements: Judgement[] = [];
  const ports = running?.tcpPorts ?? tcpPortsToOpen(server ? ['server', 'agent'] : ['agent']);
  for (const { family, variant, name, commands } of await findFilterTables(loadNetlink())) {
    const cidr = podCidrs.find((one) => isIpv6(one) === (family === 'ip6'));
    if (cidr === undefined) continue;
    if (commands === undefined && variant === 'legacy') {
      const found = `${name} has a filter table, but its program is missing`;
      judgements.push(warning(found, 'install iptables, so that balsad can add accept rules'));
    }
    const table = commands && (await readFilterTable(commands));
    const denying = builtInChains.filter((chain) => table !== undefined && deniesByDefault(table, chain));
    if (table === undefined || denying.length === 0) continue;
    const found = `${name} denies by default in ${denying.join(', ')}`;
    const hasRules = denying.every(
      (chain) => hasJump(table, chain, acceptChainOf(chain)) && hasJump(table, acceptChainOf(chain), 'ACCEPT'),
    );
    if (running !== undefined && isDisabled(running, 'network')) judgements.push(judgeOtherNetwork(name, table, cidr));
    else if (hasRules) judgements.push(ok(`${found}; pods are accepted`));
    else if (running === undefined) judgements.push(ok(`${found}; balsad will add accept rules for pods`));
    else judgements.push(failure(`${found}; no rule accepts pods`, restoreAdvice));

    if (family === 'ip' && denying.includes('INPUT')) judgements.push(...judgeIptablesPorts(name, table, ports));
  }
  for (const input of await findClosedInputs()) judgements.push(...judgeNftablesPorts(input, ports));
  const tunnel = encryptsHere(dataDir) ? tunnels.wireguard : tunnels.vxlan;
  const nodeIps = running === undefined ? [] : [running.nodeIp];
  for (const { name, advice } of await findBlockingFirewalls({ podCidrs, nodeIps }, tunnel)) {
    judgements.push(warning(`${name} denies pod traffic`, advice));
  }
  return judgements.length > 0 ? judgements : [ok('none denies pod traffic')];
}

/** Whether the chain exists and has rules. Without `nft`, only its table can be seen. */
async function hasRules(family: 'ip' | 'ip6', table: string, chain: string): Promise<boolean> {
  if ((await loadNetlink().nftablesTable(family, table)) === null) return false;
  return runProgram('nft', ['--json', 'list', 'chain', family, table, chain]).then(
    ({ stdout }) => stdout.includes('"rule"'),
    isMissingProgram,
  );
}

const hasServiceRules: Record<NonNullable<NetworkRecord['proxyMode']>, (family: 'ip' | 'ip6') => Promise<boolean>> = {
  nftables: (family) => hasRules(family, 'balsa-proxy', 'services'),
  ipvs: (family) => hasRules(family, 'balsa-ipvs', 'postrouting'),
  iptables: async (family) =>
    hasJump(parseSavedTable(await new IptablesCommands(family, '').save('nat')), 'PREROUTING', 'KUBE-SERVICES'),
};

async function checkKernelState({ running }: Subject): Promise<Judgement[]> {
  if (running === undefined) return [];
  const netlink = loadNetlink();
  const missing = differingSysctls(forwardingSysctls(running.podCidrs)).map((name) => name.replaceAll('/', '.'));
  for (const cidr of running.podCidrs) {
    const family = isIpv6(cidr) ? 'ip6' : 'ip';
    if (!isDisabled(running, 'network') && !(await hasRules(family, 'balsa-network', 'nat-postrouting')))
      missing.push(`masquerading of ${cidr}`);
    if (!isDisabled(running, 'network') && !(await hasRules(family, 'balsa-network', 'guard')))
      missing.push(`the rules that keep other machines out of ${cidr}`);
    if (running.proxyMode !== undefined && !(await hasServiceRules[running.proxyMode](family)))
      missing.push(`Service rules (${family})`);
  }
  if (!isDisabled(running, 'dns') && !(await netlink.addresses()).some(({ address }) => address === running.clusterDns))
    missing.push(`the DNS address ${running.clusterDns}`);
  const pods = isDisabled(running, 'network') ? [] : await readPodAttachments(running.ipamDir);
  const routed = new Set((await netlink.routes()).map(({ destination }) => destination));
  for (const { address } of pods.flatMap(({ result }) => result.ips ?? [])) {
    const ip = address.split('/')[0]!;
    if (!routed.has(ip)) missing.push(`the route to the pod at ${ip}`);
  }
  for (const { portMappings } of await podsWithoutHostPorts(pods))
    missing.push(...portMappings.map(({ hostPort }) => `host port ${hostPort}`));
  if (missing.length > 0) return [failure(`missing: ${missing.join(', ')}`, restoreAdvice)];
  return [ok('the rules, routes and addresses of the running node are in place')];
}

async function checkServiceOptions(): Promise<Judgement[]> {
  const missing = await missingNftablesOption(undefined, serviceProbes);
  if (missing === undefined) return [];

  const found = `the kernel lacks ${missing.option}, so Services use iptables, and fail without its modules`;
  return [warning(found, kernelOptionAdvice(missing))];
}

const networkChecks: Readonly<Record<string, (subject: Subject) => Promise<Judgement[]>>> = {
  'address ranges': checkOverlap,
  firewall: checkFirewalls,
  Services: checkServiceOptions,
  'kernel state': checkKernelState,
  DNS: async ({ running }) =>
    running === undefined || isDisabled(running, 'dns')
      ? []
      : checkDns(running.clusterDns, await inheritedDns(running)),
  encryption: ({ dataDir, running }) => checkWireguard(dataDir, running !== undefined),
};

/** Firewalls, overlapping routes, and what a running node should have in the kernel. Changes nothing. */
export async function examineNetwork(target: NetworkTarget): Promise<Finding[]> {
  const record = await readNetworkRecord(target.runDir);
  const subject: Subject = {
    dataDir: target.dataDir,
    server: target.server,
    running: record !== undefined && existsSync(`/proc/${record.pid}`) ? record : undefined,
    podCidrs: target.podCidr?.split(',') ?? record?.podCidrs ?? [defaultOf('podCidr')],
    serviceCidrs: target.serviceCidr?.split(',') ?? record?.serviceCidrs ?? [defaultOf('serviceCidr')],
  };
  const findings: Finding[] = [];
  for (const [check, judge] of Object.entries(networkChecks)) {
    const judgements = await judge(subject).catch((error: Error): Judgement[] => [
      warning(
        `cannot be checked: ${error.message.split('\n')[0]}`,
        process.getuid?.() === 0 ? 'mend that and run doctor again' : 'run this as root to check it',
      ),
    ]);
    findings.push(...judgements.map((judgement) => ({ check, ...judgement })));
  }
  return findings;
}
