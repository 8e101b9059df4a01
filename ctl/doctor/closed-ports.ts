// Which of a node's ports a firewall that denies by default has no rule for, and the command that opens them.
import type { SavedTable } from '../../daemon/netlink/iptables/saved-table.ts';
import type { ClosedInput } from '../../daemon/network/firewall/nftables-firewalls.ts';
import { type Judgement, warning } from './finding.ts';

type PortRange = readonly [first: number, last: number];

function judge(
  firewall: string,
  open: readonly PortRange[],
  wanted: readonly number[],
  commandFor: (ports: readonly number[]) => string,
): Judgement[] {
  const closed = wanted.filter((port) => !open.some(([first, last]) => port >= first && port <= last));
  if (closed.length === 0) return [];
  return [
    warning(
      `${firewall} has no rule for TCP ports ${closed.join(', ')}`,
      `if other nodes or clients are to connect, run: ${commandFor(closed)}`,
    ),
  ];
}

export function judgeIptablesPorts(name: string, table: SavedTable, wanted: readonly number[]): Judgement[] {
  const open = [...table.chains.values()]
    .flat()
    .filter((rule) => !/-p udp\b|-j (DROP|REJECT)\b/.test(rule))
    .flatMap((rule) => /(?<!! )--dports? (\S+)/.exec(rule)?.[1]?.split(',') ?? [])
    .map((range): PortRange => [Number(range.split(':')[0]), Number(range.split(':').at(-1))]);
  const isUfw = table.chains.has('ufw-user-input');
  return judge(name, open, wanted, (ports) =>
    isUfw ? `ufw allow ${ports.join()}/tcp` : `${name} -I INPUT -p tcp -m multiport --dports ${ports.join()} -j ACCEPT`,
  );
}

export function judgeNftablesPorts(
  { chain, isFirewalld, openTcpPorts }: ClosedInput,
  wanted: readonly number[],
): Judgement[] {
  return judge(isFirewalld ? 'firewalld' : `nftables chain ${chain}`, openTcpPorts, wanted, (ports) =>
    isFirewalld
      ? `firewall-cmd --permanent ${ports.map((port) => `--add-port=${port}/tcp`).join(' ')} && firewall-cmd --reload`
      : `nft insert rule ${chain} tcp dport '{ ${ports.join(', ')} }' accept`,
  );
}
