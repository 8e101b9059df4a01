import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createHttpsClient, type HttpsClient } from '../../../daemon/client/https-client.ts';
import { readKubeconfig, writeKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { joinFlags } from '../../harness/cluster.ts';
import { Switch } from '../../harness/namespace.ts';
import { builtPrograms, eventually, type Programs, TestNode } from '../../harness/test-node.ts';
import type { Scope } from './clean-up.ts';
import { startServer } from './processes.ts';

const prefix = '10.77.0';
/** The benchmark's own addresses on the switch. */
export const benchAddresses = Array.from({ length: 6 }, (_, index) => `${prefix}.${200 + index}`);

/** What the kubelet writes at its start unless it finds these values. They hold for the whole host. */
export const kubeletSysctls = {
  'vm/overcommit_memory': 1,
  'vm/panic_on_oom': 0,
  'kernel/panic': 10,
  'kernel/panic_on_oops': 1,
  'kernel/keys/root_maxkeys': 1_000_000,
  'kernel/keys/root_maxbytes': 25_000_000,
};

const run = (program: string, ...args: string[]): void => void execFileSync(program, args, { stdio: 'inherit' });

function mount(scope: Scope, target: string, ...args: string[]): void {
  run('mount', ...args, target);
  scope.teardown(() => run('umount', '--lazy', target));
}

/** Lets only the network's sysctls be written in this mount namespace, which must be a private one. */
export function shieldSysctls(scope: Scope): void {
  const scratch = temporaryDirectory(scope);
  run('mount', '--make-rprivate', '/proc');
  mount(scope, '/proc/sys/net', '--bind', '/proc/sys/net');
  mount(scope, '/proc/sys', '--rbind', '/proc/sys');
  run('mount', '-o', 'remount,bind,ro', '/proc/sys');
  for (const [name, value] of Object.entries(kubeletSysctls)) {
    const file = join(scratch, name.replaceAll('/', '.'));
    writeFileSync(file, `${value}\n`);
    run('mount', '--bind', file, `/proc/sys/${name}`);
  }
}

/**
 * Keeps kubelets and container runtimes from changing the host: their fixed paths lead to scratch directories, and only the
 * network's sysctls can be written. Call it after `enterPrivateNetwork`, whose mount namespace gets these mounts.
 */
export function shieldHost(scope: Scope): void {
  const scratch = temporaryDirectory(scope);
  for (const path of ['/var/lib', '/var/log']) {
    mkdirSync(join(scratch, path), { recursive: true });
    mount(scope, path, '--bind', join(scratch, path));
  }
  mkdirSync('/run/containerd', { recursive: true });
  mount(scope, '/run/containerd', '-t', 'tmpfs', 'balsa-bench');
  shieldSysctls(scope);
}

/** Hosts on one switch, each a network namespace with a directory of its own. The benchmark's namespace is plugged in too. */
export class Testbed {
  readonly #scope: Scope;
  readonly #programs: Programs;
  readonly wires = new Switch('switch', prefix);

  constructor(scope: Scope, programs = builtPrograms) {
    this.#programs = programs;
    this.#scope = scope;
    scope.teardown(() => this.wires.destroy());
    run('ip', 'link', 'add', 'bench0', 'type', 'veth', 'peer', 'name', 'bench', 'netns', this.wires.name);
    scope.teardown(() => run('ip', 'link', 'delete', 'bench0'));
    run('ip', '-n', this.wires.name, 'link', 'set', 'bench', 'master', 'br0', 'up');
    for (const address of benchAddresses) run('ip', 'address', 'add', `${address}/24`, 'dev', 'bench0');
    run('ip', 'link', 'set', 'bench0', 'up');
  }

  /** Returns a host on which nothing runs yet. Its run directory is a tmpfs, as /run is. */
  host(name: string): TestNode {
    const host = new TestNode(this.wires.plug(name), [], this.#programs);
    this.#scope.teardown(() => host.destroy());
    mkdirSync(host.runDir);
    run('mount', '-t', 'tmpfs', 'balsa-bench', host.runDir);
    return host;
  }

  /** Starts balsad without the agent role. Balsa's agent and its peers all talk to such a server. */
  async startServer(flags: readonly string[] = []): Promise<Server> {
    const host = this.host('server');
    const balsad = [
      ...host.programs.balsad,
      '--role=server',
      ...flags,
      ...host.identityFlags,
      `--run-dir=${host.runDir}`,
    ];
    await startServer(...host.namespace.enter(balsad), host.directory);
    await eventually('the server is up', () => host.kubectl(['get', 'serviceaccount', 'default']));
    const admin = { ...readKubeconfig(host.kubeconfig), server: `https://${host.namespace.address}:6443`, servers: [] };
    const kubeconfig = join(host.directory, 'remote.kubeconfig');
    writeFileSync(kubeconfig, writeKubeconfig('bench', 'admin', admin), { mode: 0o600 });
    const client = createHttpsClient({ servers: [admin.server], tls: admin });
    this.#scope.teardown(() => client.close());
    return { client, kubeconfig, joinFlags: await joinFlags(host) };
  }
}

export interface Server {
  readonly client: HttpsClient;
  /** The administrator's, for use on any host of the testbed. */
  readonly kubeconfig: string;
  readonly joinFlags: readonly string[];
}
