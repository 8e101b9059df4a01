import { type Cidr, formatIp, parseCidr } from '../../lib/ip.ts';

/** Indexes of blocks, which may lie outside the network. */
interface Span {
  readonly first: bigint;
  readonly last: bigint;
}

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

  /**
   * A free block; undefined when all are taken. If possible it is one of `preferred`, or else overlaps none of `avoided`,
   * of which the widest are given up first. Both may hold any text.
   */
  allocate(preferred: readonly string[] = [], avoided: readonly string[] = []): string | undefined {
    for (const cidr of preferred) {
      const [index] = parseCidr(cidr)?.prefixLength === this.#blockPrefix ? this.#blocksOf(cidr) : [];
      if (index !== undefined && !this.#used.has(index)) return this.#take(index);
    }
    const networks = avoided.flatMap((cidr) => parseCidr(cidr) ?? []).filter(({ bits }) => bits === this.#bits);
    const lengths = [...new Set(networks.map(({ prefixLength }) => prefixLength))].sort((a, b) => a - b);
    for (const shortest of [...lengths, Number.POSITIVE_INFINITY]) {
      const spans = networks.filter(({ prefixLength }) => prefixLength >= shortest).map((cidr) => this.#spanOf(cidr));
      const index = this.#firstFree(this.#next, spans) ?? this.#firstFree(0n, spans);
      if (index === undefined) continue;
      this.#next = index + 1n;
      return this.#take(index);
    }
    return undefined;
  }

  #firstFree(from: bigint, skipped: readonly Span[]): bigint | undefined {
    for (let index = from; index < this.#count; index++) {
      if (this.#used.has(index)) continue;
      const span = skipped.find(({ first, last }) => first <= index && index <= last);
      if (span === undefined) return index;
      index = span.last;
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

  #spanOf({ ip, prefixLength, bits }: Cidr): Span {
    const hostMask = (1n << BigInt(bits - prefixLength)) - 1n;
    return { first: this.#indexOf(ip.value & ~hostMask), last: this.#indexOf(ip.value | hostMask) };
  }

  #blocksOf(cidr: string): bigint[] {
    const parsed = readCidr(cidr);
    if (parsed.bits !== this.#bits) return [];
    const { first, last } = this.#spanOf(parsed);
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
