// Nodes behind different NATs may have the same private address. The source of a node's connections does not prove
// that it is behind a NAT: a proxy, a router or a second interface changes the source too.
import { networkInterfaces } from 'node:os';
import { isPrivateIp } from '../../lib/global-unicast.ts';
import { cidrsContain } from '../../lib/ip.ts';
import { dialTls } from '../../transport/dial.ts';
import { commonNameOf } from '../../transport/tls/subject.ts';

export interface AddressHolder {
  readonly name: string;
  readonly kubeletPort: number;
}

/** The kernel needs three seconds to find that no host on the link has an address. */
const probeTimeoutMs = 4000;

function ownSubnets(): string[] {
  return Object.values(networkInterfaces()).flatMap((link = []) => link.flatMap(({ cidr }) => cidr ?? []));
}

/** Whether the holder's kubelet answers at the address, or a host on one of this server's subnets may have it. */
export async function isReachedAt(address: string, holder: AddressHolder, subnets = ownSubnets()): Promise<boolean> {
  const isOnLink = cidrsContain(subnets, address);
  try {
    // Nothing is sent, and a forged answer can only cause a refusal.
    const socket = await dialTls(
      { host: address, port: holder.kubeletPort, rejectUnauthorized: false },
      probeTimeoutMs,
    );
    const answering = commonNameOf(socket.getPeerCertificate().subject);
    socket.destroy();
    return isOnLink || answering === `system:node:${holder.name}`;
  } catch (error) {
    // A firewall may close the kubelet's port.
    return isOnLink && (error as NodeJS.ErrnoException).code !== 'EHOSTUNREACH';
  }
}

/** Whether a second node may get a certificate for the address: only if it leads nowhere from the server's network. */
export async function isShareable(address: string, holder: AddressHolder): Promise<boolean> {
  return isPrivateIp(address) && !(await isReachedAt(address, holder));
}
