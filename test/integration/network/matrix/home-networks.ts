// One node in a home or a shop, where the provider decides on the way out and on the IPv6 prefix.

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { service } from '../../../harness/manifests.ts';
import { expectFields, expectText } from './checks.ts';
import { ask, type Cluster } from './cluster.ts';
import type { Network } from './networks.ts';
import { ipv6Of, sh } from './topology.ts';

const [wanAddress, wanGateway, farServer] = ['10.77.3.2', '10.77.3.1', '10.77.2.2'];

function loadBalancerFor({ server, pods: [{ name }] }: Cluster): Promise<string> {
  const spec = { type: 'LoadBalancer', selector: { app: name }, ports: [{ port: 1883, targetPort: 8080 }] };
  return server.apply(service('broker', { ...spec, ipFamilyPolicy: 'PreferDualStack' }));
}

const expectBrokerAt = ({ topology }: Cluster, subnet: number, address: string) =>
  expectText(async () => sh(topology.subnets[subnet], `curl -gsSf -m 3 --noproxy '*' ${address}:1883`), /echo-0/);

/** The default route leaves by a second interface with a smaller MTU, as PPPoE or LTE, and the far side drops ICMP. */
const narrowWayOut: Network = {
  name: 'a narrow way out on a second interface',
  build(topology) {
    const host = topology.host(topology.subnet('10.77.1'));
    const provider = topology.subnet('10.77.2');
    const far = topology.host(provider);
    sh(
      host,
      `ip link add wan mtu 1400 type veth peer name wan mtu 1400 netns ${provider.name}
       ip link set wan up; ip address add ${wanAddress}/24 dev wan; ip route replace default via ${wanGateway}`,
    );
    sh(provider, `ip link set wan up; ip address add ${wanGateway}/24 dev wan`);
    sh(
      far,
      `ip link set eth0 gso_max_segs 1
       nft 'table ip far { chain input { type filter hook input priority 0; ip protocol icmp drop; }; }'`,
    );
    const program = join(import.meta.dirname, 'pod-server.mjs');
    const server = spawn(...far.enter([process.execPath, program]), { stdio: 'ignore' });
    topology.onDestroy(() => {
      server.kill();
      far.destroy();
    });
    return [{ host, flags: [`--load-balancer-extra-ip=${wanAddress}`] }];
  },
  async afterwards(cluster) {
    const download = () => ask(cluster.pods[0], 'tcp', { host: farServer, port: 8080, bytes: 300_000 });
    await expectFields('a large answer from outside', download, { bytes: 300_000 });

    await loadBalancerFor(cluster);
    await expectBrokerAt(cluster, 0, cluster.server.namespace.address);
    await expectBrokerAt(cluster, 1, wanAddress);
  },
};

const newPrefix: Network = {
  name: 'a new IPv6 prefix',
  build: (topology) => [{ host: topology.host(topology.subnet('10.77.1')), detectsAddress: true }],
  async afterwards(cluster) {
    const { namespace } = cluster.server;
    const [before, after] = [ipv6Of(namespace.address), '2001:db8:2::2'];
    const isDualStack = cluster.pods[0].ips.length > 1;
    await loadBalancerFor(cluster);
    if (isDualStack) await expectBrokerAt(cluster, 0, `[${before}]`);

    sh(cluster.topology.subnets[0], 'ip address add 2001:db8:2::1/64 dev br0 nodad');
    sh(
      namespace,
      `ip address add ${after}/64 dev eth0 nodad; ip -6 route replace default via 2001:db8:2::1
       ip address delete ${before}/64 dev eth0`,
    );
    if (isDualStack) await expectBrokerAt(cluster, 0, `[${after}]`);
    await expectBrokerAt(cluster, 0, namespace.address);
  },
};

export const homeNetworks: readonly Network[] = [narrowWayOut, newPrefix];
