import { type Peer, probeAddress } from './peers.ts';
import type { SendProbe } from './probe.ts';
import { hasReached } from './routing-report.ts';

const probesPerRound = 16;

/** Changes with the peer's own result, so that one node's finding has the other probe at once. */
const keyOf = ({ cidr, ownCidr, probeVia, report }: Peer): string =>
  [cidr, ownCidr, probeVia, hasReached(report, ownCidr)].join();

/** Finds the nodes on this link to which the network passes packets with pods' addresses. */
export class DirectProbes {
  readonly #send: SendProbe;
  /** The pass in which each peer was last probed. */
  #probedIn = new Map<string, number>();
  #round = 0;
  #peers: readonly Peer[] = [];
  #reached: Set<string>;

  /** `reached`: the results from before a restart. */
  constructor(send: SendProbe, reached: readonly string[]) {
    this.#send = send;
    this.#reached = new Set(reached);
  }

  get reached(): string[] {
    return [...this.#reached].sort();
  }

  /**
   * A direct route that is in use without probes, as with `--pod-routing direct`, counts as reached until one fails.
   * So a change to `auto` moves no working traffic to a VXLAN port that may be closed.
   */
  setPeers(peers: readonly Peer[]): void {
    const isReached = ({ cidr, ownCidr, route, probeVia }: Peer): boolean =>
      probeVia === undefined ? route === 'direct' && ownCidr !== undefined : this.#reached.has(cidr);
    this.#peers = peers;
    this.#reached = new Set(peers.filter(isReached).map(({ cidr }) => cidr));
  }

  /**
   * Probes the peers that have waited longest. Returns whether some have never been probed. `answering`: the pod
   * CIDRs whose direct route is known to work now.
   */
  async run(answering: ReadonlySet<string> = new Set()): Promise<boolean> {
    const queue = this.#peers
      .filter(({ probeVia }) => probeVia !== undefined)
      .map((peer) => ({ ...peer, key: keyOf(peer) }))
      .map((peer) => ({ ...peer, round: this.#probedIn.get(peer.key) ?? 0 }))
      .sort((a, b) => a.round - b.round);
    this.#round++;
    this.#probedIn = new Map(queue.map(({ key, round }, index) => [key, index < probesPerRound ? this.#round : round]));
    await Promise.all(
      queue.slice(0, probesPerRound).map(async ({ cidr, ownCidr }) => {
        if (this.#reached.has(cidr) && answering.has(cidr)) return;
        const probe = { from: probeAddress(ownCidr!), to: probeAddress(cidr) };
        // A change of route resets pods' connections to the node, so a route in use gets longer than a link's short drop.
        const isReached = (await this.#send(probe)) || (this.#reached.has(cidr) && (await this.#send(probe)));
        if (isReached) this.#reached.add(cidr);
        else this.#reached.delete(cidr);
      }),
    );
    return queue[probesPerRound]?.round === 0;
  }
}
