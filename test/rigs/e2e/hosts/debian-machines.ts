// The Debian package on emulated machines with systemd, cgroup v2 and IPVS. A server without pods runs in namespaces, where it is far faster.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { QemuMachine } from '../../../harness/machines/qemu-machine.ts';
import { buildPackage, imageFor } from '../../debian/package.ts';
import { type CreateHosts, networkPrefix } from './hosts.ts';
import { namespaceHosts } from './namespaces.ts';
import { createNetwork } from './network.ts';

/** An emulator is slowest at timers, at clearing memory, and at code that has moved. */
const kernelOptions = ['highres=off', 'tsc=reliable', 'transparent_hugepage=madvise', 'init_on_alloc=0', 'norandmaps'];
/** At each switch between processes, it has to look up their translated code again. */
const longTimeSlices = `cd /sys/kernel/debug/sched
echo NO_WAKEUP_PREEMPTION > features
echo 40000000 > min_granularity_ns
echo 200000000 > latency_ns`;

export const debianHosts: CreateHosts = async (scope, scratch, archive = buildPackage()) => {
  const image = imageFor(archive);
  const network = createNetwork(scope);
  const { wires } = network;
  const native = await namespaceHosts(scope, scratch, undefined, network);
  let count = 0;
  return {
    client: native.client,
    async start(name, flags, files) {
      if (flags.includes('--role=server')) return native.start(name, flags, files);
      const [tap, address] = [`e2e${process.pid}-${++count}`, `${networkPrefix}.${10 + count}`];
      const machine = await QemuMachine.start(name, image, scratch, tap, kernelOptions);
      scope.teardown(async () => machine.destroy());
      await machine.booted();
      execFileSync('ip', ['link', 'set', tap, 'netns', wires.name]);
      execFileSync('ip', ['-n', wires.name, 'link', 'set', tap, 'master', 'br0', 'up']);
      await machine.sh(longTimeSlices);
      await machine.upload(readFileSync(archive), '/tmp/balsa.deb');
      for (const [path, text] of Object.entries(files))
        await machine.sh(`echo '${text}' | install -D /dev/stdin ${path}`);
      await machine.sh(
        `set -e
        # Its clock starts up to two seconds behind the server's, and a test subtracts the one from the other.
        date --set '+2 seconds'
        hostname ${name}
        echo '127.0.1.1 ${name}' >> /etc/hosts
        echo 'nameserver ${networkPrefix}.1' > /etc/resolv.conf
        ip address add ${address}/24 dev eth1
        ip link set eth1 up
        ip route replace default via ${networkPrefix}.1
        dpkg --install /tmp/balsa.deb
        balsactl install '${flags.join("' '")}'`,
        1_800_000,
      );
      return {
        address,
        sh: (script) => machine.sh(script),
        log: () => machine.sh('journalctl -u balsad --no-pager -o cat'),
      };
    },
  };
};
