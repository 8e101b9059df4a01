import { type Image, type ImageOptions, umlImage } from '../../harness/machines/uml-image.ts';

/** What makes other distributions differ from Debian. All rows share these packages, and each turns on its own. */
export const packages = [
  ...['ufw', 'systemd-resolved', 'rust-coreutils', 'sudo-rs', 'iptables', 'nftables'],
  ...['firewalld', 'network-manager', 'xfsprogs', 'policycoreutils', 'selinux-policy-default'],
  ...['systemd-zram-generator', 'fake-hwclock', 'curl', 'python3', 'iproute2', 'attr', 'e2fsprogs'],
];

const turnAllOff = `systemctl --quiet disable ufw firewalld NetworkManager systemd-resolved fake-hwclock-load
systemctl --quiet mask systemd-binfmt proc-sys-fs-binfmt_misc.automount ldconfig systemd-hwdb-update e2scrub_reap
systemctl --quiet enable systemd-journald-audit.socket
rm /etc/resolv.conf; : > /etc/resolv.conf
: > /etc/systemd/zram-generator.conf`;

/** Returns a cached Debian 13 with a row's changes. */
export const hostImage = ({ customize = '', ...options }: ImageOptions): Image =>
  umlImage({ ...options, suite: 'trixie', packages, customize: `${turnAllOff}\n${customize}` });
