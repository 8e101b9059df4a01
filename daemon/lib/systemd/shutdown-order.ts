// Makes a shutdown of the host stop the containers after balsad, and before the network.
//
// Each container is a scope in a slice, and systemd stops a slice's scopes as soon as a shutdown begins. It would send
// them SIGTERM while balsad is still handing their work over, and before their preStop hooks. systemd stops units in
// the reverse of their order, so the scopes are ordered before balsad.
//
// systemd reads a new drop-in only in a reload, and a reload takes NVIDIA's GPUs from the containers that run, also from
// those that are not pods. So the drop-in stays on the disk, where systemd finds it at each boot by itself.
import { readFile, rm, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ifMissing } from '../errors.ts';
import { own } from '../own-keys.ts';
import { replaceFile } from '../replace-file.ts';
import { runProgram } from '../run-program.ts';

/** How the names of the scopes begin, by the runtime's name in CRI. */
const scopePrefixes: Readonly<Record<string, string>> = {
  containerd: 'cri-containerd',
  'cri-o': 'crio',
  docker: 'docker',
};

const dropIn = `# Written by balsad, which hands its pods over before a shutdown stops them.
[Unit]
Before=balsad.service
After=network-online.target remote-fs.target
`;

const fileOf = (root: string, place: 'etc' | 'run', prefix: string): string =>
  join(root, place, `systemd/system/${prefix}-.scope.d/balsad.conf`);

const hasDropIn = async (file: string): Promise<boolean> =>
  (await readFile(file, 'utf8').catch(ifMissing(''))) === dropIn;

/** Returns false on a read-only file system. */
function writeDropIn(file: string): boolean {
  try {
    replaceFile(file, dropIn, 0o644, { directoryMode: 0o755 });
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EROFS') return false;
    throw error;
  }
}

/** The order also applies to the containers that run already. */
export async function stopContainersAfterDaemon(runtimeName: string, root = '/'): Promise<void> {
  const prefix = own(scopePrefixes, runtimeName);
  if (prefix === undefined) return;
  const [lasting, ofThisBoot] = [fileOf(root, 'etc', prefix), fileOf(root, 'run', prefix)];
  if (await hasDropIn(lasting)) return;

  // Docker starts containers of its own during the boot, and these must not wait for the host's network mounts.
  const lasts = runtimeName !== 'docker' && writeDropIn(lasting);
  if (await hasDropIn(ofThisBoot)) return;
  if (!lasts) writeDropIn(ofThisBoot);
  await runProgram('systemctl', ['daemon-reload'], { timeoutMs: 60_000 });
}

/** Leaves the drop-ins of others in the same directories. */
export async function removeShutdownOrder(root = '/'): Promise<void> {
  for (const prefix of Object.values(scopePrefixes)) {
    const file = fileOf(root, 'etc', prefix);
    if (!(await hasDropIn(file))) continue;
    await rm(file);
    await rmdir(dirname(file)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOTEMPTY') throw error;
    });
  }
}
