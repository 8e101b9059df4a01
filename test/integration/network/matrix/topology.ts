import { execFileSync } from 'node:child_process';
import { type Namespace, Switch } from '../../../harness/namespace.ts';

/** Runs a shell script in the network namespace of a host, or of a subnet's gateway. */
export const sh = ({ name }: Namespace | Switch, script: string): string =>
  execFileSync('nsenter', [`--net=/run/netns/${name}`, 'sh', '-ec', script], { encoding: 'utf8', stdio: 'pipe' });

/** The IPv6 address that goes with an IPv4 address: each /24 has a /64. */
export const ipv6Of = (address: string): string => address.replace(/^\d+\.(\d+)\.(\d+)\./, 'fd00:$1:$2::');

let namespaces = 0;

/** Subnets and hosts, each in a network namespace, with addresses of both families. */
export class Topology {
  readonly subnets: Switch[] = [];
  #cables = 0;
  readonly #onDestroy: (() => void)[] = [];

  /** A switch, whose namespace is also the gateway `.1`. `prefix`: the first three octets. */
  subnet(prefix: string): Switch {
    const subnet = new Switch(`balsa-sw-mx-${process.pid}-${namespaces++}`, prefix);
    this.subnets.push(subnet);
    sh(
      subnet,
      `sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
       ip address add ${ipv6Of(`${prefix}.1`)}/64 dev br0 nodad`,
    );
    return subnet;
  }

  /** The node that runs on the host removes it. */
  host(subnet: Switch): Namespace {
    const host = subnet.plug(`balsa-n-${process.pid}-${namespaces++}`);
    sh(
      host,
      `ip address add ${ipv6Of(host.address)}/64 dev eth0 nodad
       ip -6 route add default via ${ipv6Of(`${subnet.prefix}.1`)}
       sysctl -qw net.ipv4.conf.all.rp_filter=1`,
    );
    return host;
  }

  /** Routes between two subnets, over a cable between their gateways. Neither knows the pods' ranges. */
  route(a: Switch, b: Switch, mtu = 1500): void {
    const cable = `cable${this.#cables + 1}`;
    sh(a, `ip link add ${cable} type veth peer name ${cable} netns ${b.name}`);
    this.routeOver(cable, a, b, mtu);
  }

  /** As `route`, over the link that both gateways have under this name. */
  routeOver(cable: string, a: Switch, b: Switch, mtu = 1500): void {
    this.#cables++;
    const end = (subnet: Switch): string => `10.76.${this.#cables}.${subnet === a ? 1 : 2}`;
    for (const near of [a, b]) {
      const far = near === a ? b : a;
      sh(
        near,
        `ip link set ${cable} mtu ${mtu} up
         ip address add ${end(near)}/24 dev ${cable}
         ip address add ${ipv6Of(end(near))}/64 dev ${cable} nodad
         ip route add ${far.prefix}.0/24 via ${end(far)}
         ip route add ${ipv6Of(`${far.prefix}.0`)}/64 via ${ipv6Of(end(far))}`,
      );
    }
  }

  onDestroy(step: () => void): void {
    this.#onDestroy.push(step);
  }

  destroy(): void {
    for (const step of this.#onDestroy) step();
    for (const subnet of this.subnets) subnet.destroy();
  }
}

/** Replaces the nftables rules that the switch applies to every frame. */
export function filterFrames(subnet: Switch, ...rules: string[]): void {
  const chain = ['type filter hook prerouting priority 0', ...rules, ''].join('; ');
  sh(subnet, `nft 'add table bridge net; delete table bridge net; table bridge net { chain frames { ${chain} }; }'`);
}
