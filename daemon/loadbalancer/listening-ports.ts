import { existsSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { bytesToNumber, formatIp } from '../lib/ip.ts';

/** `state`: of a socket that waits for any client. The kernel lists listening TCP sockets before all others. */
const tables = [
  { file: 'tcp', protocol: 'TCP', state: '0A' },
  { file: 'tcp6', protocol: 'TCP', state: '0A' },
  { file: 'udp', protocol: 'UDP', state: '07' },
  { file: 'udp6', protocol: 'UDP', state: '07' },
];

/** The kernel prints 32-bit words in the host's byte order. */
function addressOf(hex: string): string {
  const words = Uint32Array.from(hex.match(/.{8}/g) ?? [], (word) => Number.parseInt(word, 16));
  const value = bytesToNumber(Buffer.from(words.buffer));
  const isMapped = value >> 32n === 0xffffn;
  return formatIp(hex.length === 8 || isMapped ? { family: 4, value: value & 0xffffffffn } : { family: 6, value });
}

/**
 * The ports, as `22/TCP`, on which a program in this network namespace listens at one of `addresses` or at all addresses. They are
 * read rather than tried, because a bind could make the program's own fail.
 */
export async function listeningPorts(addresses: readonly string[]): Promise<Set<string>> {
  const ports = new Set<string>();
  const relevant = new Set([...addresses, '0.0.0.0', '::']);
  for (const { file, protocol, state } of tables) {
    // A kernel without IPv6 has no such table.
    if (file.endsWith('6') && !existsSync(`/proc/net/${file}`)) continue;
    await using handle = await open(`/proc/net/${file}`);
    for await (const line of handle.readLines()) {
      const [, address, port, found] = /^ *\d+: (\w+):(\w+) \S+ (\w+)/.exec(line) ?? [];
      if (address === undefined || port === undefined) continue;
      if (found !== state && protocol === 'TCP') break;
      if (found === state && relevant.has(addressOf(address))) ports.add(`${Number.parseInt(port, 16)}/${protocol}`);
    }
  }
  return ports;
}
