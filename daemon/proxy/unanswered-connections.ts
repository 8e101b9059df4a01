import type { Logger } from '../lib/logger.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { ipFamilies } from '../netlink/ip-families.ts';
import type { ConntrackTuple, Netlink } from '../netlink/netlink.ts';
import { protocolNumbers } from '../netlink/protocols.ts';
import { isTranslated, tcpStates } from '../node-loss/traffic/stuck-connections.ts';
import type { ServiceRules } from './service-rules.ts';
import { allowedTargets, ownAddresses, staleAmong } from './stale-connections.ts';

/** A pod that still runs answers a SYN within this time, and its connection must not be cut. */
const answerMs = 500;

const keyOf = ({ source, sourcePort, destination, destinationPort }: ConntrackTuple): string =>
  `${source} ${sourcePort} ${destination} ${destinationPort}`;

/**
 * After a node's boot, the EndpointSlices still name its pods' former addresses. A SYN that was sent to one is
 * retransmitted to it until the client gives up. Without its conntrack entry, the SYN is given an endpoint anew.
 */
export class UnansweredConnections {
  readonly #netlink: Netlink;
  readonly #nodeIps: readonly string[];
  readonly #loop: SyncLoop;
  #rules: ServiceRules = { ports: new Map() };
  /** The connections that waited for a former endpoint in the last sweep. */
  #waiting = new Set<string>();

  constructor(netlink: Netlink, nodeIps: readonly string[], logger: Logger) {
    this.#netlink = netlink;
    this.#nodeIps = nodeIps;
    this.#loop = new SyncLoop({
      sync: () => this.#sweep(),
      failure: 'cannot free the connections that wait for a former endpoint',
      minInterval: answerMs,
      maxInterval: 3_600_000,
      logger,
    });
  }

  /** Call it when the kernel's rules have changed to `rules`. */
  requestSweep(rules: ServiceRules): void {
    this.#rules = rules;
    this.#loop.request();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  async #sweep(): Promise<void> {
    const stale: ConntrackTuple[] = [];
    for (const family of ipFamilies()) {
      const opening = await this.#netlink.conntrackList(family, protocolNumbers.TCP, tcpStates.synSent);
      if (!opening.some(isTranslated)) continue;

      const rules = [...this.#rules.ports.values()].filter((rule) => rule.protocol === 'TCP' && rule.family === family);
      const own = await ownAddresses(this.#netlink, this.#nodeIps);
      for (const tuple of staleAmong(opening.filter(isTranslated), allowedTargets(rules, rules), own))
        stale.push(tuple);
    }

    const unanswered = stale.filter((tuple) => this.#waiting.has(keyOf(tuple)));
    if (unanswered.length > 0) await this.#netlink.conntrackDelete(unanswered);
    this.#waiting = new Set(stale.map(keyOf).filter((key) => !this.#waiting.has(key)));
    if (this.#waiting.size > 0) this.#loop.request();
  }
}
