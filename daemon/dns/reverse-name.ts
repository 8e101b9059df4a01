import { formatIp } from '../lib/ip.ts';

/** The address in `4.3.2.1.in-addr.arpa` or in the nibbles of an `ip6.arpa` name; undefined: it is neither. */
export function addressOfReverseName(name: string): string | undefined {
  const four = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.in-addr\.arpa$/.exec(name);
  if (four !== null) {
    const bytes = four.slice(1).reverse();
    return bytes.every((byte) => Number(byte) <= 255) ? bytes.map(Number).join('.') : undefined;
  }
  const six = /^((?:[0-9a-f]\.){32})ip6\.arpa$/.exec(name);
  if (six === null) return undefined;
  const nibbles = six[1]!.split('.').slice(0, 32).reverse().join('');
  return formatIp({ family: 6, value: BigInt(`0x${nibbles}`) });
}
