// Hosts that are cheap enough for many runs of a playbook. Each has a real sshd, sudo, Python and system log, in
// namespaces of its own. Balsa and systemd are scripts that record how they were called.
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { unpackPackages } from '../../../scripts/lib/debian.ts';
import { sh, stopProcess } from '../../harness/commands.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { write } from '../../harness/files.ts';
import type { Namespace } from '../../harness/namespace.ts';

export const tokenId = 'abc123';
export const tokenSecret = '0123456789secret';

/**
 * The start of each stand-in. It saves the process list, and its own call in /srv/calls, which all hosts share. It
 * fails if it could wait for an answer from a terminal, or if the call matches a pattern in /srv/failing.
 */
const record = `#!/bin/sh
call="$(cat /etc/hostname): \${0##*/}$(for word; do printf ' [%s]' "$word"; done)\${BALSA_TOKEN:+ with a token}"
cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' ' ' >>/var/log/processes
echo "$call" >>/srv/calls
if [ -t 0 ]; then echo "$call: the input is a terminal" >&2; exit 1; fi
if echo "$call" | grep -qf /srv/failing; then echo 'the reason of the failure' >&2; exit 1; fi
`;

export const installer = `${record}
token=${tokenId}.$(cat /etc/token-secret)
if [ "\${BALSA_TOKEN-$token}" != "$token" ]; then echo 'wrong token' >&2; exit 1; fi
mkdir -p /opt/balsa/current/bin /opt/balsa/current/fallback /var/lib/balsa/store
cp /usr/sbin/balsactl /opt/balsa/current/bin/
cp /usr/sbin/balsactl /opt/balsa/current/fallback/kubectl
echo "$3" >/opt/balsa/current/SHA256
echo active >/var/lib/is-active
echo enabled >/var/lib/is-enabled
echo 'warning: a port is closed' >&2
`;

const balsactl = `${record}
case "$1 $2" in
'token create') token=${tokenId}.$(cat /etc/token-secret); echo "$token"; echo "hint: --token $token" >&2 ;;
'get nodes') cat /srv/nodes.json ;;
'status --no-causes') echo '{"store": {"memberId": "2"}, "members": [{"id": "1", "name": "s1"}, {"id": "2", "name": "s2"}]}'; exit 1 ;;
# Each dry run takes a line of /srv/reports. The default is the report without an answer.
'node drain') if [ "$4" = --dry-run ]; then head -n 1 /srv/reports | grep . || echo '{}'; sed -i 1d /srv/reports || true; fi ;;
esac
`;

const systemctl = `#!/bin/sh
case "$*" in *balsad) ;; *) echo inactive; exit 3 ;; esac
[ "$2" = --quiet ] || cat "/var/lib/$1"
grep -qx 'active\\|enabled' "/var/lib/$1"
`;

const shutdown = `#!/bin/sh
echo "$(cat /etc/hostname): shutdown" >>/srv/calls
cat /proc/sys/kernel/random/uuid >/etc/boot_id
`;

const syslog = `import socket
listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
listener.bind('/dev/log')
with open('/var/log/syslog', 'ab', 0) as log:
    while True: log.write(listener.recv(1 << 20) + b'\\n')
`;

/** The directories that a host has for itself. /usr/sbin hides the real systemctl and shutdown. */
const ownDirectories = ['etc', 'home', 'opt', 'usr/sbin', 'var/lib', 'var/log', 'var/tmp'];

/** Returns the directories with the files of Debian's packages. */
export function fetchHostPrograms(): { sshd: string; sudo: string } {
  return { sshd: fetched.sshd(), sudo: unpackPackages({ suite: 'bookworm', packages: ['sudo'] }) };
}

export interface StandInOptions {
  readonly name: string;
  readonly namespace: Namespace;
  /** Gets the host's files. */
  readonly root: string;
  /** The hosts' /srv. */
  readonly shared: string;
  /** The key of the account `debian`, which may use sudo. */
  readonly publicKey: string;
}

export class StandInHost {
  readonly address: string;
  readonly #options: StandInOptions;
  #stop: (() => Promise<unknown>) | undefined;

  constructor(options: StandInOptions) {
    this.#options = options;
    this.address = options.namespace.address;
    for (const name of [...ownDirectories, 'etc/default', 'dev']) mkdirSync(this.path(name), { recursive: true });
    const files = {
      'etc/hostname': options.name,
      'etc/hosts': `127.0.0.1 localhost ${options.name}\n`,
      'etc/boot_id': `boot-${options.name}\n`,
      'etc/token-secret': tokenSecret,
      'etc/passwd':
        'root:*:0:0::/var/lib:/bin/sh\nsshd:*:74:74::/run/sshd:/bin/false\ndebian:*:1000:1000::/home:/bin/sh\n',
      'etc/group': 'root:*:0:\ntty:*:5:\ndebian:*:1000:\n',
      'etc/os-release': readFileSync('/etc/os-release', 'utf8'),
      'etc/pam.d/sudo': ['auth', 'account', 'session'].map((type) => `${type} required pam_permit.so\n`).join(''),
      // The defaults are Debian's.
      'etc/sudoers': 'Defaults env_reset, use_pty, secure_path=/usr/sbin:/usr/bin\ndebian ALL=(ALL) NOPASSWD: ALL\n',
      'etc/authorized_keys': options.publicKey,
      'etc/syslog.py': syslog,
      'usr/sbin/balsactl': balsactl,
      'usr/sbin/systemctl': systemctl,
      'usr/sbin/shutdown': shutdown,
    };
    for (const [name, text] of Object.entries(files)) this.write(name, text);
    sh("ssh-keygen -q -t ed25519 -N '' -f etc/host_key; chown 1000:1000 home", options.root);
  }

  path(name: string): string {
    return join(this.#options.root, name);
  }

  read(name: string): string {
    return existsSync(this.path(name)) ? readFileSync(this.path(name), 'utf8') : '';
  }

  write(name: string, text: string): void {
    write(this.path(name), text, 0o755);
  }

  async start(): Promise<void> {
    const { name, namespace, root, shared } = this.#options;
    const { sudo, sshd } = fetchHostPrograms();
    const script = `hostname ${name}
      mount --rbind /dev dev; mount -t tmpfs -o mode=755 none /dev; mkdir /dev/pts
      for device in null zero random urandom tty; do : >/dev/$device; mount --bind dev/$device /dev/$device; done
      mount -t devpts -o newinstance,ptmxmode=666 none /dev/pts; ln -s pts/ptmx /dev/ptmx
      mount -t tmpfs -o mode=755 none /run; mkdir /run/sshd
      mount -t tmpfs -o mode=755 none /usr/local; mkdir /usr/local/bin; cp -p ${sudo}/usr/bin/sudo /usr/local/bin/
      mount --bind ${sudo}/usr/libexec /usr/libexec
      mount --bind etc/boot_id /proc/sys/kernel/random/boot_id
      mount --bind ${shared} /srv
      for directory in ${ownDirectories.join(' ')}; do mount --bind $directory /$directory; done
      /usr/bin/python3 /etc/syslog.py &
      LD_LIBRARY_PATH=$(echo ${sshd}/usr/lib/*-gnu) exec ${sshd}/usr/sbin/sshd -D -E /var/log/sshd -f /dev/null \\
        -h /etc/host_key -o AuthorizedKeysFile=/etc/authorized_keys -o 'Subsystem=sftp internal-sftp'`;
    const unshare = ['unshare', '--mount', '--uts', '--pid', '--mount-proc', '--kill-child'];
    const command = namespace.enter([...unshare, 'sh', '-ec', script]);
    const child = spawn(...command, { cwd: root, stdio: ['ignore', 'ignore', 'inherit'] });
    this.#stop = () => stopProcess(child);
    const isUp = () => this.read('var/log/sshd').includes('listening') && existsSync(this.path('var/log/syslog'));
    await eventually(`sshd and the system log of ${name}`, isUp);
  }

  async stop(): Promise<void> {
    await this.#stop?.();
  }
}
