import { vxlanOverhead, vxlanPort } from './vxlan.ts';

/** A way to carry pod traffic between nodes in UDP. */
export interface Tunnel {
  readonly name: string;
  readonly port: number;
  /** Bytes that it adds to a packet. */
  readonly overhead: number;
}

export const tunnels = {
  vxlan: { name: 'VXLAN', port: vxlanPort, overhead: vxlanOverhead },
  // Not 51820, which a host's own VPN usually has. The overhead is that over IPv6, as with wg-quick.
  wireguard: { name: 'WireGuard', port: 51871, overhead: 80 },
} as const satisfies Record<string, Tunnel>;
