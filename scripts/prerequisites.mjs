// @ts-check
// What building, running and testing Balsa need of the host. Each is looked for where its user would look: programs on PATH,
// headers by the compiler (which honours CXX, CXXFLAGS and CPATH).
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** @typedef {'build' | 'run' | 'package' | 'quick-test' | 'test' | 'lint' | 'lint-c++'} Purpose */
/** @typedef {{ what: string, debian: string, purpose: Purpose, present: () => boolean }} Prerequisite */

const cniDirectories = ['/usr/lib/cni', '/opt/cni/bin', '/usr/libexec/cni', '/usr/local/lib/cni'];

/** @type {(name: string) => string[]} */
export const allOnPath = (name) =>
  [...(process.env['PATH'] ?? '').split(delimiter), '/usr/local/sbin', '/usr/sbin', '/sbin']
    .map((directory) => join(directory, name))
    .filter((path) => existsSync(path));

/** @type {(name: string) => boolean} */
export const onPath = (name) => allOnPath(name).length > 0;

/**
 * Runs the preprocessor on `source`. Returns undefined when that fails or there is no compiler.
 * @type {(source: string) => string | undefined}
 */
function preprocess(source) {
  // Through a shell, as make does: both variables may hold several words.
  const command = `${process.env['CXX'] ?? 'g++'} ${process.env['CXXFLAGS'] ?? ''} -E -P -x c++ -`;
  const { status, stdout } = spawnSync('sh', ['-c', command], { input: source, encoding: 'utf8' });
  return status === 0 ? stdout : undefined;
}

/** @type {() => number} */
export const rocksdbMajor = () =>
  Number(/major=(\d+)/.exec(preprocess('#include <rocksdb/version.h>\nmajor=ROCKSDB_MAJOR\n') ?? '')?.[1] ?? 0);

/**
 * The path of a busybox that needs no libraries, as an image without them requires.
 * @type {() => string | undefined}
 */
export const staticBusybox = () =>
  ['busybox', 'busybox.static', 'busybox-static'].flatMap(allOnPath).find((path) => {
    // A dynamically linked program names its loader right after its ELF headers.
    const start = readFileSync(path).subarray(0, 4096).toString('latin1');
    return start.startsWith('\x7fELF') && !/\/ld-(linux|musl)/.test(start);
  });

/** @type {(name: string, debian: string, purpose: Purpose) => Prerequisite} */
const program = (name, debian, purpose) => ({
  what: `the program ${name}`,
  debian,
  purpose,
  present: () => onPath(name),
});

/** @type {(name: string, library: string, debian: string) => Prerequisite} */
const header = (name, library, debian) => ({
  what: `${library} with its headers (${name})`,
  debian,
  purpose: 'build',
  present: () => preprocess(`#if !__has_include(<${name}>)\n#error\n#endif\n`) !== undefined,
});

/** @type {() => boolean} */
function hasSanitizers() {
  const { stdout } = spawnSync('clang++', ['-print-resource-dir'], { encoding: 'utf8' });
  return typeof stdout === 'string' && existsSync(join(stdout.trim(), 'lib'));
}

/** @type {readonly Prerequisite[]} */
const prerequisites = [
  {
    what: 'a C++23 compiler (g++, or CXX)',
    debian: 'g++',
    purpose: 'build',
    present: () => preprocess('') !== undefined,
  },
  program('make', 'make', 'build'),
  program('python3', 'python3', 'build'),
  header('rocksdb/db.h', 'RocksDB 7.8 or newer', 'librocksdb-dev'),
  header('absl/container/btree_set.h', 'Abseil', 'libabsl-dev'),
  header('crypt.h', 'libxcrypt', 'libcrypt-dev'),
  {
    what: 'a statically linked busybox',
    debian: 'busybox-static',
    purpose: 'build',
    present: () => staticBusybox() !== undefined,
  },
  program('containerd', 'containerd', 'run'),
  program('runc', 'runc', 'run'),
  {
    what: `the CNI plugins (in BALSA_CNI_BIN_DIR, ${cniDirectories.join(', ')})`,
    debian: 'containernetworking-plugins',
    purpose: 'run',
    present: () =>
      [process.env['BALSA_CNI_BIN_DIR'] ?? [], cniDirectories].flat().some((path) => existsSync(join(path, 'ptp'))),
  },
  program('nft', 'nftables', 'run'),
  program('iptables', 'iptables', 'run'),
  program('ip', 'iproute2', 'run'),
  program('conntrack', 'conntrack', 'run'),
  program('haproxy', 'haproxy', 'run'),
  program('mount', 'mount', 'run'),
  program('rsync', 'rsync', 'run'),
  program('dpkg-shlibdeps', 'dpkg-dev', 'package'),
  program('curl', 'curl', 'quick-test'),
  program('git', 'git', 'quick-test'),
  program('openssl', 'openssl', 'quick-test'),
  program('pgrep', 'procps', 'quick-test'),
  program('shellcheck', 'shellcheck', 'lint'),
  program('clang-format-22', 'clang-format-22', 'lint-c++'),
  program('clang-tidy-22', 'clang-tidy-22', 'lint-c++'),
  program('ccache', 'ccache', 'test'),
  program('mkfs.ext4', 'e2fsprogs', 'test'),
  program('mkfs.xfs', 'xfsprogs', 'test'),
  program('mkfs.btrfs', 'btrfs-progs', 'test'),
  program('getfattr', 'attr', 'test'),
  program('setfacl', 'acl', 'test'),
  program('restic', 'restic', 'test'),
  program('rclone', 'rclone', 'test'),
  program('sftp', 'openssh-client', 'test'),
  program('systemd-notify', 'systemd', 'test'),
  program('wg', 'wireguard-tools', 'test'),
  program('wireguard-go', 'wireguard-go', 'test'),
  program('tcpdump', 'tcpdump', 'test'),
  program('pebble', 'pebble', 'test'),
  program('chromium', 'chromium', 'test'),
  program('etcd', 'etcd-server', 'test'),
  program('etcdctl', 'etcd-client', 'test'),
  program('clang++', 'clang', 'test'),
  { what: "clang's sanitizer libraries", debian: 'libclang-rt-dev', purpose: 'test', present: hasSanitizers },
];

/** @type {(purposes: readonly string[]) => Prerequisite[]} */
export const missingPrerequisites = (purposes) =>
  prerequisites.filter(({ purpose, present }) => purposes.includes(purpose) && !present());
