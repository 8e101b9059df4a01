import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { builtPrograms } from '../../../harness/test-node.ts';
import type { Network } from './networks.ts';
import { sh } from './topology.ts';

const roundTripMs = 1000;
const name = 'server.example';

/** An agent behind a satellite. It joins by a name whose IPv6 address it has no route to. */
export const slowLink: Network = {
  name: 'a round trip of one second',
  roundTripMs,
  async build(topology) {
    const [near, far] = [topology.subnet('10.77.1'), topology.subnet('10.77.2')];
    const script = join(import.meta.dirname, 'delay-line.py');
    const command = ['python3', script, 'slow', 'end', String(roundTripMs / 2000)];
    const line = spawn('nsenter', [`--net=/run/netns/${near.name}`, ...command], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    topology.onDestroy(() => line.kill());
    await once(line.stdout, 'data');
    sh(near, `ip link set end netns ${far.name} name slow`);
    topology.routeOver('slow', near, far);
    const [server, agent] = [topology.host(near), topology.host(far)];
    sh(agent, 'ip route add unreachable 2001:db8::/32');
    const hosts = `printf '127.0.0.1 localhost\\n${server.address} ${name}\\n2001:db8::1 ${name}\\n' >$f`;
    const withHosts = `f=$(mktemp); ${hosts}; mount --bind $f /etc/hosts; rm $f; exec "$@"`;
    const balsad = ['unshare', '--mount', '--propagation=slave', 'sh', '-ec', withHosts, 'sh', ...builtPrograms.balsad];
    return [
      { host: server, flags: [`--tls-san=${name}`] },
      { host: agent, join: name, programs: { ...builtPrograms, balsad } },
    ];
  },
};
