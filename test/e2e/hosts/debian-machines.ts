// The Debian package on emulated machines with systemd, cgroup v2 and IPVS.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { buildPackage, imageFor } from '../../debian/package.ts';
import { QemuMachine } from '../../harness/machines/qemu-machine.ts';
import { type CreateHosts, networkPrefix } from './hosts.ts';
import { createNetwork } from './network.ts';

export const debianHosts: CreateHosts = async (scope, scratch, archive = buildPackage()) => {
  const image = imageFor(archive);
  const { wires, plug } = createNetwork(scope);
  let count = 0;
  return {
    client: await plug('client'),
    async start(name, flags, files) {
      const [tap, address] = [`e2e${process.pid}-${++count}`, `${networkPrefix}.${10 + count}`];
      const machine = await QemuMachine.start(name, image, scratch, tap);
      scope.teardown(async () => machine.destroy());
      await machine.booted();
      execFileSync('ip', ['link', 'set', tap, 'netns', wires.name]);
      execFileSync('ip', ['-n', wires.name, 'link', 'set', tap, 'master', 'br0', 'up']);
      await machine.upload(readFileSync(archive), '/tmp/balsa.deb');
      for (const [path, text] of Object.entries(files))
        await machine.sh(`echo '${text}' | install -D /dev/stdin ${path}`);
      await machine.sh(
        `set -e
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
