import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cacheDirectory } from '../../scripts/lib/cache.ts';
import { debianRoot } from '../../scripts/lib/debian.ts';

/** A minimal Debian in a mount namespace. It shares the host's network, cgroups and temporary directory. */
export interface DebianSystem {
  /** Its root directory, as the host sees it. */
  readonly root: string;
  /** The command line that runs `command` in it, with a login's environment. */
  enter(...command: string[]): string[];
  /** Runs a shell script in it and returns all that it printed. A failure throws with the end of that. */
  sh(script: string): Promise<string>;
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

  const environment = [
    'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
    'HOME=/root',
    'DEBIAN_FRONTEND=noninteractive',
    'NODE_EXTRA_CA_CERTS=/etc/host-cas.crt',
  ];
  const enter = (...command: string[]) => [
    'nsenter',
    '-t',
    `${holder.pid}`,
    '--mount',
    'env',
    '-i',
    ...environment,
    ...command,
  ];
  const sh = async (script: string): Promise<string> => {
    const [program, ...args] = enter('sh', '-euc', `exec 2>&1; ${script}`);
    const child = spawn(program!, args, { stdio: ['ignore', 'pipe', 'inherit'] });
    let output = '';
    child.stdout.on('data', (chunk) => (output += chunk));
    const [code] = await once(child, 'close');
    if (code !== 0) throw new Error(`${script}: exit code ${code}\n${output.slice(-20_000)}`);
    return output;
  };
  await sh('apt-get update -qq');
  return { root, enter, sh };
}
