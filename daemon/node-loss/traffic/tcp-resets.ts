// Resets TCP connections on behalf of a server that is gone. A client accepts a reset only with the exact sequence
// number, which conntrack does not tell. So a rule has the kernel answer the client's next segment with a reset, and a
// stray SYN makes a client that only waits send such a segment: the challenge ACK of RFC 5961.
import { addressBytes, isIpv6 } from '../../lib/ip.ts';
import { type IpFamily, ipFamilies } from '../../netlink/ip-families.ts';
import type { ConntrackEntry, ConntrackTuple, Netlink, NftablesOperation } from '../../netlink/netlink.ts';
import {
  compare,
  concatenatedType,
  dataTypes,
  firstRegister,
  hooks,
  inSet,
  loadMeta,
  loadPort,
  portBytes,
  priorities,
  rejectWithTcpReset,
  setFlags,
} from '../../netlink/nftables/expressions.ts';
import { PacketFields } from '../../netlink/nftables/packet-fields.ts';
import { protocolNumbers } from '../../netlink/protocols.ts';

const tableName = 'balsa-resets';
/** The kernel forgets a connection after this long, so a balsad that was killed leaves nothing in force. */
export const resetRuleLifetimeMs = 60_000;

/** Replaces the connections whose clients get a reset for anything that they send. */
export function writeResetTable(
  netlink: Netlink,
  family: IpFamily,
  connections: readonly ConntrackEntry[],
): Promise<void> {
  const table = { family, table: tableName };
  return netlink.nftablesCommit([
    { operation: 'addTable', ...table },
    { operation: 'deleteTable', ...table },
    ...(connections.length === 0 ? [] : createTable(family, connections)),
  ]);
}

export async function removeResetTables(netlink: Netlink): Promise<void> {
  for (const family of ipFamilies()) await writeResetTable(netlink, family, []);
}

function createTable(family: IpFamily, connections: readonly ConntrackEntry[]): NftablesOperation[] {
  const table = { family, table: tableName };
  const fields = new PacketFields(family);
  const set = { ...table, set: 'connections', keyLength: 2 * fields.addressLength + 8 };
  const address = family === 'ip' ? dataTypes.address4 : dataTypes.address6;
  const keyType = concatenatedType(address, dataTypes.service, address, dataTypes.service);

  // The filter hooks see a packet after its destination is translated, and before its source is.
  const keys = connections.flatMap(({ original, reply }) =>
    [original, reply].flatMap(({ source, sourcePort }) => [
      addressBytes(source),
      portBytes(sourcePort),
      Buffer.alloc(2),
    ]),
  );
  const client = firstRegister;
  const server = client + fields.addressRegisters + 1;
  const expressions = [
    loadMeta('l4proto', firstRegister),
    compare(firstRegister, 'equal', Buffer.from([protocolNumbers.TCP])),
    fields.source(client),
    loadPort('source', client + fields.addressRegisters),
    fields.destination(server),
    loadPort('destination', server + fields.addressRegisters),
    inSet(set.set, client),
    rejectWithTcpReset,
  ];

  return [
    { operation: 'addTable', ...table },
    { operation: 'addSet', ...set, keyType, flags: setFlags.timeout, timeout: resetRuleLifetimeMs },
    { operation: 'addElements', ...set, keys: Buffer.concat(keys) },
    ...(['forward', 'output'] as const).flatMap((chain): NftablesOperation[] => [
      { operation: 'addChain', ...table, chain, type: 'filter', hook: hooks[chain], priority: priorities.filter },
      { operation: 'addRule', ...table, chain, expressions },
    ]),
  ];
}

/**
 * Sends the client a SYN-ACK as from the server. Conntrack takes that for a late retransmission whatever its sequence
 * number, and translates it like any reply.
 */
export function provokeAck(netlink: Netlink, { original, reply }: ConntrackEntry): Promise<void> {
  // The route is that to the client. There may be none to the address that masquerades it.
  return netlink.packetSend({ destination: original.source, packet: synAckPacket(reply) });
}

function synAckPacket({ source, sourcePort, destination, destinationPort, protocol }: ConntrackTuple): Buffer {
  const addresses = Buffer.concat([addressBytes(source), addressBytes(destination)]);
  const segment = Buffer.alloc(20);
  segment.writeUInt16BE(sourcePort, 0);
  segment.writeUInt16BE(destinationPort, 2);
  // A header of five words, with the flags SYN and ACK.
  segment.writeUInt16BE(0x5012, 12);
  const pseudoHeader = Buffer.from([...addresses, 0, protocol, 0, segment.length]);
  segment.writeUInt16BE(internetChecksum(Buffer.concat([pseudoHeader, segment])), 16);

  const hopLimit = 64;
  const ipHeader = isIpv6(source)
    ? [0x60, 0, 0, 0, 0, segment.length, protocol, hopLimit]
    : [0x45, 0, 0, 0, 0, 0, 0, 0, hopLimit, protocol, 0, 0];
  return Buffer.concat([Buffer.from(ipHeader), addresses, segment]);
}

/** RFC 1071. */
function internetChecksum(bytes: Buffer): number {
  let sum = 0;
  for (let offset = 0; offset < bytes.length; offset += 2) sum += bytes.readUInt16BE(offset);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}
