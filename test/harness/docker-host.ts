// A host that runs dockerd, with network, mounts, processes and cgroups of its own.
import { spawn } from 'node:child_process';
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { lacksCapSysResource } from '../../daemon/kubelet/runtime/containerd/config.ts';
import { eventually } from '../../daemon/lib/testing/eventually.ts';
import { type CommandResult, outputOf, runCommand, stopProcess } from './commands.ts';
import { addDockerToPath } from './docker-programs.ts';
import { type Namespace, Switch } from './namespace.ts';
import { destroyCgroups, inCgroups, makeCgroups, weighAsHost } from './own-cgroups.ts';

export interface DockerHost {
  /** For the test's files. */
  readonly directory: string;
  readonly namespace: Namespace;
  /** Runs a program on the host, with `DOCKER_HOST` and `KUBECONFIG` set. Never throws. */
  try(...command: string[]): Promise<CommandResult>;
  /** Returns the trimmed output. A failure throws. */
  run(...command: string[]): Promise<string>;
  destroy(): Promise<void>;
}

const boot = `
for directory in /run /opt; do mount -t tmpfs tmpfs $directory; done
mount --make-rshared /
dockerd --config-file "$0" & wait`;

/** Docker 20.10 asks for every capability for a privileged container, also for one that this host lacks. */
const runcWithoutSysResource = `#!/bin/sh
for word; do
  case $last in --bundle) spec=$word/config.json ;; --process) spec=$word ;; esac
  last=$word
done
[ -z "$spec" ] || sed -i 's/"CAP_SYS_RESOURCE",//g' "$spec"
exec runc "$@"
`;

export async function startDockerHost(prefix: string): Promise<DockerHost> {
  addDockerToPath();
  const directory = mkdtempSync(join(tmpdir(), 'balsa-docker-'));
  const name = `balsa-docker-${process.pid}`;
  const wires = new Switch(`balsa-sw-do-${process.pid}`, prefix);
  const namespace = wires.plug(name);
  const cgroups = makeCgroups(name);
  weighAsHost(cgroups);
  const socket = `unix://${directory}/docker.sock`;
  const settings = {
    hosts: [socket],
    'data-root': join(directory, 'data'),
    'deprecated-key-path': join(directory, 'key.json'),
    'exec-opts': ['native.cgroupdriver=cgroupfs'],
    ...(lacksCapSysResource() && {
      runtimes: { modest: { path: join(directory, 'runc') } },
      'default-runtime': 'modest',
    }),
    // The switch, which refuses every query.
    dns: [`${prefix}.1`],
  };
  writeFileSync(join(directory, 'daemon.json'), JSON.stringify(settings));
  writeFileSync(join(directory, 'runc'), runcWithoutSysResource, { mode: 0o755 });
  const log = openSync(join(directory, 'dockerd.log'), 'w');
  const own = ['unshare', '--pid', '--kill-child', '--mount-proc', 'sh', '-ec', boot, join(directory, 'daemon.json')];
  const daemon = spawn(...namespace.enter(inCgroups(cgroups, own)), { stdio: ['ignore', log, log] });

  const env = { ...process.env, HOME: directory, DOCKER_HOST: socket, KUBECONFIG: join(directory, 'admin.kubeconfig') };
  const host: DockerHost = {
    directory,
    namespace,
    try: (...command) => runCommand(...namespace.enter(command), { env, timeout: 1_800_000 }),
    run: async (...command) => outputOf(command.join(' '), await host.try(...command)).trim(),
    async destroy() {
      await stopProcess(daemon);
      await destroyCgroups(cgroups);
      namespace.destroy();
      wires.destroy();
      rmSync(directory, { recursive: true, force: true });
    },
  };
  await eventually('dockerd', () => host.run('docker', 'version'), 120_000).catch(async (cause) => {
    const said = readFileSync(join(directory, 'dockerd.log'), 'utf8');
    await host.destroy();
    throw new Error(`dockerd did not start:\n${said.slice(-2000)}`, { cause });
  });
  return host;
}
