// A host with a real NFS server, and an NFS client on each node that needs none in the kernel.
import { execFileSync } from 'node:child_process';
import { appendFileSync, copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import { cached } from '../../../../scripts/lib/cache.ts';
import { unpackPackages } from '../../../../scripts/lib/debian.ts';
import type { Scope } from '../../../bench/common/clean-up.ts';
import { startServer } from '../../../bench/common/processes.ts';
import { scratchDirectory } from '../../../bench/common/testbed.ts';
import { runCommand, sh } from '../../../harness/commands.ts';
import type { TestNode } from '../../../harness/test-node.ts';

export interface Nas {
  readonly address: string;
  /** The exported directory. Its path is the same in a volume and on this machine. */
  readonly path: string;
}

const tripletIn = (root: string): string =>
  readdirSync(join(root, 'usr/lib')).find((name) => name.endsWith('-linux-gnu'))!;

const serverFiles = (): string =>
  unpackPackages({
    suite: 'bookworm',
    packages: ['nfs-ganesha', 'nfs-ganesha-vfs', 'rpcbind'],
    withDependencies: true,
  });

function clientProgram(): string {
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
  clientProgram();
}

/** Returns the command that runs one of the unpacked programs with its own libraries. */
function unpackedCommand(root: string, program: string): string[] {
  const triplet = tripletIn(root);
  const libraries = [`lib/${triplet}`, `usr/lib/${triplet}`, 'usr/lib/ganesha'].map((path) => join(root, path));
  const loader = readdirSync(libraries[0]!).find((name) => name.startsWith('ld-linux'))!;
  return [join(libraries[0]!, loader), '--library-path', libraries.join(':'), join(root, program)];
}

async function startNfsServer({ namespace, directory }: TestNode, path: string): Promise<void> {
  const root = serverFiles();
  // What the packages would install. The rig has an /etc of its own.
  copyFileSync(join(root, 'etc/netconfig'), '/etc/netconfig');
  appendFileSync('/etc/passwd', '_rpc:x:65533:65534::/run/rpcbind:/usr/sbin/nologin\n');
  appendFileSync('/etc/services', 'sunrpc 111/tcp portmapper\nsunrpc 111/udp portmapper\n');
  for (const needed of ['/run/rpcbind', '/var/lib/nfs/ganesha']) mkdirSync(needed, { recursive: true });
  const isListening = (port: number) => namespace.exec(['ss', '--no-header', '-ltn', `sport = ${port}`]);

  await startServer(...namespace.enter([...unpackedCommand(root, 'sbin/rpcbind'), '-f']), directory, 'rpcbind');
  await eventually('rpcbind listens', () => isListening(111));

  const config = join(directory, 'ganesha.conf');
  writeFileSync(
    config,
    `NFS_CORE_PARAM { Protocols = 3; Enable_NLM = false; Plugins_Dir = ${root}/usr/lib/${tripletIn(root)}/ganesha; }
    NFSV4 { UseGetpwnam = true; }
    EXPORT { Export_Id = 1; Path = ${path}; Protocols = 3; Access_Type = RW; FSAL { Name = VFS; } }\n`,
  );
  const flags = ['-F', '-f', config, '-L', 'STDERR', '-p', join(directory, 'ganesha.pid')];
  const command = [...unpackedCommand(root, 'usr/bin/ganesha.nfsd'), ...flags];
  const server = await startServer(...namespace.enter(command), directory, 'ganesha');
  await eventually('the NFS server has started', () => server.tail().includes('NFS SERVER INITIALIZED'));
}

/**
 * Each node mounts the export once, from its own network, and mount.nfs gives a pod its part of that mount. So the
 * pods of one node share their locks, as they do with the kernel's client.
 */
async function installClients(scope: Scope, nas: Nas, nodes: readonly TestNode[]): Promise<void> {
  for (const { name, namespace, directory } of nodes) {
    const mountPoint = `/run/nfs/${name}${nas.path}`;
    mkdirSync(mountPoint, { recursive: true });
    const command = [clientProgram(), nas.address, nas.path, mountPoint];
    const client = await startServer(...namespace.enter(command), directory, 'nfs-client');
    scope.teardown(() => client.stop());
    await eventually(`${name} has mounted the share`, async () => {
      if ((await runCommand('mountpoint', [mountPoint])).code !== 0) throw new Error(client.tail());
      return true;
    });
  }

  const helpers = scratchDirectory(scope);
  const helper = '#!/bin/sh\nexec mount --bind "/run/nfs/$(ip netns identify)$(echo "$1" | cut -d: -f2)" "$2"\n';
  writeFileSync(join(helpers, 'mount.nfs'), helper, { mode: 0o755 });
  sh(`mount -t overlay -o lowerdir=${helpers}:/sbin helpers /sbin`);
  scope.teardown(() => void sh('umount --lazy /sbin'));
}

/** Starts an NFS server on `host`, and lets the nodes mount it. Call it only after `enterOwnHost`. */
export async function startNas(scope: Scope, host: TestNode, nodes: readonly TestNode[]): Promise<Nas> {
  const nas = { address: host.namespace.address, path: host.dataDir };
  await startNfsServer(host, nas.path);
  await installClients(scope, nas, nodes);
  return nas;
}
