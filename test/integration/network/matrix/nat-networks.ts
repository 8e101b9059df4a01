import assert from 'node:assert/strict';
import type { Namespace, Switch } from '../../../harness/namespace.ts';
import { builtPrograms, type Teardown, TestNode } from '../../../harness/test-node.ts';
import { kernelHasWireguard, withOwnWireguardSockets } from '../lab/wireguard.ts';
import type { Machine, Network } from './networks.ts';
import { sh, Topology } from './topology.ts';

/** Connects a subnet to the internet under one address. Only `exposed` can be dialled, as with a cloud's 1:1 NAT. */
function translate(site: Switch, internet: Switch, last: number, exposed?: Namespace): string {
  const address = `${internet.prefix}.${last}`;
  sh(internet, `ip link add site${last} up master br0 type veth peer name wan netns ${site.name}`);
  const inward = exposed === undefined ? 'drop' : `ip daddr ${address} dnat to ${exposed.address}`;
  sh(
    site,
    `ip address add ${address}/24 dev wan
     ip link set wan up
     ip route add blackhole default
     nft 'table ip site {
       chain inward { type nat hook prerouting priority -100; iifname wan ${inward}; }
       chain outward { type nat hook postrouting priority 100; oifname wan masquerade ${exposed ? '' : 'random'}; }
     }'`,
  );
  return address;
}

/** On a kernel without WireGuard, wireguard-go provides a new link at each start. It ends with the host's namespace. */
function withWireguard(machine: Machine): Machine {
  if (kernelHasWireguard()) return machine;
  const script = '{ ip link delete balsa-wg; wireguard-go balsa-wg; } >/dev/null 2>&1 && exec "$@"';
  const start = ['sh', '-c', script, 'sh', ...builtPrograms.balsad];
  return { ...machine, programs: { ...builtPrograms, balsad: withOwnWireguardSockets(start) } };
}

/** A server in a cloud, and the internet. */
function cloudServer(topology: Topology): { internet: Switch; server: Machine; join: string } {
  const [internet, cloud] = [topology.subnet('203.0.113'), topology.subnet('10.77.1')];
  const host = topology.host(cloud);
  const join = translate(cloud, internet, 100, host);
  return { internet, join, server: { host, flags: [`--node-external-ip=${join}`, '--network-encryption=wireguard'] } };
}

/** A server in a cloud, and an agent that nothing can dial and that joins by `joinAddress`. Not yet started. */
export function createServerAndHiddenAgent(t: Teardown) {
  const topology = new Topology();
  const cloud = cloudServer(topology);
  const site = topology.subnet('192.168.1');
  translate(site, cloud.internet, 101);
  const machines = [cloud.server, { host: topology.host(site) }].map(withWireguard);
  const [server, agent] = machines.map(({ host, flags, programs }) => new TestNode(host, flags, programs));
  t.teardown(async () => {
    await Promise.all([server.destroy(), agent.destroy()]);
    topology.destroy();
  });
  return { server, agent, joinAddress: cloud.join };
}

/** Networks on which a server cannot dial pods, or nodes cannot dial each other. */
export const natNetworks: readonly Network[] = [
  {
    name: 'a server that runs no pods',
    build(topology) {
      const subnet = topology.subnet('10.77.1');
      return [
        { host: topology.host(subnet), flags: ['--role=server'], runsPods: false },
        { host: topology.host(subnet) },
      ];
    },
  },
  {
    name: 'two clouds with 1:1 NAT',
    build(topology) {
      const { internet, server, join } = cloudServer(topology);
      const cloud = topology.subnet('10.77.2');
      const host = topology.host(cloud);
      const flags = [`--node-external-ip=${translate(cloud, internet, 101, host)}`];
      return [server, { host, flags, join }].map(withWireguard);
    },
  },
  {
    name: 'agents with one private address at two sites',
    joinsInTurn: true,
    async afterwards({ server }) {
      const hintFor = async (role: string) => (await server.balsactl('token', 'create', `--role=${role}`)).stderr;
      assert.match(await hintFor('agent'), /balsad join 203\.0\.113\.100 .*\n.*join at 10\.77\.1\./);
      assert.match(await hintFor('server'), /balsad join 10\.77\.1\./);
    },
    inCi: 'dual-stack',
    build(topology) {
      const { internet, server, join } = cloudServer(topology);
      const agents = [101, 102].map((last) => {
        const site = topology.subnet('192.168.1');
        translate(site, internet, last);
        return { host: topology.host(site), join };
      });
      return [server, ...agents].map(withWireguard);
    },
  },
];
