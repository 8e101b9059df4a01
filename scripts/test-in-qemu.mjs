// node scripts/test-in-qemu.mjs [--precompile] [--systemd] <file.test.ts> [<argument>...]: runs one test file under Debian's own kernel in an emulated machine, for what the
// running kernel lacks (IPVS, cgroup v2, WireGuard). The guest sees this machine's files read-only, so there is no image to build. Needs root
// and the package sources of Debian. --precompile saves the guest from running tsx, for a file that starts no other TypeScript program.
// --systemd makes this machine's systemd process 1, on a root that can be written to, with this PATH and the BALSA_TEST_ variables.
import { execFileSync, spawn } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import 'tsx/esm';

const { installOnHost } = await import('./lib/debian.ts');
const { bundleTap, precompile } = await import('./test/precompile.ts');
const { unpackKernel } = await import('../test/harness/machines/debian-kernel.ts');

const root = fileURLToPath(new URL('..', import.meta.url));
mkdirSync(join(root, 'build'), { recursive: true });
const work = mkdtempSync(join(root, 'build/qemu-'));
process.on('exit', () => rmSync(work, { recursive: true }));
const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'balsa');
const timeoutSeconds = 3600;
const dbusDaemon = '/usr/bin/dbus-daemon --system --address=systemd: --nofork --nopidfile --systemd-activation';
/** In the order they are needed; what they depend on is added. */
const wantedModules = [
  ...['crc32c_generic', 'virtio_pci', '9pnet_virtio', '9p', 'veth', 'dummy', 'bridge'],
  ...[
    'nf_conntrack',
    'nf_conntrack_netlink',
    'nf_tables',
    'nft_ct',
    'nft_numgen',
    'nft_masq',
    'nft_nat',
    'nft_chain_nat',
  ],
  ...['nft_reject', 'nft_reject_ipv4', 'nft_reject_ipv6', 'nft_reject_inet', 'nft_fib', 'nft_fib_ipv4', 'nft_fib_ipv6'],
  ...['ip_vs', 'ip_vs_rr', 'ip_vs_lc', 'ip_vs_sh'],
  // Without `tun`, runc 1.1 writes a warning into every container's log under systemd.
  ...['overlay', 'tun', 'vxlan', 'nft_fib_inet', 'nft_hash', 'nft_limit', 'nft_redir', 'nft_socket'],
  ...['wireguard', 'nft_compat', 'xt_comment', 'xt_conntrack', 'xt_mark', 'xt_tcpudp'],
  ...['xt_MASQUERADE', 'xt_addrtype', 'xt_multiport', 'xt_nat', 'nft_counter', 'br_netfilter'],
  ...['loop', 'xfs', 'ext4', 'quota_v2'],
];

const run = (program, args, options = {}) => execFileSync(program, args, { encoding: 'utf8', ...options });

/** Downloads and unpacks the kernel that `linux-image-amd64` stands for; yields where its files are. */
function kernel() {
  const directory = unpackKernel('amd64', 'linux-image-amd64');
  const [version] = readdirSync(join(directory, 'lib/modules'));
  return { image: join(directory, 'boot', `vmlinuz-${version}`), modules: join(directory, 'lib/modules', version) };
}

/** Files of the wanted modules and of those they depend on, these first. */
function moduleFiles(directory) {
  const files = new Map(
    readdirSync(directory, { recursive: true })
      .filter((file) => file.endsWith('.ko'))
      .map((file) => [basename(file, '.ko').replaceAll('-', '_'), join(directory, file)]),
  );
  const ordered = new Set();
  const add = (name) => {
    const file = files.get(name.replaceAll('-', '_'));
    // Built into the kernel.
    if (file === undefined) return;
    const depends = /\0depends=([^\0]*)\0/.exec(readFileSync(file, 'latin1'))?.[1] ?? '';
    for (const other of depends.split(',').filter((one) => one !== '')) add(other);
    ordered.add(file);
  };
  for (const name of wantedModules) add(name);
  return [...ordered];
}

function initramfs(modules, nodeArguments) {
  const directory = join(work, 'initramfs');
  for (const part of ['bin', 'modules', 'proc', 'sys', 'dev', 'host'])
    mkdirSync(join(directory, part), { recursive: true });
  copyFileSync('/usr/bin/busybox', join(directory, 'bin/busybox'));
  for (const module of modules) copyFileSync(module, join(directory, 'modules', basename(module)));
  const scratch = ['tmp', 'run', 'root', 'var/tmp'];
  const quote = (word) => `'${word.replaceAll("'", "'\\''")}'`;
  const native = process.env.BALSA_NATIVE_DIR;
  // These may lie in a scratch directory.
  const kept = [dirname(dirname(process.execPath)), cache, root, native ?? root]
    .filter((path) => path !== '/')
    .map(quote);
  const environment = [
    ...[
      'PATH=/usr/sbin:/usr/bin:/sbin:/bin',
      'HOME=/root',
      `XDG_CACHE_HOME=${dirname(cache)}`,
      'BALSA_LAB_SLOWNESS=10',
    ],
    ...(native ? [`BALSA_NATIVE_DIR=${native}`] : []),
    // The guest has no network card, and a second start would run the source.
    ...(precompiles ? ['BALSA_PRIVATE_NETWORK=1', 'TAP_TIMEOUT=3000'] : []),
  ];
  if (withSystemd) {
    const inherited = Object.entries(process.env).filter(([name]) =>
      /^(PATH|BALSA_TEST_.*|TAP_(GREP|INVERT))$/.test(name),
    );
    environment.push('TMPDIR=/var/tmp', ...inherited.map((entry) => entry.join('=')));
  }
  const command = ['/usr/bin/env', '-C', root, ...environment, process.execPath, ...nodeArguments];
  const runAndPowerOff = (
    prefix,
    guestRoot,
  ) => `{ ${prefix} ${command.map(quote).join(' ')}; echo "# guest exit code $?"; } | $b cat
# Setting the terminal waits for its output.
$b stty -onlcr
echo o > ${guestRoot}/proc/sysrq-trigger; $b sleep 10`;
  const units = {
    'dbus.socket': '[Socket]\nListenStream=/run/dbus/system_bus_socket',
    'dbus.service': `Requires=dbus.socket\nAfter=dbus.socket\n[Service]\nExecStart=${dbusDaemon}`,
    'test.service':
      'Requires=dbus.service\nAfter=dbus.service\n[Service]\nExecStart=/bin/sh /run/test\nTasksMax=infinity',
  };
  for (const [name, text] of Object.entries(units))
    writeFileSync(join(directory, name), `[Unit]\nDefaultDependencies=no\n${text}\n`);
  writeFileSync(
    join(directory, 'test'),
    `b=/usr/bin/busybox\nexec </dev/console >/dev/console 2>&1\n$b stty -onlcr\n${runAndPowerOff('', '')}\n`,
  );
  const bootSystemd = `$b mkdir /changes /new; $b mount -t tmpfs none /changes; $b mkdir /changes/upper /changes/work
$b mount -t overlay -o lowerdir=/host,upperdir=/changes/upper,workdir=/changes/work none /new
for d in proc sys dev; do $b mount --move /$d /new/$d; done
for d in run var/tmp var/lib var/log; do $b mount -t tmpfs none /new/$d; done
$b mkdir -p /new/run/systemd/system; $b cp /*.service /*.socket /new/run/systemd/system; $b cp /test /new/run
# This machine's units and generators stay out, and so does its mark of a container.
$b rm -f /new/.dockerenv; echo 0123456789abcdef0123456789abcdef > /new/etc/machine-id
export SYSTEMD_UNIT_PATH=/run/systemd/system.control:/run/systemd/transient:/run/systemd/system
export SYSTEMD_GENERATOR_PATH=/none SYSTEMD_ENVIRONMENT_GENERATOR_PATH=/none
exec $b switch_root /new /lib/systemd/systemd --unit=test.service`;
  const runAlone = `for d in proc sys dev; do $b mount --move /$d /host/$d; done
$b mount -t cgroup2 none /host/sys/fs/cgroup
for c in $($b cat /host/sys/fs/cgroup/cgroup.controllers); do echo +$c > /host/sys/fs/cgroup/cgroup.subtree_control; done
$b mkdir /whole; $b mount --bind /host /whole
${scratch.map((one) => `$b mount -t tmpfs none /host/${one}`).join('\n')}
for d in ${kept.join(' ')}; do $b mkdir -p "/host$d"; $b mount --bind "/whole$d" "/host$d"; done
$b mount -t tmpfs none /host${quote(join(root, '.tap'))}
$b ip link set lo up; $b stty -onlcr
${runAndPowerOff('$b chroot /host', '/host')}`;
  const script = `#!/bin/busybox sh
b=/bin/busybox
$b mount -t proc none /proc; $b mount -t sysfs none /sys; $b mount -t devtmpfs none /dev
${modules.map((module) => `$b insmod /modules/${basename(module)} || echo "no ${basename(module)}"`).join('\n')}
$b mount -t 9p -o trans=virtio,version=9p2000.L,msize=524288,cache=loose,ro host /host
${withSystemd ? bootSystemd : runAlone}
`;
  writeFileSync(join(directory, 'init'), script);
  chmodSync(join(directory, 'init'), 0o755);
  const archive = join(work, 'initramfs.cpio');
  run('/bin/sh', ['-c', 'find . | busybox cpio -o -H newc > "$0"', archive], {
    cwd: directory,
    stdio: 'ignore',
  });
  return archive;
}

const words = process.argv.slice(2);
const [precompiles, withSystemd] = ['--precompile', '--systemd'].map((option) => words[0] === option && words.shift());
const [testFile, ...testArguments] = words;
if (testFile === undefined || !existsSync(join(root, testFile))) {
  console.error('usage: node scripts/test-in-qemu.mjs [--precompile] [--systemd] <test file> [<argument>...]');
  process.exit(2);
}
mkdirSync(join(root, '.tap'), { recursive: true });
mkdirSync(cache, { recursive: true });
installOnHost(['qemu-system-x86', 'busybox-static']);
const program = precompiles ? [(await precompile(root, [testFile], work))(testFile)] : ['--import=tsx', testFile];
if (precompiles) await bundleTap(root, work);
const { image, modules } = kernel();
const archive = initramfs(moduleFiles(modules), [...program, ...testArguments]);
const guest = spawn(
  'timeout',
  [
    ...[
      '--foreground',
      String(timeoutSeconds),
      'qemu-system-x86_64',
      '-accel',
      'tcg',
      '-cpu',
      'Westmere',
      '-smp',
      '2',
      '-m',
      '4096',
    ],
    ...['-nodefaults', '-display', 'none', '-serial', 'stdio', '-no-reboot', '-kernel', image, '-initrd', archive],
    // With random addresses, QEMU would translate the code of each process again.
    ...['-append', 'console=ttyS0 loglevel=1 panic=-1 mitigations=off no_timer_check norandmaps'],
    ...['-virtfs', 'local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap'],
  ],
  { stdio: ['ignore', 'pipe', 'inherit'] },
);
for (const signal of ['SIGINT', 'SIGTERM', 'SIGALRM']) process.on(signal, () => guest.kill());
let output = '';
guest.stdout.setEncoding('utf8').on('data', (text) => {
  output += text;
  process.stdout.write(text);
});
guest.on('close', () => {
  const code = /guest exit code (\d+)/.exec(output)?.[1];
  if (code === undefined) console.error('the guest did not come to its end');
  process.exit(code === undefined ? 1 : Number(code));
});
