import { execFileSync } from 'node:child_process';
import type { Namespace } from '../../../harness/namespace.ts';
import { kernelHasWireguard } from '../lab/wireguard.ts';
import { ipv6Of, sh } from './topology.ts';

/** For `filterFrames`: passes only the machines' own addresses, as the subnets of AWS, OCI and OpenStack do. */
export const sourceFilter = [
  'ip saddr != 10.77.0.0/16 drop',
  'arp saddr ip != 10.77.0.0/16 drop',
  'ip6 saddr != { fd00:77::/32, fe80::/10, :: } drop',
];

/** Joins the hosts in a WireGuard mesh that carries only their own addresses, and returns them under those. */
export function inVpn(hosts: readonly Namespace[], mtu: number, hasSubnet = (_index: number) => true): Namespace[] {
  const members = hosts.map((host, index) => {
    const key = execFileSync('wg', ['genkey'], { encoding: 'utf8' }).trim();
    const publicKey = execFileSync('wg', ['pubkey'], { encoding: 'utf8', input: key }).trim();
    return { host, key, publicKey, address: `10.78.1.${index + 1}` };
  });
  const addLink = kernelHasWireguard() ? 'ip link add vpn type wireguard' : 'wireguard-go vpn >/dev/null 2>&1';
  return members.map(({ host, key, address }, index) => {
    const peers = members
      .filter((peer) => peer.host !== host)
      .map(
        (peer) =>
          `peer ${peer.publicKey} endpoint ${peer.host.address}:51820 allowed-ips ${peer.address},${ipv6Of(peer.address)}`,
      );
    sh(
      host,
      `mkdir -p /run/wireguard
       unshare --mount sh -ec 'mount -t tmpfs none /run/wireguard; ${addLink}
         echo ${key} | wg set vpn private-key /dev/stdin listen-port 51820 ${peers.join(' ')}'
       ip link set vpn mtu ${mtu} up
       ip address add ${address}/${hasSubnet(index) ? 24 : 32} dev vpn
       ip address add ${ipv6Of(address)}/${hasSubnet(index) ? 64 : 128} dev vpn nodad
       ip route replace 10.78.1.0/24 dev vpn`,
    );
    return { ...host, address };
  });
}
