// Finds the part of nftables that a vendor's kernel was built without. The kernel itself only answers EOPNOTSUPP or ENOENT.
import { messagePatterns } from '../message-patterns.ts';
import { type ProbeResult, probeNetwork } from './host-probes.ts';

export interface MissingOption {
  readonly option: string;
  /** Undefined for an option that cannot be a module. */
  readonly module?: string;
}

const inNatChain = (hook: string, rule: string): string =>
  `add table ip t; add chain ip t ${hook}_nat { type nat hook ${hook} priority 0; }; add rule ip t ${hook}_nat ${rule}`;

type Probe = MissingOption & { readonly commands: string };

/** Each row needs the options of those before it. */
const podNetworkProbes: readonly Probe[] = [
  { option: 'CONFIG_NF_TABLES', module: 'nf_tables', commands: 'list tables' },
  { option: 'CONFIG_NF_TABLES_IPV4', commands: 'add table ip t' },
  { option: 'CONFIG_NF_TABLES_INET', commands: 'add table inet t' },
  { option: 'CONFIG_NFT_NAT', module: 'nft_nat nft_chain_nat', commands: inNatChain('output', 'dnat to 10.0.0.1') },
  { option: 'CONFIG_NFT_CT', module: 'nft_ct', commands: inNatChain('output', 'ct state new') },
  { option: 'CONFIG_NFT_MASQ', module: 'nft_masq', commands: inNatChain('postrouting', 'masquerade') },
];

/** Without these, Services fall back to iptables. */
export const serviceProbes: readonly Probe[] = [
  { option: 'CONFIG_NFT_NUMGEN', module: 'nft_numgen', commands: inNatChain('output', 'numgen random mod 2 0') },
  { option: 'CONFIG_NFT_REJECT', module: 'nft_reject_ipv4', commands: inNatChain('output', 'reject') },
  { option: 'CONFIG_NFT_FIB_IPV4', module: 'nft_fib_ipv4', commands: inNatChain('output', 'fib daddr type local') },
];

/** Only a clear refusal counts: the host may lack `nft`, which balsad does not need. */
const isRefusal = (result: ProbeResult): boolean => messagePatterns.hostRefuses.nftables.test(result ?? '');

/** Returns the first option that the kernel lacks. A kernel that has all costs one probe. */
export async function missingNftablesOption(
  probe = (commands: string): Promise<ProbeResult> => probeNetwork(['nft', commands]),
  probes = podNetworkProbes,
): Promise<MissingOption | undefined> {
  const allCommands = probes.map(({ commands }) => commands).filter((commands) => commands.startsWith('add '));
  if (!isRefusal(await probe(allCommands.join('; ')))) return undefined;
  for (const { commands, ...missing } of probes) if (isRefusal(await probe(commands))) return missing;
  return undefined;
}

export const kernelOptionAdvice = ({ option, module }: MissingOption): string =>
  `${module ? `run modprobe -a ${module}; if that fails, ` : ''}boot a kernel with ${option}, such as the distribution's standard one`;
