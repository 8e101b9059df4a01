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

// The services of preinstalled packages are masked. Balsa runs its own containerd and HAProxy, and provision.sh disables these too.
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

export interface ImageOptions {
  readonly suite?: string;
  /** A machine reaches no mirror, so its packages are installed here. */
  readonly packages?: readonly string[];
  readonly fileSystem?: 'ext4' | 'xfs';
  /** A directory of the host whose files are added to the root directory. */
  readonly files?: string | undefined;
  /** A script that runs last, as root of the image. */
  readonly customize?: string;
}

const fillDisk = `truncate -s 16G disk; mkfs.$0 -q disk; mkdir root; mount -o loop disk root
cp -a "$1/." root; [ -z "$2" ] || cp -a "$2/." root
mount -t proc none root/proc; mount --bind /dev root/dev
chroot root sh -ec "$3"
mv root/home/vagrant/.ssh/key .; chown 0 key; ssh-keygen -y -f key > key.pub
umount -R root; rmdir root`;

/** Returns a cached disk with Debian, by default Debian 12. */
export function umlImage(options: ImageOptions = {}): Image {
  const { suite = 'bookworm', packages = ['drbd-utils', 'secilc'], fileSystem = 'ext4', files = '' } = options;
  installOnHost(['e2fsprogs', 'xfsprogs', 'openssh-client']);
  const pristine = debianRoot(suite, [...boxPackages, ...packages]);

  const inputs = [fileSystem, pristine, files, `${setUp}\n${options.customize ?? ''}`];
  const directory = cached('uml-image', inputs, (cwd) => {
    execFileSync('unshare', ['--mount', 'sh', '-ec', fillDisk, ...inputs], { cwd });
  });
  return { disk: join(directory, 'disk'), privateKey: join(directory, 'key') };
}
