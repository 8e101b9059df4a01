import { existsSync, rmSync } from 'node:fs';
import path from 'node:path';
import { isNodeReady } from '../../apimachinery/conditions.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { systemClock } from '../../lib/clock.ts';
import { fullPrefix, isIpv6 } from '../../lib/ip.ts';
import type { Logger } from '../../lib/logger.ts';
import { replaceFile } from '../../lib/replace-file.ts';
import { touchesTable } from '../../netlink/kernel-watch.ts';
import { isNetlinkError, type KernelEvent, type Netlink } from '../../netlink/netlink.ts';
import { tunnels } from '../../netlink/pod-tunnels.ts';
import { routeProtocol } from '../../netlink/route-changes.ts';
import { replaceRoutes } from '../routes.ts';
import { guardTableName, hasGuardTable, removeGuardTable, writeGuardTable } from './guard-table.ts';
import { ensureKeyPair, type KeyPair, keyFileOf } from './key.ts';
import { type PathPlan, Paths } from './paths.ts';
import { canonicalPodCidrs, isConfigured, type WireguardPeer, wireguardConfig, wireguardPeers } from './peers.ts';
import { type Device, ensureLink, findLink, linkName, readDevice, removeLink, syncDevice, wg } from './wg.ts';

export interface WireguardOptions {
  readonly netlink: Netlink;
  readonly dataDir: string;
  readonly clusterPodCidrs: readonly string[];
  readonly logger: Logger;
}

export interface WireguardState {
  readonly publicKey: string;
  readonly peers: readonly WireguardPeer[];
  readonly relays: string | undefined;
  /** Why the pods of some Ready nodes cannot be reached. */
  readonly problem: string | undefined;
}

const configFileOf = (dataDir: string): string => path.join(dataDir, 'cni/wireguard.conf');

function describe(nodes: readonly Node[], what: (names: string) => string): string[] {
  const names = nodes.filter(isNodeReady).map(({ metadata }) => metadata.name);
  const more = names.length > 5 ? ` and ${names.length - 5} more` : '';
  return names.length === 0 ? [] : [what(`${names.slice(0, 5).join(', ')}${more}`)];
}

/** The WireGuard link of this node, the routes through it, and the table that keeps pod traffic off all other links. */
export class Wireguard {
  readonly #options: WireguardOptions;
  /** The pod CIDRs in the guard table; undefined: it has to be written. */
  #guarded: string | undefined;
  readonly #paths = new Paths(systemClock);
  #last: { readonly own: Node; readonly peers: readonly WireguardPeer[]; readonly plan: PathPlan } | undefined;

  constructor(options: WireguardOptions) {
    this.#options = options;
  }

  /** Takes note of a change by another program. True: the next `guard` replaces the table. */
  notice(event: KernelEvent): boolean {
    const touched = touchesTable(event, guardTableName);
    if (touched) this.#guarded = undefined;
    return touched;
  }

  /** Ends plain text. It needs nothing of WireGuard, so it also works on a host where `sync` fails. */
  async guard(own: Node): Promise<void> {
    const { netlink, clusterPodCidrs } = this.#options;
    const podCidrs = canonicalPodCidrs(own);
    if (this.#guarded === podCidrs.join() && (await hasGuardTable(netlink))) return;
    this.#guarded = podCidrs.join();
    await writeGuardTable(netlink, clusterPodCidrs, podCidrs).catch((error: unknown) => {
      this.#guarded = undefined;
      throw error;
    });
  }

  /** Throws an Error that says what is wrong with this host. */
  async sync(own: Node, all: readonly Node[], mtu: number): Promise<WireguardState> {
    const { netlink, dataDir } = this.#options;
    const { privateKey, publicKey } = ensureKeyPair(dataDir);
    const { index, ...link } = await ensureLink(netlink);
    const device = await readDevice();
    const { peers, blocked } = wireguardPeers(own, all, { ...device, publicKey }, this.#last?.peers);
    const plan = this.#paths.plan(own, peers, device.peers);
    await this.#write({ privateKey, publicKey }, device, plan);
    this.#paths.applied(plan);
    this.#last = { own, peers, plan };
    if (link.mtu !== mtu || (link.flags & 1) === 0)
      await netlink.linkSet({ index, mtu, up: true }).catch((error: unknown) => {
        if (!isNetlinkError(error, 'EADDRINUSE')) throw error;
        throw new Error(`another program uses UDP port ${tunnels.wireguard.port}, which WireGuard needs`);
      });
    await this.#syncAddresses(index, own);
    await replaceRoutes(
      netlink,
      peers
        .flatMap(({ podCidrs }) => podCidrs.filter((cidr) => this.#hasFamilyOf(cidr)).map((cidr) => cidr.split('/')))
        .map(([destination = '', length]) => ({
          destination,
          prefixLength: Number(length),
          index,
          protocol: routeProtocol,
        })),
    );
    const problems = [
      ...describe(blocked, (names) => `pod traffic with ${names} is blocked: no usable WireGuard key on the Node`),
      ...describe(
        plan.unreachable,
        (names) => `no WireGuard handshake with ${names}: open UDP port ${tunnels.wireguard.port} between the nodes`,
      ),
    ];
    return { publicKey, peers, relays: plan.relays, problem: problems.join('; ') || undefined };
  }

  /** In how long `needsSync` should be asked; undefined: not at all. */
  get pollMs(): number | undefined {
    return this.#last?.plan.pollMs;
  }

  /** Whether a handshake, or the time without one, has changed what the last sync decided. */
  async needsSync(): Promise<boolean> {
    const device = await readDevice();
    if (this.#last === undefined) return false;
    const { own, peers, plan: applied } = this.#last;
    const plan = this.#paths.plan(own, peers, device.peers);
    const summaryOf = ({ relays, unreachable, pollMs }: PathPlan): string =>
      `${relays} ${unreachable.length} ${pollMs}`;
    return (
      summaryOf(plan) !== summaryOf(applied) ||
      plan.peers.some(({ endpoint }) => endpoint !== undefined) ||
      !isConfigured(device, device.publicKey, plan.peers)
    );
  }

  /** Also removes the key. */
  async remove(): Promise<void> {
    const { netlink, dataDir } = this.#options;
    this.#guarded = undefined;
    this.#last = undefined;
    await removeWireguard(netlink);
    removeWireguardFiles(dataDir);
  }

  /** While a cluster becomes dual-stack, Nodes have IPv6 ranges that this node has not been restarted for. */
  #hasFamilyOf(cidr: string): boolean {
    return this.#options.clusterPodCidrs.some((each) => isIpv6(each) === isIpv6(cidr));
  }

  /** The host sends into the tunnel from the first address of its pod CIDR, which no pod gets. */
  async #syncAddresses(index: number, own: Node): Promise<void> {
    const { netlink } = this.#options;
    const wanted = canonicalPodCidrs(own)
      .filter((cidr) => this.#hasFamilyOf(cidr))
      .map((cidr) => cidr.split('/')[0]!);
    const held = (await netlink.addresses()).filter((each) => each.index === index && each.scope === 0);
    for (const address of wanted.filter((each) => !held.some((one) => one.address === each)))
      await netlink.addressReplace({ index, address, prefixLength: fullPrefix(address) });
    for (const stale of held.filter(({ address }) => !wanted.includes(address))) await netlink.addressDelete(stale);
  }

  async #write({ privateKey, publicKey }: KeyPair, device: Device, { peers }: PathPlan): Promise<void> {
    const file = configFileOf(this.#options.dataDir);
    // The addresses of a peer that cannot be dialled take turns for ever, which must not wear the disk.
    if (isConfigured(device, publicKey, peers)) {
      const moves = peers.flatMap((peer) => (peer.endpoint ? ['peer', peer.publicKey, 'endpoint', peer.endpoint] : []));
      if (moves.length > 0) await wg('set', linkName, ...moves);
      return;
    }
    replaceFile(file, wireguardConfig(privateKey, peers), 0o600);
    await syncDevice(file);
  }
}

/** Whether the kernel or the data directory has anything of an earlier `Wireguard`. */
export async function hasWireguardState(netlink: Netlink, dataDir: string): Promise<boolean> {
  return existsSync(keyFileOf(dataDir)) || (await findLink(netlink)) !== undefined || hasGuardTable(netlink);
}

export function removeWireguardFiles(dataDir: string): void {
  for (const file of [configFileOf(dataDir), keyFileOf(dataDir)]) rmSync(file, { force: true });
}

export async function removeWireguard(netlink: Netlink): Promise<void> {
  await removeLink(netlink);
  await removeGuardTable(netlink);
}

/** After a reboot the kubelet may start pods before the network has read its Node. Until then, all pod traffic is dropped. */
export async function guardAfterReboot({ netlink, dataDir, clusterPodCidrs }: WireguardOptions): Promise<void> {
  if (existsSync(keyFileOf(dataDir)) && !(await hasGuardTable(netlink)))
    await writeGuardTable(netlink, clusterPodCidrs, []);
}
