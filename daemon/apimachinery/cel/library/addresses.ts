import { formatIp, type IpNumber, IpRange, isIpv4Mapped, parseIp } from '../../../lib/ip.ts';
import { goQuoted } from '../../go-value.ts';
import { reading } from '../cost.ts';
import { CelRuntimeError, fail } from '../errors.ts';
import { Instance } from '../values.ts';
import { type Extent, forEach, type Library } from './library.ts';

/** Kubernetes' libraries of IP addresses and their ranges. */

class Address extends Instance {
  readonly ip: IpNumber;

  constructor(ip: IpNumber) {
    super();
    this.ip = ip;
  }

  get type(): string {
    return 'net.IP';
  }

  override equals({ ip }: this): boolean {
    return ip.family === this.ip.family && ip.value === this.ip.value;
  }
}

class Cidr extends Instance {
  readonly address: Address;
  readonly bits: number;
  readonly range: IpRange;

  constructor(ip: IpNumber, bits: number) {
    super();
    this.address = new Address(ip);
    this.bits = bits;
    this.range = new IpRange(`${formatIp(ip)}/${bits}`);
  }

  get type(): string {
    return 'net.CIDR';
  }

  override equals(other: this): boolean {
    return this.range.cidr === other.range.cidr;
  }
}

const notMapped = (ip: IpNumber, text: string): void => {
  if (isIpv4Mapped(ip)) fail(`IPv4-mapped IPv6 address ${goQuoted(text)} is not allowed`);
};

const unreadable = (text: string): string => `ParseAddr(${goQuoted(text)}): unable to parse IP`;

function readAddress(text: string): Address {
  const [plain = '', zone] = text.split('%');
  const ip =
    parseIp(plain) ??
    fail(`IP Address ${goQuoted(text)} parse error during conversion from string: ${unreadable(text)}`);
  if (zone !== undefined) fail(`IP address ${goQuoted(text)} with zone value is not allowed`);
  notMapped(ip, text);
  return new Address(ip);
}

function readCidr(text: string): Cidr {
  const failed = 'network address parse error during conversion from string: ';
  const refuse = (why: string) => fail(`${failed}${failed}netip.ParsePrefix(${goQuoted(text)}): ${why}`);
  const slash = text.lastIndexOf('/');
  if (slash < 0) refuse("no '/'");
  const [address, bits] = [text.slice(0, slash), text.slice(slash + 1)];
  if (address.includes('%')) refuse('IPv6 zones cannot be present in a prefix');
  const ip = parseIp(address) ?? refuse(unreadable(address));
  if (!/^(0|[1-9]\d*)$/.test(bits)) refuse(`bad bits after slash: ${goQuoted(bits)}`);
  if (Number(bits) > (ip.family === 4 ? 32 : 128)) refuse('prefix length out of range');
  notMapped(ip, text);
  return new Cidr(ip, Number(bits));
}

const canRead = (read: (text: string) => Instance) => (text: string) => {
  try {
    read(text);
    return true;
  } catch (error) {
    if (error instanceof CelRuntimeError) return false;
    throw error;
  }
};

function within(...cidrs: readonly string[]): (address: Address) => boolean {
  const ranges = cidrs.map((cidr) => new IpRange(cidr));
  return ({ ip }) => ranges.some((range) => range.contains(ip));
}

const special = {
  isUnspecified: within('0.0.0.0/32', '::/128'),
  isLoopback: within('127.0.0.0/8', '::1/128'),
  isLinkLocalUnicast: within('169.254.0.0/16', 'fe80::/10'),
  isLinkLocalMulticast: within('224.0.0.0/24', ...Array.from('0123456789abcdef', (flags) => `ff${flags}2::/16`)),
};
const isForMany = within('224.0.0.0/4', '255.255.255.255/32', 'ff00::/8');

const containsIp = ({ range }: Cidr, { ip }: Address): boolean => range.contains(ip);
const containsCidr = (outer: Cidr, inner: Cidr): boolean =>
  inner.bits >= outer.bits && containsIp(outer, inner.address);

const cost = (text: Extent): number => reading(text.most);
/** Steps for comparing addresses, and ranges. */
const [ipSteps, cidrSteps] = [4, 7];

export const addresses: Library = {
  'ip(string): net.IP': { run: readAddress, cost },
  'isIP(string): bool': { run: canRead(readAddress), cost },
  'ip.isCanonical(string): bool': {
    run: (text: string) => formatIp(readAddress(text).ip) === text,
    cost: (text) => reading(2 * text.most),
  },
  'string(net.IP): string': ({ ip }: Address) => formatIp(ip),
  '(net.IP).family(): int': ({ ip }: Address) => BigInt(ip.family),
  ...forEach(Object.entries(special), ([name, test]) => ({ [`(net.IP).${name}(): bool`]: test })),
  '(net.IP).isGlobalUnicast(): bool': (address: Address) =>
    ![isForMany, ...Object.values(special)].some((test) => test(address)),
  'cidr(string): net.CIDR': { run: readCidr, cost },
  'isCIDR(string): bool': { run: canRead(readCidr), cost },
  'string(net.CIDR): string': ({ range }: Cidr) => range.cidr,
  '(net.CIDR).ip(): net.IP': ({ address }: Cidr) => address,
  '(net.CIDR).isMask(): bool': ({ address, range }: Cidr) => address.ip.value === range.first,
  '(net.CIDR).masked(): net.CIDR': ({ range, bits }: Cidr) =>
    new Cidr({ family: range.family, value: range.first }, bits),
  '(net.CIDR).prefixLength(): int': ({ bits }: Cidr) => BigInt(bits),
  '(net.CIDR).containsIP(string): bool': {
    run: (cidr: Cidr, text: string) => containsIp(cidr, readAddress(text)),
    cost: (_, text) => ipSteps + cost(text),
  },
  '(net.CIDR).containsIP(net.IP): bool': { run: containsIp, cost: () => ipSteps },
  '(net.CIDR).containsCIDR(string): bool': {
    run: (cidr: Cidr, text: string) => containsCidr(cidr, readCidr(text)),
    cost: (_, text) => cidrSteps + cost(text),
  },
  '(net.CIDR).containsCIDR(net.CIDR): bool': { run: containsCidr, cost: () => cidrSteps },
};
