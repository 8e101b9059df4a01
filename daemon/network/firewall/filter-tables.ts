import type { IpFamily } from '../../netlink/ip-families.ts';
import { ipFamilies } from '../../netlink/ip-families.ts';
import { IptablesCommands } from '../../netlink/iptables/commands.ts';
import { hasLegacyTable } from '../../netlink/iptables/legacy-tables.ts';
import type { Netlink } from '../../netlink/netlink.ts';

/** A filter table of iptables. A host may have one of each variant, and a packet has to pass both. */
export interface FilterTable {
  readonly family: IpFamily;
  readonly variant: 'legacy' | 'nft';
  /** Such as `ip6tables-legacy`. */
  readonly name: string;
  /** Undefined: the host has no program for this variant. */
  readonly commands: IptablesCommands | undefined;
}

/** The filter tables that exist. On a host without one, this starts no process and creates nothing. */
export const findFilterTables = (netlink: Netlink): Promise<FilterTable[]> => findTables(netlink, 'filter');

export async function findTables(netlink: Netlink, table: 'filter' | 'nat'): Promise<FilterTable[]> {
  const tables: FilterTable[] = [];
  for (const family of ipFamilies()) {
    const exists = {
      legacy: await hasLegacyTable(family, table),
      nft: (await netlink.nftablesTable(family, table)) !== null,
    };
    for (const variant of ['legacy', 'nft'] as const) {
      if (!exists[variant]) continue;
      const commands = await IptablesCommands.find(family, variant);
      tables.push({ family, variant, name: `${family}tables-${variant}`, commands });
    }
  }
  return tables;
}
