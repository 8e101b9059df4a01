// A real NFS server, and an NFS client for hosts whose kernel has none.
import { execFileSync } from 'node:child_process';
import { appendFileSync, chmodSync, copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { cached } from '../../../scripts/lib/cache.ts';
import { unpackPackages } from '../../../scripts/lib/debian.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import { startServer } from '../../bench/common/processes.ts';
import { sh } from '../commands.ts';

const tripletIn = (root: string): string =>
  readdirSync(join(root, 'usr/lib')).find((name) => name.endsWith('-linux-gnu'))!;

const serverFiles = (): string =>
  unpackPackages({
    suite: 'bookworm',
    packages: ['nfs-ganesha', 'nfs-ganesha-vfs', 'rpcbind'],
    withDependencies: true,
  });

export function nfsClientProgram(): string {
  const root = unpackPackages({ suite: 'bookworm', packages: ['libnfs-dev', 'libfuse3-dev'] });
  const input = readFileSync(new URL('nfs-client.c', import.meta.url), 'utf8');
  const directory = cached('failover-nfs-client', input, (draft) => {
    const paths = [`-I${root}/usr/include`, `-L${root}/usr/lib/${tripletIn(root)}`];
    const libraries = ['-l:libnfs.a', '-l:libfuse3.a', '-pthread', '-ldl'];
    execFileSync('cc', ['-O2', '-Wall', '-xc', '-', ...paths, ...libraries, '-o', join(draft, 'client')], { input });
  });
  return join(directory, 'client');
}

/** Call it while the host's network is in reach. */
export function fetchNfs(): void {
  serverFiles();
  nfsClientProgram();
}

/** Returns the command that runs one of the unpacked programs with its own libraries. */
function unpackedCommand(root: string, program: string): string[] {
  const triplet = tripletIn(root);
  const libraries = [`lib/${triplet}`, `usr/lib/${triplet}`, 'usr/lib/ganesha'].map((path) => join(root, path));
  const loader = readdirSync(libraries[0]!).find((name) => name.startsWith('ld-linux'))!;
  return [join(libraries[0]!, loader), '--library-path', libraries.join(':'), join(root, program)];
}

/** Exports a new directory by NFSv3, and returns its path. This process needs its own network, /etc, /run and /var/lib. */
export async function startNas(scope: Scope, logs: string): Promise<string> {
  const root = serverFiles();
  const path = temporaryDirectory(scope);
  chmodSync(path, 0o755);
  // What the packages would install.
  copyFileSync(join(root, 'etc/netconfig'), '/etc/netconfig');
  appendFileSync('/etc/passwd', '_rpc:x:65533:65534::/run/rpcbind:/usr/sbin/nologin\n');
  appendFileSync('/etc/services', 'sunrpc 111/tcp portmapper\nsunrpc 111/udp portmapper\n');
  for (const needed of ['/run/rpcbind', '/var/lib/nfs/ganesha']) mkdirSync(needed, { recursive: true });

  async function start(program: string, ...flags: string[]) {
    const [loader, ...args] = unpackedCommand(root, program);
    const server = await startServer(loader!, [...args, ...flags], logs, basename(program));
    scope.teardown(() => server.stop());
    return server;
  }
  await start('sbin/rpcbind', '-f');
  await eventually('rpcbind listens', () => sh('ss --no-header -ltn sport = 111'));

  writeFileSync(
    '/run/ganesha.conf',
    `NFS_CORE_PARAM { Protocols = 3; Enable_NLM = false; Plugins_Dir = ${root}/usr/lib/${tripletIn(root)}/ganesha; }
    NFSV4 { UseGetpwnam = true; }
    EXPORT { Export_Id = 1; Path = ${path}; Protocols = 3; Access_Type = RW; FSAL { Name = VFS; } }\n`,
  );
  const flags = ['-F', '-f', '/run/ganesha.conf', '-L', 'STDERR', '-p', '/run/ganesha.pid'];
  const server = await start('usr/bin/ganesha.nfsd', ...flags);
  await eventually('the NFS server has started', () => server.tail().includes('NFS SERVER INITIALIZED'));
  return path;
}

/**
 * Returns a `mount.nfs` for a host with systemd whose kernel has no NFS client. The host mounts the export once, and
 * each pod gets its part of that mount. So the pods of one node share their locks, as they do with the kernel's client.
 */
export const mountHelper = (client: string, exported: string): string => `#!/bin/sh -e
exec 9> /run/nfs.lock
flock 9
if ! mountpoint -q /run/nfs; then
  mkdir -p /run/nfs
  test -e /dev/fuse || mknod /dev/fuse c 10 229
  systemd-run --quiet --collect --unit=nfs-client -p DefaultDependencies=no ${client} "\${1%%:*}" ${exported} /run/nfs
  until mountpoint -q /run/nfs; do systemctl is-active --quiet nfs-client; sleep 0.05; done
fi
exec mount --bind "/run/nfs\${1#*:${exported}}" "$2"
`;
