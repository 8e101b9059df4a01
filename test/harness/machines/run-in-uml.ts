// node --import=tsx test/harness/machines/run-in-uml.ts [--systemd] <file> [<argument>...]
// Runs a TypeScript file under user-mode Linux, for what this host's kernel lacks. It sees this host's files and
// programs, and its changes to them are dropped. With --systemd it also sees systemd, which then manages pods' cgroups.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { shellQuote } from '../../../daemon/lib/shell-quote.ts';
import { Switch } from '../namespace.ts';
import { UmlMachine } from './uml-machine.ts';

const withSystemd = process.argv[2] === '--systemd';
const command = [process.execPath, '--import=tsx', ...process.argv.slice(withSystemd ? 3 : 2)];
const inherited = /^(PATH|HOME|XDG_CACHE_HOME|BALSA_(NATIVE_DIR|TEST_CRI|TEST_RECORDINGS)|TAP_(GREP|INVERT))=/;
const variables = Object.entries(process.env)
  .map((entry) => entry.join('='))
  .filter((variable) => inherited.test(variable));

// Containers need pivot_root rather than chroot, and a temporary directory that is not on an overlay.
const script = `cd /mnt; mkdir host changes work root
mount -t hostfs -o ro none host
mount -t overlay -o lowerdir=host,upperdir=changes,workdir=work none root
for part in proc sys dev run var/tmp var/log; do mount --rbind /$part root/$part; done
${withSystemd ? '' : 'mount -t tmpfs none root/run'}
cd root; rm -f .dockerenv; mkdir .old; pivot_root . .old; umount -l /.old; mount --make-rshared /
export TMPDIR=/var/tmp BALSA_LAB_SLOWNESS=10 TAP_TIMEOUT=3000
env -C ${[process.cwd(), ...variables, ...command].map(shellQuote).join(' ')}`;

const wires = new Switch(`balsa-sw-uml-${process.pid}`, '10.79.4');
process.on('exit', () => wires.destroy());
const machine = new UmlMachine('uml', wires);
process.on('exit', () => machine.destroy());
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));

await machine.start();
await machine.upload(script, '/root/run');
// systemd enables only the cgroup controllers that a unit asks for.
const scope = 'systemd-run --quiet --scope -p Delegate=yes -p TasksMax=infinity';
const namespaces = withSystemd ? '--mount' : '--pid --fork --mount-proc';
const child = spawn(...machine.enter(scope, 'unshare', namespaces, 'sh -e /root/run'), { stdio: ['ignore', 1, 2] });
const [code] = await once(child, 'exit');
process.exit(code ?? 1);
