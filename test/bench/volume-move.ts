// `balsactl volume move` beside rsync over ssh: the same files between the same two hosts, a server and an agent.
//
// rsync runs with -aHAXS and a final sync. The pod changes 1% of the data as it stops. Unlike rsync, a move also
// compares all checksums and deletes the source.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { unpackPackages } from '../../scripts/lib/debian.ts';
import { joinFlags } from '../harness/cluster.ts';
import { createTestNodes, eventually, type TestNode } from '../harness/test-node.ts';
import { claim, deploymentWithClaim, volumeOf } from '../harness/volumes.ts';
import { type Scope, withCleanUp } from './common/clean-up.ts';
import { figure, printHeader, printNote, printRow } from './common/markdown.ts';
import { Options } from './common/options.ts';
import { anonymousMebibytes, cpuSeconds, machineCpuSeconds, startServer, versionOf } from './common/processes.ts';
import { sized } from './common/size.ts';
import { volumeLoads } from './common/volume-loads.ts';

const options = new Options(['percent', 'only']);
/** Of the full size. */
const percent = options.count('percent', sized(100, 1));
const { large, small, segmentMiB, largeMiB } = volumeLoads(percent);

interface Load {
  readonly title: string;
  fill(directory: string): void;
  /** Scripts that each change 1%. The pod runs one when it is told to stop, so no earlier pass can have copied the change. */
  readonly changes: Readonly<Record<string, string>>;
}

const overwrite = 'dd if=/dev/urandom conv=notrunc status=none bs=8192';
const changedPages = Math.ceil(largeMiB * 1.28);
const loads = {
  large: {
    ...large,
    changes: {
      'in the log': `left=${changedPages}; i=0
        while [ $left -gt 0 ]; do ${overwrite} of=log.$i count=$((left > 2048 ? 2048 : left)); left=$((left - 2048)); i=$((i + 1)); done`,
      'all over the table': `for i in 0 1 2 3; do for part in $(seq 0 99); do
        ${overwrite} of=table.$i seek=$((part * ${segmentMiB * 128} / 100)) count=${Math.ceil(changedPages / 400)}; done; done`,
    },
  },
  small: {
    ...small,
    changes: { 'one in each directory': 'for folder in */; do echo changed >> "$folder"0; done' },
  },
} satisfies Record<string, Load>;

/** Both pods read the machine's one clock. */
const podScript = `cd /data; cat /proc/uptime > started
trap 'sh change; cat /proc/uptime > stopped; exit' TERM; sleep 86400 & wait`;

/** Returns the ssh command that reaches the host as root. The server has a /run of its own, and a user for its unprivileged part. */
async function startSshd(scope: Scope, host: TestNode): Promise<string> {
  const root = unpackPackages({ suite: 'bookworm', packages: ['openssh-server', 'openssh-client', 'libwrap0'] });
  const [key, passwd] = [join(host.directory, 'key'), join(host.directory, 'passwd')];
  execFileSync(join(root, 'usr/bin/ssh-keygen'), ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
  writeFileSync(passwd, `root:*:0:0::${host.directory}:/bin/sh\nsshd:*:65534:65534::/run/sshd:/bin/false\n`);
  const settings = [
    ...[`ListenAddress=${host.namespace.address}`, `AuthorizedKeysFile=${key}.pub`, `SetEnv=PATH=${process.env.PATH}`],
    ...['PasswordAuthentication=no', 'KbdInteractiveAuthentication=no', 'StrictModes=no', 'PidFile=none'],
  ];
  const script = `mount -t tmpfs -o mode=755 none /run; mkdir /run/sshd; mount --bind ${passwd} /etc/passwd
    LD_LIBRARY_PATH=$(echo ${root}/usr/lib/*-linux-gnu) exec "$@"`;
  const sshd = [join(root, 'usr/sbin/sshd'), '-De', '-f', '/dev/null', '-h', key, ...settings.map((one) => `-o${one}`)];
  const command = host.namespace.enter(['unshare', '-m', 'sh', '-ec', script, 'sh', ...sshd]);
  const server = await startServer(...command, host.directory, 'sshd');
  scope.teardown(() => server.stop());
  await eventually('sshd listens', () => server.tail().includes('Server listening'));
  const known = '-oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null -oBatchMode=yes -oIdentitiesOnly=yes';
  return `${join(root, 'usr/bin/ssh')} -F /dev/null -i ${key} ${known}`;
}

async function timed(work: () => Promise<unknown>): Promise<{ seconds: number; cpu: number }> {
  execFileSync('sync');
  const [began, cpu] = [performance.now(), machineCpuSeconds()];
  await work();
  return { seconds: (performance.now() - began) / 1000, cpu: machineCpuSeconds() - cpu };
}

const uptimeIn = (path: string): number => (existsSync(path) ? Number.parseFloat(readFileSync(path, 'utf8')) : 0);
const uptime = (): number => uptimeIn('/proc/uptime');

await withCleanUp(async (scope) => {
  const nodes = createTestNodes(scope, 2, '--eviction-hard=nodefs.available<1Gi');
  const [server, agent] = nodes;
  await server.start();
  agent.configure(...(await joinFlags(server)));
  await agent.start();
  const ssh = new Map([
    [server, await startSshd(scope, server)],
    [agent, await startSshd(scope, agent)],
  ]);

  async function plainRsync(path: string, from: TestNode, to: TestNode) {
    const copy = join(to.directory, 'copy');
    const source = `${from.namespace.address}:${path}/`;
    const rsync = ['rsync', '-aHAXS', '--numeric-ids', '-e', ssh.get(from)!, source, copy];
    const cost = await timed(async () => {
      await to.namespace.exec(rsync, { timeout: 3_600_000 });
      await to.namespace.exec(['sync', '-f', copy], { timeout: 3_600_000 });
    });
    // Removed only at the end: ext4 is slow to make files where it has just deleted some.
    return { ...cost, copy };
  }

  async function measure(name: string, change: string): Promise<string[]> {
    const before = await volumeOf(server, name);
    const [from, to] = before.node === server.name ? [server, agent] : [agent, server];
    writeFileSync(join(before.path, 'change'), change);
    const plain = await plainRsync(before.path, from, to);
    const memory = () => nodes.map(({ pid }) => anonymousMebibytes(pid));
    const balsadCpu = () => cpuSeconds(server.pid) + cpuSeconds(agent.pid);
    const [idle, cpuBefore] = [memory(), balsadCpu()];
    let [peak, began] = [idle, 0];
    const sampler = setInterval(() => {
      peak = memory().map((now, index) => Math.max(now, peak[index]));
    }, 500);
    const move = await timed(async () => {
      began = uptime();
      await server.balsactlOutput('volume', 'move', name, '--to', to.name);
    }).finally(() => clearInterval(sampler));
    const { path } = await volumeOf(server, name);
    const stopped = uptimeIn(join(path, 'stopped'));
    await eventually('the new pod has started', () => uptimeIn(join(path, 'started')) > stopped, 120_000);
    const started = uptimeIn(join(path, 'started'));
    if (stopped < began) throw new Error("the old pod's last write is missing");
    execFileSync('rm', ['-rf', plain.copy]);
    const [down, firstCopy] = [started - stopped, stopped - began];
    return [
      ...[plain.seconds, move.seconds].map(figure),
      `${(move.seconds / plain.seconds).toFixed(2)}x`,
      ...[firstCopy, down].map(figure),
      `${figure((100 * down) / firstCopy)}%`,
      `${figure(plain.cpu)} / ${figure(move.cpu)} / ${figure(balsadCpu() - cpuBefore)}`,
      idle.map((mebibytes, index) => `${Math.round(mebibytes)} to ${Math.round(peak[index])}`).join(', '),
    ];
  }

  printNote(
    `rsync ${versionOf('rsync')}. Goals: a move takes at most 1.5x; the pod is down for under 10% of the first copy.`,
  );
  printHeader([
    ...['volume, and its 1% of change', 'rsync s', 'move s', 'ratio', 'first copy s', 'down s', 'share'],
    ...['CPU s: rsync / move / balsad', 'MiB of balsad: server, agent'],
  ]);
  for (const name of options.choices('only', ['large', 'small'] as const)) {
    const { title, fill, changes }: Load = loads[name];
    const container = { command: ['sh', '-c', podScript] };
    await server.apply(claim(name), deploymentWithClaim(name, { prefers: agent, container }));
    const { path } = await volumeOf(server, name);
    await eventually('the pod has started', () => uptimeIn(join(path, 'started')) > 0, 120_000);
    fill(path);
    for (const [where, change] of Object.entries(changes))
      printRow([`${title}, ${where}`, ...(await measure(name, change))]);
    await server.kubectl(['delete', `deployment/${name}`, `pvc/${name}`]);
    await eventually(
      'the volume has gone',
      async () => (await server.kubectl(['get', 'pv', '-o', 'name'])) === '',
      300_000,
    );
  }
});
