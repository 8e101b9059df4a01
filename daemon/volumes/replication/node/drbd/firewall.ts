// Lets only the two kernels of a volume talk on its port. The table outlives balsad, and ends with the node's last copy.
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { addressBytes, isIpv6 } from '../../../../lib/ip.ts';
import { Mutex } from '../../../../lib/mutex.ts';
import { replaceFile } from '../../../../lib/replace-file.ts';
import { type IpFamily, ipFamilies } from '../../../../netlink/ip-families.ts';
import { loadNetlink, type NftablesOperation } from '../../../../netlink/netlink.ts';
import {
  bitwise,
  compare,
  concatenatedType,
  dataTypes,
  drop,
  firstRegister,
  hooks,
  hostOrder,
  inSet,
  loadMeta,
  loadPayload,
  loadPort,
  notInSet,
  portBytes,
  priorities,
  verdict,
} from '../../../../netlink/nftables/expressions.ts';
import { PacketFields } from '../../../../netlink/nftables/packet-fields.ts';
import type { Addresses } from './addresses.ts';
import { runDirectory } from './programs.ts';

export const firewallTable = 'balsa-drbd';

interface GuardedPort extends Addresses {
  readonly port: number;
}

type End = 'source' | 'destination';

const isTcp = [loadMeta('l4proto', firstRegister), compare(firstRegister, 'equal', Buffer.from([6]))];
/** The kernel's own sockets have no user, and do not match. */
const isFromProcess = [loadMeta('skuid', firstRegister), compare(firstRegister, 'notEqual', hostOrder(-1))];
const isFromOtherThanRoot = [loadMeta('skuid', firstRegister), compare(firstRegister, 'notEqual', hostOrder(0))];

const tcpFlags = { offset: 13, syn: 0x02, reset: 0x04 };
const isNeitherSynNorReset = [
  loadPayload('transport', tcpFlags.offset, 1, firstRegister),
  bitwise(firstRegister, Buffer.from([tcpFlags.syn | tcpFlags.reset]), Buffer.from([0])),
  compare(firstRegister, 'equal', Buffer.from([0])),
];

function createTable(family: IpFamily, ports: readonly GuardedPort[]): NftablesOperation[] {
  const table = { family, table: firewallTable };
  const fields = new PacketFields(family);
  const keyLength = fields.addressLength + 4;
  const keyType = concatenatedType(family === 'ip' ? dataTypes.address4 : dataTypes.address6, dataTypes.service);
  const sets = (['own', 'peer'] as const).flatMap((set): NftablesOperation[] => {
    const keys = ports.map((one) => Buffer.concat([addressBytes(one[set]), portBytes(one.port)], keyLength));
    return [
      { operation: 'addSet', ...table, set, flags: 0, keyType, keyLength },
      { operation: 'addElements', ...table, set, keyLength, keys: Buffer.concat(keys) },
    ];
  });

  const match = (address: End, port: End, test: typeof inSet, set: keyof Addresses) => [
    fields[address](firstRegister),
    loadPort(port, firstRegister + fields.addressRegisters),
    test(set, firstRegister),
  ];
  const toOwnPort = match('destination', 'destination', inSet, 'own');
  const toPeersPort = match('destination', 'destination', inSet, 'peer');
  const dropped = [
    { chain: 'input', packets: [...toOwnPort, ...match('source', 'destination', notInSet, 'peer')] },
    // The peer cannot tell this node's kernel from its masqueraded pods, or from its processes.
    { chain: 'postrouting', packets: [...toPeersPort, ...match('source', 'destination', notInSet, 'own')] },
    { chain: 'postrouting', packets: [...toPeersPort, ...isFromOtherThanRoot] },
    // balsad probes whether the peer listens, so root may begin a handshake.
    { chain: 'postrouting', packets: [...toPeersPort, ...isFromProcess, ...isNeitherSynNorReset] },
    // DRBD listens only while it connects, so a process could take the port and wait for the peer.
    { chain: 'postrouting', packets: [...match('source', 'source', inSet, 'own'), ...isFromProcess] },
  ];
  const base = { operation: 'addChain', ...table, type: 'filter', priority: priorities.filter } as const;
  return [
    { operation: 'addTable', ...table },
    ...sets,
    { ...base, chain: 'input', hook: hooks.input },
    { ...base, chain: 'postrouting', hook: hooks.postrouting },
    ...dropped.map(
      ({ chain, packets }): NftablesOperation => ({
        operation: 'addRule',
        ...table,
        chain,
        expressions: [...isTcp, ...packets, verdict(drop)],
      }),
    ),
  ];
}

/** A device that is `StandAlone` forgets its peer, which may still be listening. So a file has the addresses. */
const portFileOf = (resource: string): string => join(runDirectory, `${resource}.port`);

function guardedPorts(): GuardedPort[] {
  const names = existsSync(runDirectory) ? readdirSync(runDirectory) : [];
  return names
    .filter((name) => /^balsa-\w+\.port$/.test(name))
    .map((name) => JSON.parse(readFileSync(join(runDirectory, name), 'utf8')));
}

function replaceTable(family: IpFamily): NftablesOperation[] {
  const ports = guardedPorts().filter(({ own }) => isIpv6(own) === (family === 'ip6'));
  return [
    { operation: 'addTable', family, table: firewallTable },
    { operation: 'deleteTable', family, table: firewallTable },
    ...(ports.length === 0 ? [] : createTable(family, ports)),
  ];
}

const writes = new Mutex();

/** Replaces the table in one transaction. */
export const writeFirewall = (): Promise<void> =>
  writes.run(() => loadNetlink().nftablesCommit(ipFamilies().flatMap(replaceTable)));

export async function guardPort(resource: string, port: GuardedPort): Promise<void> {
  replaceFile(portFileOf(resource), JSON.stringify(port), 0o600, { directoryMode: 0o700, sync: 'none' });
  await writeFirewall();
}

export async function releasePort(resource: string): Promise<void> {
  rmSync(portFileOf(resource), { force: true });
  await writeFirewall();
}
