import { podCidrsOf } from '../../apimachinery/node-addresses.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { isIpv6, parsePrefix, prefixContains } from '../../lib/ip.ts';

const isOutside = (cidrs: readonly string[], ips: readonly string[]): boolean =>
  cidrs.some((cidr) => {
    const prefix = parsePrefix(cidr);
    const ip = ips.find((one) => isIpv6(one) === isIpv6(cidr));
    return prefix !== undefined && ip !== undefined && !prefixContains(prefix, ip);
  });

/** Compares the ranges from which this host gives pods their addresses with the Node's. They differ after the Node was deleted. */
export class PodRanges {
  /** Empty while there is no configuration, and with a pod network that is not Balsa's. */
  readonly configured: () => readonly string[];
  readonly #onChange: () => void;
  #agreed: readonly string[] = [];
  /** Why a new pod would get an address that other nodes cannot reach. */
  problem: string | undefined;

  constructor(configured: () => readonly string[], onChange: () => void) {
    this.configured = configured;
    this.#onChange = onChange;
  }

  /** Updates `problem`, and returns it. */
  check(node: Node): string | undefined {
    const [configured, assigned] = [this.configured(), podCidrsOf(node)];
    if (configured.some((cidr) => !assigned.includes(cidr))) {
      this.problem = `the pod network is set up for ${configured.join()}, but the Node has ${assigned.join() || 'no pod CIDR yet'}`;
    } else if (this.problem !== undefined || configured.join() !== this.#agreed.join()) {
      this.problem = undefined;
      this.#agreed = configured;
      this.#onChange();
    }
    return this.problem;
  }

  /** Whether one of a pod's addresses lies outside the node's range of its IP family. */
  excludes(ips: readonly string[]): boolean {
    return isOutside(this.#agreed, ips);
  }

  /** Returns why a sandbox that was just made cannot keep its addresses: another CNI configuration has given them. */
  foreignAddressProblem(ips: readonly string[]): string | undefined {
    const configured = this.configured();
    if (!isOutside(configured, ips)) return undefined;
    return `its address is outside the node's range ${configured.join()}: the runtime uses another CNI configuration than Balsa's, usually one in /etc/cni/net.d. Point the runtime at <data-dir>/cni/net.d (CRI-O: balsad crio-config), or keep that network with --disable network`;
  }
}
