import { type Peer, probeAddress } from './peers.ts';
import type { SendProbe } from './probe.ts';

const probesPerRound = 16;

/** Changes with the peer's own result, so that one node's finding has the other probe at once. */
const keyOf = ({ cidr, ownCidr, probeVia, report }: Peer): string =>
  [cidr, ownCidr, probeVia, report?.unreached.includes(ownCidr!)].join();

/** Finds the nodes on this link to which the network does not pass packets with pods' addresses. */
export class DirectProbes {
  readonly #send: SendProbe;
  /** The round in which each peer was last probed. */
  #probedIn = new Map<string, number>();
  #round = 0;
  #unreached: Set<string>;

  /** `unreached`: the results from before a restart. */
  constructor(send: SendProbe, unreached: readonly string[]) {
    this.#send = send;
    this.#unreached = new Set(unreached);
  }

  get unreached(): string[] {
    return [...this.#unreached].sort();
  }

  /** Probes the peers that have waited longest. Returns whether some have never been probed. */
  async run(peers: readonly Peer[]): Promise<boolean> {
    const queue = peers
      .filter(({ probeVia }) => probeVia !== undefined)
      .map((peer) => ({ ...peer, key: keyOf(peer) }))
      .map((peer) => ({ ...peer, round: this.#probedIn.get(peer.key) ?? 0 }))
      .sort((a, b) => a.round - b.round);
    this.#round++;
    this.#probedIn = new Map(queue.map(({ key, round }, index) => [key, index < probesPerRound ? this.#round : round]));
    this.#unreached = new Set(queue.map(({ cidr }) => cidr).filter((cidr) => this.#unreached.has(cidr)));
    await Promise.all(
      queue.slice(0, probesPerRound).map(async ({ cidr, ownCidr }) => {
        if (await this.#send({ from: probeAddress(ownCidr!), to: probeAddress(cidr) })) this.#unreached.delete(cidr);
        else this.#unreached.add(cidr);
      }),
    );
    return queue[probesPerRound]?.round === 0;
  }
}
