// Who reaches the port of a replicated volume. test/stacks/drbd/ shows that the two kernels do.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import t from 'tap';
import { probeTcp } from '../../../daemon/transport/tcp-probe.ts';
import { guardPort, releasePort } from '../../../daemon/volumes/replication/node/drbd/firewall.ts';
import { runCommand, sh } from '../../harness/commands.ts';
import { onOwnHost } from '../../harness/own-host.ts';

const port = 17400;
const families = [
  { link: '192.0.2.', pods: '10.244.0.', suffix: '/24' },
  { link: 'fd00:1::', pods: 'fd00:2::', suffix: '/64 nodad' },
];

/** A refusal is an answer too. */
async function isAnswered(from: 'node' | 'peer' | 'pod', address: string, to = port): Promise<boolean> {
  const enter = from === 'node' ? ['--setuid=65534'] : [`--net=/run/netns/${from}`];
  const connect = ['timeout', '4', 'bash', '-c', `: </dev/tcp/${address}/${to}`];
  const { code } = await runCommand('nsenter', [...enter, ...connect]);
  return code !== 124;
}

if (onOwnHost(t, import.meta.url, 120_000)) {
  sh(`set -e; ip link set lo up; sysctl -q net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0
    for name in peer pod; do
      ip netns add $name; ip link add name to-$name up type veth peer name eth0 netns $name; ip -n $name link set eth0 up
    done
    nft 'table inet nat { chain out { type nat hook postrouting priority srcnat; iifname to-pod masquerade; }; }'`);

  for (const { link, pods, suffix } of families)
    await t.test(`only the peer reaches the port of ${link}1`, async (t) => {
      const [own, peer] = [`${link}1`, `${link}2`];
      sh(`set -e; ip address add ${own}${suffix} dev to-peer; ip -n peer address add ${peer}${suffix} dev eth0
        ip address add ${pods}1${suffix} dev to-pod; ip -n pod address add ${pods}2${suffix} dev eth0
        ip -n pod route add default via ${pods}1`);
      const strangers = (to: number) =>
        Promise.all(
          [own, peer].flatMap((address) => [isAnswered('pod', address, to), isAnswered('node', address, to)]),
        );

      await guardPort('balsa-00000001', { own, peer, port });
      t.ok(await isAnswered('peer', own));
      t.same(await strangers(port + 1), [true, true, true, true], 'other ports stay open');
      t.same(await strangers(port), [false, false, false, false]);

      const greeter = `net.createServer((socket) => socket.on('error', () => {}).end('hello')).listen(${port}, '${peer}', console.log)`;
      const listener = spawn('nsenter', ['--net=/run/netns/peer', process.execPath, '-e', greeter]);
      t.teardown(() => listener.kill());
      await once(listener.stdout, 'data');
      const greeting = async () =>
        (await runCommand('timeout', ['4', 'bash', '-c', `cat </dev/tcp/${peer}/${port}`])).stdout;
      t.equal(await probeTcp({ from: own, to: peer, port }, AbortSignal.timeout(10_000)), 'accepted');
      t.equal(await greeting(), '', 'root can probe the peer, but not talk to it');

      const server = createServer((socket) => socket.destroy()).listen(port, own);
      await once(server, 'listening');
      t.notOk(await isAnswered('peer', own), 'a process cannot stand in for DRBD');
      server.close();

      await releasePort('balsa-00000001');
      t.same(await strangers(port), [true, true, true, true]);
      t.equal(await greeting(), 'hello');
      t.notMatch(sh('nft list tables'), 'balsa-drbd');
    });
}
