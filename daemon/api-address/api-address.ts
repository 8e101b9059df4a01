import { setTimeout as delay } from 'node:timers/promises';
import { fullPrefix } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';
import { every, type Periodic } from '../lib/periodic.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { isNetlinkError, loadNetlink, type Netlink } from '../netlink/netlink.ts';
import { uplinkOf } from '../netlink/uplink.ts';
import { virtualAddress } from '../netlink/virtual-address.ts';
import type { Store } from '../store/store.ts';

/** How often the address is announced again: a neighbour may have missed it, or heard another server meanwhile. */
const repeatMs = 1000;
/** Seconds after which the kernel drops the address of a daemon that was killed or hangs: by then another server leads. */
const holdSeconds = 5;
/**
 * How often it is announced until then. The dead daemon's kernel still has it, and names it when it asks for the host of a
 * client that it has unsent data for: that client then takes the address to be there again.
 */
const insistMs = 250;
/**
 * How long the address outlasts the lead, until the next leader's announcement has turned clients to that server. A connection
 * that is still in the listener's backlog when the address goes gets no reset, and its client waits for its own timeout.
 */
const lingerMs = 400;

export interface ApiAddressOptions {
  readonly address: string;
  readonly nodeIps: readonly string[];
  readonly store: Pick<Store, 'isLeader' | 'onLeadership'>;
  /** Ends connections that came by the address, before it goes: their clients connect again, to the server that has it then. */
  readonly disconnect: (address: string) => void;
  /** Returns the name of the node whose own address it is, if there is one. */
  readonly owningNode: () => string | undefined;
  readonly nodeName: string;
  readonly netlink?: Netlink;
  readonly linger?: () => Promise<void>;
  readonly logger: Logger;
}

export interface ApiAddressHolder {
  problem(): string | undefined;
  stop(): Promise<void>;
}

/**
 * One address for the Kubernetes API, whichever servers live: the one that leads the store holds it, on the link that leads to
 * the other nodes. So a client that knows this address alone waits no longer than for an election. A node's address is never claimed.
 */
export function holdApiAddress(options: ApiAddressOptions): ApiAddressHolder {
  const { address, nodeIps, nodeName, store, disconnect, owningNode, logger, linger = () => delay(lingerMs) } = options;
  const netlink = options.netlink ?? loadNetlink();
  const prefixLength = fullPrefix(address);
  const release = async (): Promise<void> => {
    if (owningNode() === nodeName) return;
    const held = (await netlink.addresses()).filter((each) => each.address === address);
    if (held.length === 0) return;
    logger.info({ address }, "releasing the API's virtual IP");
    await linger();
    disconnect(address);
    for (const { index } of held)
      await netlink.addressDelete({ index, address, prefixLength }).catch((error: unknown) => {
        if (!isNetlinkError(error, 'EADDRNOTAVAIL')) throw error;
      });
  };
  let insisting: Periodic | undefined;
  const insist = (index: number): void => {
    const until = performance.now() + holdSeconds * 1000;
    void insisting?.stop();
    insisting = every(insistMs, { logger }, () => {
      if (!leads || performance.now() > until) return void insisting?.stop();
      netlink
        .addressAnnounce({ index, address })
        .catch((error: unknown) => logger.debug({ err: error, address }, "cannot announce the API's virtual IP"));
    });
  };
  let leads = false;
  const loop = new SyncLoop({
    sync: async () => {
      const led = leads;
      leads = store.isLeader() && owningNode() === undefined;
      if (!leads) return release();
      const { index } = await uplinkOf(netlink, nodeIps);
      if (index === 0)
        throw new Error("no network interface leads to other hosts: the API's virtual IP cannot be announced");
      await netlink.addressReplace({ ...virtualAddress(index, address), validSeconds: holdSeconds });
      await netlink.addressAnnounce({ index, address });
      if (led) return;
      logger.info({ address }, "acquired the API's virtual IP");
      insist(index);
    },
    minInterval: 20,
    maxInterval: repeatMs,
    logger,
  });
  const unsubscribe = store.onLeadership(() => loop.request());
  loop.request();
  return {
    problem() {
      const node = owningNode();
      return (
        node &&
        `--api-address ${address} is the address of the node ${node}, so no server holds it: run balsactl config set api-address=<free address>`
      );
    },
    async stop() {
      unsubscribe();
      void insisting?.stop();
      await loop.stop();
      await release();
    },
  };
}
