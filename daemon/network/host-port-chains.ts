import { parseRule, parseSavedTable, type SavedTable } from '../netlink/iptables/saved-table.ts';
import type { Netlink } from '../netlink/netlink.ts';
import { findTables } from './firewall/filter-tables.ts';

/** Has a rule for each container with host ports, also for those of Podman and nerdctl. */
const entryChain = 'CNI-HOSTPORT-DNAT';
const sharedChains = [entryChain, 'CNI-HOSTPORT-MASQ', 'CNI-HOSTPORT-SETMARK'];

/** The rules that portmap makes once for all containers, by chain and target. */
const sharedRules = [
  `PREROUTING ${entryChain}`,
  `OUTPUT ${entryChain}`,
  'POSTROUTING CNI-HOSTPORT-MASQ',
  'CNI-HOSTPORT-MASQ MASQUERADE',
  'CNI-HOSTPORT-SETMARK MARK',
];

/** Input for iptables-restore; none if the chains are in use. Nothing is flushed, so it fails whole if a rule is added meanwhile. */
export function removalLines({ chains }: SavedTable): string[] {
  const rules = [...chains]
    .flatMap(([chain, texts]) => texts.map((text) => ({ chain, text, target: parseRule(text).target })))
    .filter(({ chain, target }) => sharedChains.includes(chain) || sharedChains.includes(target));
  if (rules.some(({ chain, target }) => !sharedRules.includes(`${chain} ${target}`))) return [];
  return [
    ...rules.map(({ chain, text }) => `-D ${chain} ${text}`),
    ...sharedChains.filter((chain) => chains.has(chain)).map((chain) => `-X ${chain}`),
  ];
}

/** Removes the chains that the CNI portmap plugin leaves after its last container. It makes them again when it needs them. */
export async function removeUnusedHostPortChains(netlink: Netlink): Promise<void> {
  for (const { commands } of await findTables(netlink, 'nat')) {
    if (commands === undefined) continue;
    const lines = removalLines(parseSavedTable(await commands.save('nat')));
    if (lines.length > 0) await commands.restore(`*nat\n${lines.join('\n')}\nCOMMIT\n`);
  }
}
