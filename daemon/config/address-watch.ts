import { every } from '../lib/periodic.ts';
import { defaultNodeIp, defaultRouteLink, type HostAddress, hostAddresses } from './host-facts.ts';

const pollMs = 1000;
/** Polls for which a new address must have been there. Another link takes longer: a cable may be pulled for a moment. */
const settledAfter = { sameLink: 2, otherLink: 30 };

/**
 * The address that takes the place of the node's; undefined while the host still has that one, or has no other. A new default
 * route alone, as a VPN sets, moves no node.
 */
export function successorOf(
  own: HostAddress,
  addresses: readonly HostAddress[],
  uplink: string | undefined,
): HostAddress | undefined {
  if (addresses.some(({ address }) => address === own.address)) return undefined;
  // The API's shared address and those of load balancers are on the same link, as /32.
  const candidates = addresses
    .filter(({ prefixLength }) => prefixLength < 32 || own.prefixLength === 32)
    // What a DHCP client makes up while it has no lease.
    .filter(({ address }) => !address.startsWith('169.254.'));
  return candidates.find(({ link }) => link === own.link) ?? candidates.find(({ link }) => link === uplink);
}

/** Calls `onChange` once, when the host has another address in place of `nodeIp`. Returns what ends the watch. */
export function watchNodeIp(nodeIp: string, onChange: (nodeIp: string) => void): () => void {
  const held = hostAddresses().find(({ address }) => address === nodeIp);
  const successor = (): { address: string; polls: number } | undefined => {
    const addresses = hostAddresses();
    if (held === undefined) {
      // The node started before its network did.
      const address = defaultNodeIp();
      const stays = address === '127.0.0.1' || addresses.some((each) => each.address === nodeIp);
      return stays ? undefined : { address, polls: settledAfter.sameLink };
    }
    if (addresses.some(({ address }) => address === nodeIp)) return undefined;
    const next = successorOf(held, addresses, defaultRouteLink());
    return next && { address: next.address, polls: settledAfter[next.link === held.link ? 'sameLink' : 'otherLink'] };
  };
  let last: string | undefined;
  let polls = 0;
  const timer = every(pollMs, {}, () => {
    const next = successor();
    polls = next?.address === last ? polls + 1 : 1;
    last = next?.address;
    if (next === undefined || polls < next.polls) return;
    void timer.stop();
    onChange(next.address);
  });
  return () => void timer.stop();
}
