import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { installOnHost } from '../../../scripts/lib/debian.ts';

/** What a machine is started from. Nothing is ever written to these files. */
export interface Image {
  readonly disk: string;
  readonly kernel: string;
  readonly initramfs: string;
  /** Opens the account `vagrant`, which may do everything, as in every box of Vagrant. */
  readonly privateKey: string;
}

const suite = 'bookworm';
/** Enough for the store, the images and what a test adds; the file has holes. */
const diskSize = '8G';

/** What the box `debian/bookworm64` has beside the bare system, as far as it matters here. */
const boxPackages = [
  ...['linux-image-amd64', 'systemd-sysv', 'systemd-timesyncd', 'dbus', 'libpam-systemd', 'udev', 'apparmor'],
  ...['ifupdown', 'isc-dhcp-client', 'openssh-server', 'sudo', 'ca-certificates', 'procps', 'less'],
];

const interfaces = `auto lo
iface lo inet loopback
allow-hotplug eth0
iface eth0 inet dhcp
`;

const setUp = (packages: readonly string[], publicKey: string): string => `set -eu
export DEBIAN_FRONTEND=noninteractive LC_ALL=C TMPDIR=/tmp
printf '#!/bin/sh\\nexit 101\\n' > /usr/sbin/policy-rc.d
chmod +x /usr/sbin/policy-rc.d
apt-get install -y -qq --no-install-recommends ${packages.join(' ')}
rm /usr/sbin/policy-rc.d
apt-get clean
useradd --create-home --shell /bin/bash vagrant
echo 'vagrant ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/vagrant
install -d -m 700 -o vagrant -g vagrant ~vagrant/.ssh
echo '${publicKey}' > ~vagrant/.ssh/authorized_keys
chown vagrant:vagrant ~vagrant/.ssh/authorized_keys
printf '%s' '${interfaces}' > /etc/network/interfaces
echo '/dev/vda / ext4 errors=remount-ro 0 1' > /etc/fstab
echo bookworm > /etc/hostname
printf '127.0.0.1 localhost\\n127.0.1.1 bookworm\\n' > /etc/hosts
: > /etc/machine-id
rm -f /etc/resolv.conf
`;

const run = (program: string, ...args: string[]): void =>
  void execFileSync(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });

/**
 * Makes a disk with a Debian 12 that boots, much like Vagrant's box, with `packages` installed already: the machine needs no way
 * out. Made once for the same packages. Needs root and Debian's mirror.
 */
export function buildImage(directory: string, packages: readonly string[]): Image {
  installOnHost(['debootstrap', 'qemu-system-x86', 'openssh-client']);
  const all = [...boxPackages, ...packages];
  const digest = createHash('sha256').update(setUp(all, '')).digest('hex').slice(0, 12);
  const place = join(directory, digest);
  const image: Image = {
    disk: join(place, 'disk'),
    kernel: join(place, 'vmlinuz'),
    initramfs: join(place, 'initrd.img'),
    privateKey: join(place, 'key'),
  };
  if (existsSync(place)) return image;

  rmSync(directory, { recursive: true, force: true });
  const draft = join(directory, 'draft');
  const system = join(directory, 'system');
  mkdirSync(draft, { recursive: true });
  // Vagrant's SSH library reads this kind without further help.
  run('ssh-keygen', '-q', '-t', 'ecdsa', '-m', 'PEM', '-N', '', '-C', 'vagrant', '-f', join(draft, 'key'));
  // An interrupted debootstrap leaves /proc mounted.
  run('unshare', '--mount', 'debootstrap', '--variant=minbase', suite, system);
  writeFileSync(join(system, 'etc/resolv.conf'), readFileSync('/etc/resolv.conf'));
  writeFileSync(join(system, 'set-up'), setUp(all, readFileSync(join(draft, 'key.pub'), 'utf8').trim()));
  // The mounts end with this, whatever happens: nothing that removes the directory may ever follow them.
  const enter = 'for part in proc sys dev; do mount --rbind "/$part" "$0/$part"; done; exec chroot "$0" sh /set-up';
  run('unshare', '--mount', '--propagation', 'private', 'sh', '-euc', enter, system);
  rmSync(join(system, 'set-up'));
  const boot = readdirSync(join(system, 'boot'));
  for (const [prefix, target] of [
    ['vmlinuz-', 'vmlinuz'],
    ['initrd.img-', 'initrd.img'],
  ] as const) {
    const name = boot.find((one) => one.startsWith(prefix));
    if (name === undefined) throw new Error(`the kernel package left no ${prefix}* in /boot`);
    run('cp', join(system, 'boot', name), join(draft, target));
  }
  run('mkfs.ext4', '-q', '-L', 'root', '-d', system, join(draft, 'disk'), diskSize);
  rmSync(system, { recursive: true });
  renameSync(draft, place);
  return image;
}
