import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { installOnHost, unpackPackages } from '../../../scripts/lib/debian.ts';
import { write } from '../files.ts';
import { unpackKernel } from './debian-kernel.ts';

const suite = 'bookworm';
const packages = [
  ...['base-files', 'busybox-static', 'coreutils', 'dash', 'dbus', 'grep', 'gzip', 'kmod', 'libc-bin', 'mount', 'sed'],
  ...['systemd', 'tar', 'util-linux'],
];

/** The packages are only unpacked, as their scripts cannot run here. These files stand in for what those would make. */
const files: Readonly<Record<string, string>> = {
  // runc cannot pivot_root away from the initramfs itself.
  init: `#!/bin/busybox sh
busybox mount -t tmpfs -o mode=755,size=80% tmpfs /new
busybox cp -a /bin /etc /lib /mnt /root /run /sbin /tmp /usr /var /new
busybox mkdir /new/dev /new/proc /new/sys /new/opt
exec busybox switch_root /new /lib/systemd/systemd
`,
  'etc/passwd': 'root:x:0:0::/root:/bin/sh\nmessagebus:x:100:100::/:/bin/false\n',
  'etc/group': 'root:x:0:\nmessagebus:x:100:\n',
  'etc/hostname': 'arm\n',
  'etc/hosts': '127.0.0.1 localhost\n',
  'etc/resolv.conf': 'nameserver 127.0.0.1\n',
  'etc/machine-id': `${'1'.repeat(32)}\n`,
  'etc/systemd/system/test.service': `[Unit]
Requires=dbus.service
After=dbus.service
SuccessAction=poweroff-immediate
FailureAction=poweroff-immediate
[Service]
Type=oneshot
Environment=HOME=/root
ExecStart=/bin/sh -ec 'busybox ip link add eth0 type dummy; busybox ip address add 10.79.3.2/24 dev eth0; \\
  busybox ip link set eth0 up; busybox ip route add default dev eth0'
ExecStart=/bin/sh -e /mnt/test.sh
StandardOutput=tty
`,
};

/**
 * Boots Debian 12 for arm64 in qemu, in memory and with no network card, and has systemd run `test.sh` from `shared`, which is at
 * /mnt there. Passes on each line of the console, and returns when the script has ended. Works in `scratch`.
 */
export async function runOnArm64Machine(
  shared: string,
  scratch: string,
  signal: AbortSignal,
  onLine: (line: string) => void,
): Promise<void> {
  installOnHost(['qemu-system-arm', 'cpio', 'kmod']);
  const system = unpackPackages({ suite, architecture: 'arm64', packages, withDependencies: true });
  const kernel = unpackKernel('arm64', 'linux-image-cloud-arm64');
  const [release = ''] = readdirSync(join(kernel, 'lib/modules'));
  const root = join(scratch, 'root');
  execFileSync('cp', ['-a', system, root]);
  execFileSync('cp', ['-a', join(kernel, 'lib/modules'), join(root, 'lib')]);
  execFileSync('cp', ['-aT', shared, join(root, 'mnt')]);
  execFileSync('depmod', ['--basedir', root, release]);
  for (const path of ['.debs', 'usr/share/doc', 'usr/share/locale', 'usr/share/man'])
    rmSync(join(root, path), { recursive: true, force: true });
  for (const path of ['new', 'usr/local/bin']) mkdirSync(join(root, path), { recursive: true });
  for (const [path, text] of Object.entries(files)) write(join(root, path), text, path === 'init' ? 0o755 : 0o644);
  const initramfs = join(scratch, 'initramfs');
  execFileSync('sh', ['-c', 'find . | cpio --quiet -o -H newc >"$0"', initramfs], { cwd: root });

  const args = [
    ...['-machine', 'virt', '-cpu', 'cortex-a72', '-smp', '2', '-m', '4096'],
    ...['-nic', 'none', '-nographic', '-no-reboot'],
    ...['-kernel', join(kernel, `boot/vmlinuz-${release}`), '-initrd', initramfs],
    ...['-append', 'console=ttyAMA0 quiet panic=-1 systemd.unit=test.service'],
  ];
  const qemu = spawn('qemu-system-aarch64', args, { signal, stdio: ['ignore', 'pipe', 'inherit'] });
  createInterface({ input: qemu.stdout }).on('line', onLine);
  await once(qemu, 'close');
}
