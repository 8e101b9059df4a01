import { isOwnDnsService } from '../apimachinery/balsa/dns-service.ts';
import type { Service } from '../apimachinery/types/core-v1.ts';
import { addressBytes, isIpv6 } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';
import { ipFamilies } from '../netlink/ip-families.ts';
import { touchesTable, watchKernel } from '../netlink/kernel-watch.ts';
import { loadNetlink, type NftablesExpression, type NftablesOperation } from '../netlink/netlink.ts';
import {
  accept,
  compare,
  destinationNat,
  firstRegister,
  hasSocket,
  hooks,
  loadMeta,
  loadPort,
  loadValue,
  portBytes,
  priorities,
  setPort,
  verdict,
} from '../netlink/nftables/expressions.ts';
import { PacketFields } from '../netlink/nftables/packet-fields.ts';
import { protocolNumbers } from '../netlink/protocols.ts';

export interface PortSharingOptions {
  readonly listen: { readonly host: string; readonly port: number };
  /** Whether the Service proxy must still be able to send the address to another DNS. */
  readonly isTakenOver: () => boolean;
  /** Another program has changed the table: `sync` is due. */
  readonly onChange: () => void;
  readonly logger: Logger;
}

type Rule = readonly NftablesExpression[];
interface Chain {
  readonly type: 'nat' | 'filter';
  readonly hook: keyof typeof hooks;
  readonly priority: number;
  readonly rules: readonly Rule[];
}

const table = 'balsa-dns';
/** The port of the responder's sockets. */
const socketPort = 10_235;
/** Firewalls and connection tracking lie between these priorities, and see only the DNS port. */
const [beforeAll, afterAll] = [-450, 1000];

/** True for the Service of another DNS, such as CoreDNS, that has the cluster's DNS address. */
export const takesOver = (service: Service, address: string): boolean =>
  service.spec?.clusterIPs?.includes(address) === true && !isOwnDnsService(service);

/**
 * Lets the cluster DNS share port 53 with the host's other DNS servers. A socket on port 53 would
 * conflict with every server that listens on all addresses, and the rules of `hostPort` pods and of
 * Docker's published ports match any local address.
 *
 * So the responder's sockets have another port. The table `balsa-dns` translates the DNS address to
 * itself, which ends NAT before a host port can take the query. It changes the port only after the
 * host's firewall, which therefore sees port 53. If the kernel refuses that, the responder listens
 * on port 53.
 */
export class PortSharing {
  readonly #options: PortSharingOptions;
  readonly #netlink = loadNetlink();
  readonly #watch: { stop(): void };
  #changesPorts = false;
  /** `isTakenOver` as it was written; undefined: the table is to be written. */
  #written: boolean | undefined;

  constructor(options: PortSharingOptions) {
    this.#options = options;
    this.#watch = watchKernel({
      netlink: this.#netlink,
      concerns: (event) => touchesTable(event, table),
      onChange: () => {
        this.#written = undefined;
        options.onChange();
      },
      logger: options.logger,
    });
  }

  /** The port that the responder's sockets must have, as of the last `sync`. */
  get socketPort(): number {
    return this.#changesPorts ? socketPort : this.#options.listen.port;
  }

  /** Writes as much as the kernel accepts: it may lack a module, or forbid changes to packets in a user namespace. */
  async sync(): Promise<void> {
    const { listen } = this.#options;
    const isTakenOver = this.#options.isTakenOver();
    if (this.#written === isTakenOver) return;
    this.#written = isTakenOver;
    const fields = new PacketFields(isIpv6(listen.host) ? 'ip6' : 'ip');
    const kept = isTakenOver ? [] : keepDestination(fields, listen);
    this.#changesPorts = await this.#write(
      creation(fields, [...kept, ...changePorts(fields, listen)]),
      'other programs cannot listen on port 53 of all addresses; load the kernel module nft_socket',
    );
    if (!this.#changesPorts) await this.#write(creation(fields, kept), 'a hostPort 53 would take its queries');
  }

  #write(operations: readonly NftablesOperation[], consequence: string): Promise<boolean> {
    return this.#netlink.nftablesCommit([...removal(), ...operations]).then(
      () => true,
      (err: unknown) => {
        this.#options.logger.warn({ err }, `the kernel refuses rules for the cluster DNS: ${consequence}`);
        return false;
      },
    );
  }

  /** Leaves the table in place. */
  stop(): void {
    this.#watch.stop();
  }
}

export const removePortSharing = (): Promise<void> => loadNetlink().nftablesCommit(removal());

const removal = (): NftablesOperation[] =>
  ipFamilies().flatMap((family) => [
    { operation: 'addTable', family, table },
    { operation: 'deleteTable', family, table },
  ]);

const creation = ({ family }: PacketFields, chains: readonly Chain[]): NftablesOperation[] => [
  { operation: 'addTable', family, table },
  ...chains.flatMap(({ type, hook, priority, rules }): NftablesOperation[] => {
    const chain = { family, table, chain: `${type}-${hook}` };
    return [
      { operation: 'addChain', ...chain, type, hook: hooks[hook], priority },
      ...rules.map((expressions): NftablesOperation => ({ operation: 'addRule', ...chain, expressions })),
    ];
  }),
];

/** One rule for UDP and one for TCP: packets with this address and port at one end get `action`. */
function rulesFor(
  fields: PacketFields,
  end: 'source' | 'destination',
  host: string,
  port: number,
  action: Rule,
): Rule[] {
  const r = firstRegister;
  return [protocolNumbers.UDP, protocolNumbers.TCP].map((protocol) => [
    ...[fields[end](r), compare(r, 'equal', addressBytes(host))],
    ...[loadMeta('l4proto', r), compare(r, 'equal', Buffer.from([protocol]))],
    ...[loadPort(end, r), compare(r, 'equal', portBytes(port))],
    ...action,
  ]);
}

/** Translates the destination to itself. A connection is translated once, so the rules for ports of "any local address" are skipped. */
function keepDestination(fields: PacketFields, { host, port }: PortSharingOptions['listen']): Chain[] {
  const [address, service] = [firstRegister, firstRegister + 4];
  const rules = rulesFor(fields, 'destination', host, port, [
    loadValue(addressBytes(host), address),
    loadValue(portBytes(port), service),
    destinationNat(fields.family, address, service),
  ]);
  const priority = priorities.destinationNat - 10;
  return (['prerouting', 'output'] as const).map((hook) => ({ type: 'nat', hook, priority, rules }));
}

/** Without a socket on the other port a packet keeps its port, so a responder that was started without these rules works under them. */
function changePorts(fields: PacketFields, { host, port }: PortSharingOptions['listen']): Chain[] {
  const queries = [
    ...rulesFor(fields, 'destination', host, port, setPort('destination', socketPort)),
    ...rulesFor(fields, 'destination', host, socketPort, [...hasSocket(firstRegister), verdict(accept)]),
    ...rulesFor(fields, 'destination', host, socketPort, setPort('destination', port)),
  ];
  const responses = rulesFor(fields, 'source', host, socketPort, setPort('source', port));
  return [
    { type: 'filter', hook: 'input', priority: afterAll, rules: queries },
    { type: 'filter', hook: 'output', priority: beforeAll, rules: responses },
  ];
}
