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
    const blocks = this.#blocksOf(cidr);
    for (const index of blocks) this.#used.add(index);
    return blocks.length > 0;
  }

  /** A free block, one of `preferred` if possible; undefined when all are taken. `preferred` may be any text. */
  allocate(preferred: readonly string[] = []): string | undefined {
    for (const cidr of preferred) {
      const [index] = parseCidr(cidr)?.prefixLength === this.#blockPrefix ? this.#blocksOf(cidr) : [];
      if (index !== undefined && !this.#used.has(index)) return this.#take(index);
    }
    for (let tried = 0n; tried < this.#count; tried++) {
      const index = (this.#next + tried) % this.#count;
      if (this.#used.has(index)) continue;
      this.#next = index + 1n;
      return this.#take(index);
    }
    return undefined;
  }

  #take(index: bigint): string {
    this.#used.add(index);
    const address = this.#base + (index << BigInt(this.#bits - this.#blockPrefix));
    return `${formatIp({ family: this.isIPv6 ? 6 : 4, value: address })}/${this.#blockPrefix}`;
  }

  release(cidr: string): void {
    for (const index of this.#blocksOf(cidr)) this.#used.delete(index);
  }

  #blocksOf(cidr: string): bigint[] {
    const { ip, prefixLength, bits } = readCidr(cidr);
    if (bits !== this.#bits) return [];
    const hostMask = (1n << BigInt(bits - prefixLength)) - 1n;
    const first = this.#indexOf(ip.value & ~hostMask);
    const last = this.#indexOf(ip.value | hostMask);
    const blocks: bigint[] = [];
    for (let i = first < 0n ? 0n : first; i <= last && i < this.#count; i++) blocks.push(i);
    return blocks;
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
