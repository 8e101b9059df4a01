import { type Cidr, formatIp, parseCidr } from '../../lib/ip.ts';

/** A pod network cut into equal blocks, one per node. Addresses are integers, so both IP families are alike. */
export class CidrSet {
  readonly #base: bigint;
  readonly #bits: number;
  readonly #blockPrefix: number;
  readonly #count: bigint;
  readonly #used = new Set<bigint>();
  /** Where to look next: blocks are not given out again right after they were freed. */
  #next = 0n;

  /** `cidr` such as `10.244.0.0/16`; `blockPrefix` the prefix length of a block, such as 24. Throws on what is neither. */
  constructor(cidr: string, blockPrefix: number) {
    const { ip, prefixLength, bits } = readCidr(cidr);
    if (blockPrefix < prefixLength || blockPrefix > bits) {
      throw new RangeError(`node CIDR mask size /${blockPrefix} does not fit into the pod network ${cidr}`);
    }
    this.#bits = bits;
    this.#blockPrefix = blockPrefix;
    this.#base = (ip.value >> BigInt(bits - prefixLength)) << BigInt(bits - prefixLength);
    this.#count = 1n << BigInt(blockPrefix - prefixLength);
  }

  get isIPv6(): boolean {
    return this.#bits === 128;
  }

  /** Takes every block that `cidr` overlaps; false when it lies outside of this network. */
  occupy(cidr: string): boolean {
    const { ip, prefixLength, bits } = readCidr(cidr);
    if (bits !== this.#bits) return false;
    const first = this.#indexOf(ip.value);
    const last = this.#indexOf(ip.value + (1n << BigInt(bits - prefixLength)) - 1n);
    if (last < 0n || first >= this.#count) return false;
    for (let i = first < 0n ? 0n : first; i <= last && i < this.#count; i++) this.#used.add(i);
    return true;
  }

  /** A free block; undefined when all are taken. */
  allocate(): string | undefined {
    for (let tried = 0n; tried < this.#count; tried++) {
      const index = (this.#next + tried) % this.#count;
      if (this.#used.has(index)) continue;
      this.#used.add(index);
      this.#next = index + 1n;
      const address = this.#base + (index << BigInt(this.#bits - this.#blockPrefix));
      return `${formatIp({ family: this.isIPv6 ? 6 : 4, value: address })}/${this.#blockPrefix}`;
    }
    return undefined;
  }

  release(cidr: string): void {
    const { ip, bits } = readCidr(cidr);
    if (bits === this.#bits) this.#used.delete(this.#indexOf(ip.value));
  }

  #indexOf(address: bigint): bigint {
    return (address - this.#base) >> BigInt(this.#bits - this.#blockPrefix);
  }
}

function readCidr(cidr: string): Cidr {
  const parsed = parseCidr(cidr);
  if (parsed === undefined) throw new RangeError(`invalid CIDR address: ${cidr}`);
  return parsed;
}
