// Pool addresses in this host's kernel, which answers ARP and neighbour solicitations for them.
import { AddressPool } from '../lib/address-pool.ts';
import { fullPrefix } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';
import { isNetlinkError, type LinkAddress, loadNetlink, type Netlink } from '../netlink/netlink.ts';
import { uplinkOf } from '../netlink/uplink.ts';
import { virtualAddress } from '../netlink/virtual-address.ts';
import { type Guard, writeTakeoverGuard } from './takeover-guard.ts';

export interface Holding {
  readonly isAnnounced: boolean;
  readonly hasHeir: boolean;
  /** Whether the address comes from a node that has fallen silent. */
  readonly isTakeover: boolean;
  /** The own address of the live node that has probably held it until now. */
  readonly previousHolder: string | undefined;
}

export interface LinkState {
  readonly index: number;
  readonly held: readonly LinkAddress[];
  readonly hasCarrier: boolean;
  /** The neighbours that do not answer ARP. */
  readonly unresolved: ReadonlySet<string>;
}

/**
 * Seconds after which the kernel drops an address that no daemon holds any more. Another node takes it over when this one is no
 * longer Ready (50 s); until then it is as good here as ever.
 */
export const holdSeconds = 60;
/** Services and endpoints may change many times a second. */
const minRepeatMs = 1000;
const guardMs = { takeover: 4000, handOver: 30_000 };
/** `IFF_LOWER_UP`; `NUD_INCOMPLETE | NUD_FAILED` */
const carrierFlag = 0x10000;
const unresolvedStates = 0x21;
/** `IFA_F_PERMANENT` */
const permanentFlag = 0x80;

/** The pool's addresses with a full prefix are ours, whichever run of the daemon added them. */
async function heldAddresses(netlink: Netlink, pool: AddressPool, nodeIps: readonly string[]): Promise<LinkAddress[]> {
  return (await netlink.addresses()).filter(
    ({ address, prefixLength }) =>
      pool.includes(address) && !nodeIps.includes(address) && prefixLength === fullPrefix(address),
  );
}

export function createAddressHolder(netlink: Netlink, pool: AddressPool, nodeIps: readonly string[], logger: Logger) {
  const guards = new Map<string, Guard & { readonly until: number }>();
  let writtenGuard: string | undefined;
  let repeatedAt = 0;
  let hadCarrier = true;

  /** The carrier and the neighbours matter only while another node is silent. */
  async function read(isAnySilent: boolean): Promise<LinkState> {
    const { index } = await uplinkOf(netlink, nodeIps);
    if (index === 0) throw new Error('no link leads to other hosts: load-balancer addresses cannot be announced');
    const held = await heldAddresses(netlink, pool, nodeIps);
    if (!isAnySilent) return { index, held, hasCarrier: true, unresolved: new Set() };

    const hasCarrier = (await netlink.links()).some((link) => link.index === index && (link.flags & carrierFlag) !== 0);
    const failed = (await netlink.neighbours('ip')).filter(({ state }) => (state & unresolvedStates) !== 0);
    // After a drop of the link, the kernel's next ARP request may be a second away: long enough for an heir to take over.
    if (hasCarrier && !hadCarrier)
      await Promise.allSettled(failed.map(({ address }) => netlink.neighbourDelete({ family: 'ip', index, address })));
    hadCarrier = hasCarrier;
    return { index, held, hasCarrier, unresolved: new Set(failed.map(({ address }) => address)) };
  }

  async function syncGuard(now: number): Promise<void> {
    for (const [address, { until }] of guards) if (until <= now) guards.delete(address);
    const all = [...guards.values()];
    if (JSON.stringify(all) === writtenGuard) return;

    writtenGuard = JSON.stringify(all);
    const warn = (err: unknown): void =>
      logger.warn({ err }, 'cannot write the nftables table that spares connections while an address moves');
    await writeTakeoverGuard(netlink, all).catch(async (error: unknown) => {
      warn(error);
      // A kernel without nft_dup can still drop.
      const drops = all.filter(({ relayTo }) => relayTo === undefined);
      if (drops.length < all.length) await writeTakeoverGuard(netlink, drops).catch(warn);
    });
  }

  /** Makes the given addresses the only ones of the pool on this host. */
  async function hold(link: LinkState, wanted: ReadonlyMap<string, Holding>): Promise<void> {
    const missing = new Set(wanted.keys());
    for (const { address, index, prefixLength } of link.held) {
      if (index === link.index && missing.delete(address)) continue;
      logger.info({ address }, 'withdrawing a load-balancer address');
      await netlink.addressDelete({ index, address, prefixLength }).catch((error: unknown) => {
        if (!isNetlinkError(error, 'EADDRNOTAVAIL')) throw error;
      });
    }

    const now = performance.now();
    for (const address of missing) {
      const { isTakeover, previousHolder: relayTo } = wanted.get(address)!;
      if (relayTo !== undefined) guards.set(address, { address, relayTo, until: now + guardMs.handOver });
      else if (isTakeover) guards.set(address, { address, until: now + guardMs.takeover });
    }
    // Two nodes must not pass packets back and forth.
    for (const { address, relayTo } of guards.values()) if (relayTo && !wanted.has(address)) guards.delete(address);
    await syncGuard(now);

    const repeats = now - repeatedAt >= minRepeatMs;
    if (repeats) repeatedAt = now;
    for (const [address, { isAnnounced, hasHeir }] of wanted) {
      if (!repeats && !missing.has(address)) continue;
      if (missing.has(address)) logger.info({ address }, 'announcing a load-balancer address');
      const validSeconds = hasHeir ? { validSeconds: holdSeconds } : {};
      await netlink.addressReplace({ ...virtualAddress(link.index, address), ...validSeconds });
      if (!isAnnounced) continue;
      await netlink.addressAnnounce({ index: link.index, address }).catch((error: unknown) => {
        if (missing.has(address))
          logger.warn({ err: error, address }, 'this node has the address, but cannot announce it to the network');
      });
    }
  }

  return { read, hold, stop: () => syncGuard(Infinity) };
}

/** Renews the pool addresses that would expire on this host, while no announcer runs. It adds none. */
export async function prolongAddresses(
  entries: readonly string[],
  nodeIps: readonly string[],
  netlink: Netlink = loadNetlink(),
): Promise<void> {
  const held = await heldAddresses(netlink, new AddressPool(entries), nodeIps);
  for (const { index, address } of held.filter(({ flags }) => (flags & permanentFlag) === 0))
    await netlink.addressReplace({ ...virtualAddress(index, address), validSeconds: holdSeconds });
}

/** Takes back every address of the pool that a run of the daemon added to this host. */
export async function removeAnnouncedAddresses(
  entries: readonly string[],
  nodeIps: readonly string[],
  netlink: Netlink = loadNetlink(),
): Promise<void> {
  const held = await heldAddresses(netlink, new AddressPool(entries), nodeIps);
  for (const { index, address, prefixLength } of held) await netlink.addressDelete({ index, address, prefixLength });
  if (entries.length > 0) await writeTakeoverGuard(netlink, []);
}
