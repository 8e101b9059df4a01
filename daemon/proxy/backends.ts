import type { Logger } from '../lib/logger.ts';
import type { Netlink } from '../netlink/netlink.ts';
import { removeResetTables } from '../node-loss/traffic/tcp-resets.ts';
import { IptablesBackend } from './iptables/iptables-backend.ts';
import { IpvsBackend } from './ipvs/ipvs-backend.ts';
import { nftablesRefusal } from './nftables/kernel-support.ts';
import { NftablesBackend } from './nftables/nftables-backend.ts';
import type { NodePortOptions } from './node-port-addresses.ts';
import type { RuleBackend } from './service-rules.ts';

export type ProxyMode = 'auto' | RuleBackend['name'];

export interface BackendOptions extends NodePortOptions {
  readonly netlink: Netlink;
  readonly logger: Logger;
  readonly clusterPodCidrs: readonly string[];
  readonly nodeIps: readonly string[];
}

const backends: Readonly<Record<RuleBackend['name'], (options: BackendOptions) => RuleBackend>> = {
  nftables: (options) => new NftablesBackend(options),
  iptables: (options) => new IptablesBackend(options),
  ipvs: (options) => new IpvsBackend(options),
};

/** The backend asked for; for `auto` the first that this kernel can do. Rules of the others are removed. */
export async function selectBackend(mode: ProxyMode, options: BackendOptions): Promise<RuleBackend> {
  const refusal = mode === 'iptables' ? undefined : await nftablesRefusal(options.netlink);
  if (refusal !== undefined) {
    const cause = `the kernel lacks nftables features of Linux 5.6 (${refusal})`;
    if (mode !== 'auto') throw new Error(`--proxy-mode ${mode} cannot work: ${cause}; use --proxy-mode iptables`);
    options.logger.warn(`Services use iptables: ${cause}`);
  }
  const name = mode === 'auto' ? (refusal === undefined ? 'nftables' : 'iptables') : mode;
  const used: readonly string[] = name === 'ipvs' ? [name, 'nftables'] : [name];
  const create = backends[name];
  for (const [other, createOther] of Object.entries(backends)) {
    if (!used.includes(other)) await removeRules(createOther(options), options.logger);
  }
  return create(options);
}

export async function cleanupBackends(netlink: Netlink, logger: Logger, except: readonly string[] = []): Promise<void> {
  for (const [name, create] of Object.entries(backends)) {
    if (!except.includes(name))
      await removeRules(create({ netlink, logger, clusterPodCidrs: [], nodeIps: [] }), logger);
  }
  await removeRules({ name: 'nftables', cleanup: () => removeResetTables(netlink) }, logger);
}

/** A backend whose programs or kernel parts are missing has left nothing to remove. */
async function removeRules(backend: Pick<RuleBackend, 'name' | 'cleanup'>, logger: Logger): Promise<void> {
  try {
    await backend.cleanup();
  } catch (error) {
    logger.debug({ err: error, backend: backend.name }, 'no rules of this proxy backend to remove');
  }
}
