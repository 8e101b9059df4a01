import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { cached } from '../../../scripts/lib/cache.ts';
import { debianRoot, installOnHost } from '../../../scripts/lib/debian.ts';

export interface Image {
  /** Each machine gets a copy. */
  readonly disk: string;
  /** For the account `vagrant`, which may use sudo, as in Vagrant's boxes. */
  readonly privateKey: string;
}

/** The two ends of the link between a machine's `eth0` and its namespace on the host. */
export const controlLink = { machine: '10.0.2.15', host: '10.0.2.2' };

/** What Vagrant's box `debian/bookworm64` has beside the bare system, as far as it matters here. */
const boxPackages = [
  ...['systemd-sysv', 'systemd-timesyncd', 'dbus', 'libpam-systemd', 'udev', 'kmod', 'apparmor', 'ifupdown'],
  ...['openssh-server', 'sudo', 'ca-certificates', 'procps', 'less'],
];

const setUp = `useradd --create-home --shell /bin/bash vagrant
echo 'vagrant ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/vagrant
# Vagrant's SSH library reads this kind of key without further help.
su vagrant -c 'cd; mkdir -m 700 .ssh; cd .ssh; ssh-keygen -q -t ecdsa -m PEM -N "" -f key; mv key.pub authorized_keys'
echo 'SUBSYSTEM=="net", KERNEL=="vec*", NAME="eth%n"' > /etc/udev/rules.d/70-cards.rules
printf 'auto eth0\\niface eth0 inet static\\naddress ${controlLink.machine}/24\\n' > /etc/network/interfaces.d/eth0
echo bookworm > /etc/hostname
printf '127.0.0.1 localhost\\n127.0.1.1 bookworm\\n' > /etc/hosts
: > /etc/machine-id
: > /etc/resolv.conf
rm -f /var/lib/dbus/machine-id
systemctl --quiet mask getty.target timers.target containerd haproxy nfs-server nfs-client.target rpcbind rpcbind.socket`;

/** Returns a cached disk with Debian 12. A machine reaches no mirror, so `packages` are installed here. */
export function umlImage(packages: readonly string[] = ['drbd-utils', 'secilc']): Image {
  installOnHost(['e2fsprogs', 'openssh-client']);
  const pristine = debianRoot('bookworm', [...boxPackages, ...packages]);

  const directory = cached('uml-image', [pristine, setUp], (cwd) => {
    const script = `cp -a "$0" root; chroot root sh -ec "$1"; mv root/home/vagrant/.ssh/key .; chown 0 key
      ssh-keygen -y -f key > key.pub; mkfs.ext4 -q -d root disk 16G; rm -r root`;
    execFileSync('sh', ['-ec', script, pristine, setUp], { cwd });
  });
  return { disk: join(directory, 'disk'), privateKey: join(directory, 'key') };
}
