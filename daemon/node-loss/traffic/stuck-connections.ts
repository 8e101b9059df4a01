import type { Logger } from '../../lib/logger.ts';
import { SyncLoop } from '../../lib/sync-loop.ts';
import { type IpFamily, ipFamilies } from '../../netlink/ip-families.ts';
import type { ConntrackEntry, Netlink } from '../../netlink/netlink.ts';
import { protocolNumbers } from '../../netlink/protocols.ts';
import type { Silence } from '../rules/reachability.ts';
import { provokeAck, resetRuleLifetimeMs, writeResetTable } from './tcp-resets.ts';

/** The verdict on the node at the far end of a connection. Undefined: it is reachable. */
export type SilenceOf = (connection: ConntrackEntry) => Silence | undefined;

/** In the states from `established` to `lastAck`, a client may still wait for its server. */
export const tcpStates = { synSent: 1, established: 3, lastAck: 6 } as const;
/** A packet may be lost, and kernels limit their challenge ACKs. So the first sweeps follow each other closely. */
const quickSweeps = 8;

export const isTranslated = ({ original, reply }: ConntrackEntry): boolean => original.destination !== reply.source;

/** Frees the clients of TCP connections that lead through this node to an unreachable one. It works alike in all proxy modes. */
export class StuckConnections {
  readonly #netlink: Netlink;
  readonly #logger: Logger;
  readonly #loop: SyncLoop;
  readonly #familiesWithTable = new Set<IpFamily>();
  #sweepsLeft = 0;

  /** `readVerdicts` is called once for each list of connections. */
  constructor(netlink: Netlink, readVerdicts: () => SilenceOf, logger: Logger) {
    this.#netlink = netlink;
    this.#logger = logger;
    this.#loop = new SyncLoop({
      sync: () => this.#sweep(readVerdicts),
      failure: 'cannot reset the connections to a lost node',
      minInterval: 500,
      maxInterval: resetRuleLifetimeMs / 2,
      logger,
    });
  }

  get hasSweepsLeft(): boolean {
    return this.#sweepsLeft > 0;
  }

  requestSweep(): void {
    this.#sweepsLeft = quickSweeps;
    this.#loop.request();
  }

  async stop(): Promise<void> {
    await this.#loop.stop();
    for (const family of this.#familiesWithTable) await this.#reset(family, []);
  }

  async #sweep(readVerdicts: () => SilenceOf): Promise<void> {
    if (this.#sweepsLeft <= 0 && this.#familiesWithTable.size === 0) return;

    this.#sweepsLeft--;
    for (const family of ipFamilies()) {
      const connections = await this.#netlink.conntrackList(family, protocolNumbers.TCP);
      const silenceOf = readVerdicts();

      // Without its conntrack entry, a retransmitted SYN is given an endpoint anew.
      const opening = connections.filter(
        (one) => one.tcpState === tcpStates.synSent && isTranslated(one) && silenceOf(one),
      );
      await this.#netlink.conntrackDelete(opening.map(({ original }) => original));

      const open = connections.filter(
        ({ tcpState }) => tcpState >= tcpStates.established && tcpState <= tcpStates.lastAck,
      );
      await this.#reset(
        family,
        open.filter((one) => silenceOf(one) === 'lost'),
      );
    }
    if (this.#sweepsLeft > 0 && this.#familiesWithTable.size > 0) this.#loop.request();
  }

  async #reset(family: IpFamily, connections: readonly ConntrackEntry[]): Promise<void> {
    if (!this.#familiesWithTable.has(family)) {
      if (connections.length === 0) return;
      this.#logger.info({ connections: connections.length }, 'resetting the connections to a lost node');
    }
    await writeResetTable(this.#netlink, family, connections);
    if (connections.length === 0) this.#familiesWithTable.delete(family);
    else this.#familiesWithTable.add(family);

    // A client may be gone too, and its route with it.
    const warn = (err: unknown): void =>
      this.#logger.warn({ err }, 'a client of a lost node gets its reset only when it sends');
    if (this.#sweepsLeft >= 0) await Promise.all(connections.map((one) => provokeAck(this.#netlink, one).catch(warn)));
  }
}
