import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cacheDirectory } from '../../../scripts/lib/cache.ts';
import { debianRoot } from '../../../scripts/lib/debian.ts';
import { NamespaceMachine } from './machine.ts';

/** A minimal Debian in a mount namespace. It shares the host's network, cgroups and temporary directory. */
export interface DebianSystem extends NamespaceMachine {
  /** Its root directory, as the host sees it. */
  readonly root: string;
}

// pivot_root rather than chroot: runc cannot make a container below a chroot.
const boot = `root=$0 shared=$1
mount --bind "$root" "$root"
for part in proc sys dev; do mount --rbind "/$part" "$root/$part"; done
mount -t tmpfs tmpfs "$root/run"
mkdir -p "$root$shared" "$root/old"
mount --bind "$shared" "$root$shared"
cd "$root" && pivot_root . old && umount -l /old && mount --make-rshared /
echo booted && exec cat`;

/** Name resolution and trusted CAs, which may be all that lets this host reach its package registries. */
function copyNetworkSettings(root: string): void {
  writeFileSync(join(root, 'etc/resolv.conf'), readFileSync('/etc/resolv.conf'));
  writeFileSync(join(root, 'etc/hosts'), readFileSync('/etc/hosts'));
  const ownCas = '/usr/local/share/ca-certificates';
  if (existsSync(ownCas)) cpSync(ownCas, join(root, ownCas), { recursive: true, dereference: true });
  writeFileSync(join(root, 'etc/host-cas.crt'), readFileSync('/etc/ssl/certs/ca-certificates.crt'));
}

export async function startDebianSystem(
  t: { teardown(fn: () => Promise<void>): void },
  suite: string,
): Promise<DebianSystem> {
  const pristine = debianRoot(suite, ['ca-certificates']);
  // Not in the temporary directory, which is mounted into it.
  const root = mkdtempSync(join(cacheDirectory, 'system-'));
  execFileSync('cp', ['-a', `${pristine}/.`, root]);
  copyNetworkSettings(root);
  mkdirSync(join(root, 'var/cache/apt/archives/partial'), { recursive: true });
  // Packages start no services: those would listen on the host's ports.
  writeFileSync(join(root, 'usr/sbin/policy-rc.d'), '#!/bin/sh\nexit 101\n', { mode: 0o755 });
  const holder = spawn('unshare', ['--mount', '--propagation', 'private', 'sh', '-euc', boot, root, tmpdir()], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const ended = once(holder, 'exit');
  t.teardown(async () => {
    holder.stdin.end();
    await ended;
    rmSync(root, { recursive: true, force: true });
  });
  await Promise.race([
    once(holder.stdout, 'data'),
    ended.then(() => Promise.reject(new Error(`${suite} did not start`))),
  ]);

  const variables = ['DEBIAN_FRONTEND=noninteractive', 'NODE_EXTRA_CA_CERTS=/etc/host-cas.crt'];
  const machine = new NamespaceMachine(suite, holder.pid!, ['mount'], variables);
  await machine.sh('apt-get update -qq');
  return Object.assign(machine, { root });
}
