import { bytesToNumber, formatIp, IpRange, parseIp, parsePrefix } from './ip.ts';

interface Range {
  readonly family: 4 | 6;
  readonly first: bigint;
  readonly last: bigint;
}

/** Addresses that Services of type LoadBalancer are given. */
export class AddressPool {
  readonly #ranges: readonly Range[];

  /** `entries`: CIDRs (`192.0.2.0/28`), ranges (`192.0.2.10-192.0.2.20`) and single addresses. Throws on anything else. */
  constructor(entries: readonly string[]) {
    this.#ranges = entries.map(parseRange);
  }

  get isEmpty(): boolean {
    return this.#ranges.length === 0;
  }

  includes(address: string): boolean {
    const ip = parseIp(address);
    if (ip === undefined) return false;
    return this.#ranges.some(
      ({ family, first, last }) => family === ip.family && first <= ip.value && ip.value <= last,
    );
  }

  /** Whether an entry is this address and no other. */
  listsAlone(address: string): boolean {
    const ip = parseIp(address);
    return this.#ranges.some(
      ({ family, first, last }) => family === ip?.family && first === ip.value && last === first,
    );
  }

  /** The first and the last address of each part of the pool that lies in `cidr`. */
  endsWithin(cidr: string): string[] {
    const outer = new IpRange(cidr);
    const outerLast = outer.first + outer.size - 1n;
    return this.#ranges
      .filter(({ family, first, last }) => family === outer.family && first <= outerLast && last >= outer.first)
      .flatMap(({ first, last }) => [first, last, outer.first, outerLast].sort((a, b) => Number(a - b)).slice(1, 3))
      .map((value) => formatIp({ family: outer.family, value }));
  }

  /** The lowest address of the family that is not taken; undefined: there is none left. */
  firstFree(family: 4 | 6, isTaken: (address: string) => boolean): string | undefined {
    for (const range of this.#ranges) {
      if (range.family !== family) continue;
      for (let number = range.first; number <= range.last; number++) {
        const address = formatIp({ family, value: number });
        if (!isTaken(address)) return address;
      }
    }
    return undefined;
  }
}

function parseRange(entry: string): Range {
  const bad = (): never => {
    throw new Error(`--load-balancer-pool: ${JSON.stringify(entry)} is not a CIDR, a range a-b or an address`);
  };
  if (entry.includes('-')) {
    const [from, to, ...rest] = entry.split('-').map(parseIp);
    if (from === undefined || to?.family !== from.family || rest.length > 0 || from.value > to.value) return bad();
    return { family: from.family, first: from.value, last: to.value };
  }
  const prefix = parsePrefix(entry);
  if (prefix === undefined) return bad();
  const family = prefix.first.length === 4 ? 4 : 6;
  const [first, last] = [bytesToNumber(prefix.first), bytesToNumber(prefix.last)];
  // The network's own address and its broadcast address are no host's.
  return family === 4 && prefix.length < 31 ? { family, first: first + 1n, last: last - 1n } : { family, first, last };
}
