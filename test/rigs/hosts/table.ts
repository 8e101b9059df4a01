// Debian with the defaults that make each distribution different.
import assert from 'node:assert/strict';
import { unpackPackages } from '../../../scripts/lib/debian.ts';
import type { ImageOptions } from '../../harness/machines/uml-image.ts';
import { checkConfinement } from './selinux.ts';
import type { Host } from './site.ts';
import { apply, kubectl, retry, type Story } from './story.ts';

export interface Row {
  readonly name: string;
  /** `policy` is the directory of `--selinux-policy`. */
  image(policy: string | undefined): ImageOptions;
  readonly kernelOptions?: readonly string[];
  /** Runs after the first boot, and fails unless the imitation holds. */
  readonly firstBoot: string;
  readonly flags?: string;
  /** What the first installation must refuse with, and how its advice is followed. */
  readonly refusal?: { readonly pattern: RegExp; mend(host: Host): Promise<void> };
  /** Runs after the tour. */
  check?(story: Story): Promise<void>;
}

export const networkd = `printf '[Match]\\nName=eth1\\n[Network]\\nDHCP=ipv4\\n' > /etc/systemd/network/10-lan.network
systemctl --quiet enable systemd-networkd systemd-resolved
ln -sf ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf`;

/** NetworkManager then writes /etc/resolv.conf itself. */
const networkManager = 'rm /usr/sbin/resolvconf; systemctl --quiet enable NetworkManager';

/** Ubuntu 26.04 keeps GNU's cp, mv and rm. */
const uutils = `for path in /usr/lib/cargo/bin/coreutils/*; do
  name=\${path##*/}
  case $name in cp|mv|rm|ln) ;; *) [ ! -e /usr/bin/$name ] || ln -sf $path /usr/bin/$name ;; esac
done`;

const swappingPod = `
apiVersion: v1
kind: Pod
metadata: { name: swapping }
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - { name: main, image: 'balsa.local/demo:v1', resources: { requests: { memory: 200Mi }, limits: { memory: 210Mi } } }`;

/** The buffer is larger than the pod's limit, and fits with its share of the swap. */
async function checkSwap({ server }: Story): Promise<void> {
  await apply(server, swappingPod);
  const inPod = `${kubectl} exec swapping --`;
  assert.ok(Number(await retry(server, `${inPod} cat /sys/fs/cgroup/memory.swap.max`)) > 40 << 20);
  await server.sh(`${inPod} dd if=/dev/zero of=/dev/null bs=225M count=1; ${kubectl} delete pod swapping`);
}

async function checkAppArmor({ server }: Story): Promise<void> {
  const inPod = `${kubectl} exec deploy/web --`;
  assert.match(await server.sh(`${inPod} cat /proc/1/attr/current`), /^cri-containerd\.apparmor\.d.* \(/);
  await server.sh(`${inPod} sh -ec 'cat /proc/self/attr/current; sleep 30 & kill $!; kill -0 1; ls /proc/1/fd'`);
}

export const rows: readonly Row[] = [
  {
    name: 'ubuntu',
    image: () => ({
      files: unpackPackages({ suite: 'forky', packages: ['rust-coreutils', 'libc6', 'libc-bin'] }),
      customize: `${networkd}
        systemctl --quiet enable ufw
        echo kernel.apparmor_restrict_unprivileged_unconfined=1 > /etc/sysctl.d/10-apparmor.conf
        ln -s /usr/bin/sudo-rs /usr/local/bin/sudo
        fallocate -l 1G /swap.img; chmod 600 /swap.img; mkswap -q /swap.img; echo '/swap.img none swap sw' >> /etc/fstab
        ${uutils}`,
    }),
    firstBoot: `ufw allow 22/tcp; ufw --force enable; aa-enabled; grep -q swap.img /proc/swaps
      sync --version | grep uutils; sudo --version 2>&1 | grep sudo-rs; grep 127.0.0.53 /etc/resolv.conf`,
    check: checkAppArmor,
  },
  {
    name: 'rhel',
    image: (policy) => ({
      fileSystem: 'xfs',
      files: policy,
      customize: `${networkManager} firewalld
        echo 'Defaults secure_path=/sbin:/bin:/usr/sbin:/usr/bin' > /etc/sudoers.d/path
        dpkg --purge --force-depends ufw iptables > /dev/null 2>&1
        sed -i s/^SELINUX=.*/SELINUX=enforcing/ /etc/selinux/config; . /etc/selinux/config
        # Debian's policy does not fit its firewalld.
        [ $SELINUXTYPE != default ] || { echo '(typepermissive firewalld_t)' > /root/firewall.cil; semodule -n -i /root/firewall.cil; }
        policy=/etc/selinux/$SELINUXTYPE; rm -f /.autorelabel
        setfiles -F -e /proc -e /dev -c $(ls $policy/policy/policy.* | tail -1) $policy/contexts/files/file_contexts /`,
    }),
    // The kernel of RHEL 10 has nftables, but not the modules for iptables' rules.
    kernelOptions: ['lsm=selinux', 'initcall_blacklist=nft_compat_module_init', 'audit=1'],
    firstBoot: 'test $(getenforce) = Enforcing; firewall-cmd --state; findmnt -t xfs /',
    check: checkConfinement,
  },
  {
    // It has no clock, so it boots a month in the past, and learns the time 45 s after the network is up.
    name: 'raspberry-pi',
    image: () => ({
      customize: `${networkManager}
        printf '[zram0]\\nzram-size = 1024\\n' > /etc/systemd/zram-generator.conf
        # An SD card.
        mkdir /etc/systemd/system/system.slice.d
        printf '[Slice]\\nIOWriteIOPSMax=/dev/ubda 300\\nIOWriteBandwidthMax=/dev/ubda 20M\\n' > /etc/systemd/system/system.slice.d/card.conf
        systemctl --quiet mask systemd-timesyncd
        printf '%s\\n' '[Unit]' DefaultDependencies=no Before=sysinit.target '[Service]' Type=oneshot \\
          "ExecStart=date -s '-30 days'" '[Install]' WantedBy=sysinit.target > /etc/systemd/system/old-clock.service
        printf '%s\\n' '[Unit]' After=network-online.target '[Service]' Type=oneshot 'ExecStart=sleep 45' \\
          "ExecStart=date -s '+30 days'" '[Install]' WantedBy=multi-user.target > /etc/systemd/system/late-time.service
        systemctl --quiet enable old-clock late-time`,
    }),
    kernelOptions: ['cgroup_disable=memory'],
    firstBoot: 'grep -q zram /proc/swaps; grep wiops=300 /sys/fs/cgroup/system.slice/io.max',
    flags: '--swap-behavior LimitedSwap',
    refusal: {
      pattern: /without memory -> boot with cgroup_enable=memory/,
      // Only the Pi's own kernel knows that argument, which undoes its firmware's.
      async mend(host) {
        await host.sh('sync');
        await host.cutPower();
        await host.powerOn();
      },
    },
    check: checkSwap,
  },
];
