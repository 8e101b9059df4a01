import { appendFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { createHttpsClient, type HttpsClient } from '../../../daemon/client/https-client.ts';
import { readKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { shippedStack } from '../../../scripts/test/shipped-stack.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import { Testbed } from '../../bench/common/testbed.ts';
import { joinFlags } from '../../harness/cluster.ts';
import { sh } from '../../harness/commands.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { extraPackages, installBuild, StorageMachine } from '../../harness/machines/storage-machine.ts';
import { SystemdMachine } from '../../harness/machines/systemd-machine.ts';
import { packRelease } from '../../harness/machines/thin-archive.ts';
import { type Image, umlImage } from '../../harness/machines/uml-image.ts';
import { umlKernel } from '../../harness/machines/uml-kernel.ts';
import type { Switch } from '../../harness/namespace.ts';
import { ownProcesses } from '../../harness/own-host.ts';
import { programsIn, type TestNode } from '../../harness/test-node.ts';
import { localPathClass } from '../../harness/volumes.ts';
import { enterNamespaces } from '../namespaces.ts';

export interface SiteOptions {
  readonly dist: string;
  /** Gets a log for each node. A machine's has its kernel's messages too. */
  readonly logs: string;
  readonly machines: number;
  /** Whether the first two machines are servers. */
  readonly hasThreeServers: boolean;
  /** Whether the machines are `SystemdMachine`s, which are slower. */
  readonly hasSystemd?: boolean;
  /** Replaces the disk of the machines. */
  readonly image?: Image;
  readonly timeoutMs: number;
}

const classParameters = { sized: { enforceSize: 'true' }, replicated: { replicas: '2' } };
export type ClassName = keyof typeof classParameters;

/** Fetches what a site needs, and starts the program `file` again in namespaces of its own, on the shipped stack. */
export async function enterSiteHost(file: string): Promise<void> {
  if (process.env['BALSA_NATIVE_DIR'] === undefined) Object.assign(process.env, await shippedStack());
  umlKernel();
  umlImage();
  extraPackages();
  fetched.postgresql();
  enterNamespaces(file, '--net', ...ownProcesses);
  // Keep-alives end a client's connection to a machine that has restarted, and outlast a pause.
  sh(`mount --make-rshared /; ip link set lo up; cd /proc/sys/net/ipv4
    echo 2 > tcp_keepalive_time; echo 3 > tcp_keepalive_intvl; echo 127 > tcp_keepalive_probes`);
}

/** A server on the host's kernel, which runs no pods, and the machines m1, m2 and so on. This process is on their switch. */
export class ReplicationSite {
  readonly options: SiteOptions;
  /** A directory that the machines see too. */
  readonly share: string;
  readonly wires: Switch;
  readonly server: TestNode;
  readonly machines: readonly StorageMachine[];
  readonly retry: <T>(what: string, check: () => T | Promise<T>, intervalMs?: number) => Promise<T>;
  client!: HttpsClient;

  constructor(scope: Scope, options: SiteOptions) {
    this.options = options;
    this.retry = (what, check, intervalMs = 250) => eventually(what, check, options.timeoutMs, intervalMs);
    this.share = temporaryDirectory(scope);
    installBuild(options.dist, this.share);
    if (options.hasSystemd) packRelease(this.share);
    const Machine = options.hasSystemd ? SystemdMachine : StorageMachine;

    const testbed = new Testbed(scope, programsIn(join(this.share, 'dist'), 'node'));
    this.wires = testbed.wires;
    this.server = testbed.host('server');
    symlinkSync(join(options.logs, 'server.log'), this.server.log);
    this.machines = Array.from({ length: options.machines }, (_, index) => {
      const machine = new Machine(`m${index + 1}`, { ...options, wires: this.wires, share: this.share }, options.image);
      scope.teardown(() => machine.destroy());
      return machine;
    });
    scope.teardown(() => this.client?.close());
  }

  async start(): Promise<void> {
    const { server, machines, options } = this;
    server.configure('--node-taint=no-pods:NoSchedule');
    await server.start(options.timeoutMs);
    const tls = readKubeconfig(server.kubeconfig);
    this.client = createHttpsClient({ servers: [`https://${server.namespace.address}:6443`], tls });

    const joining = machines.map(async (machine) => {
      await machine.install(await this.joinFlagsOf(machine));
      await this.retry(`${machine.name} is Ready`, () => this.isReady(machine));
      await machine.sh('sync');
    });
    await Promise.all(joining);
  }

  isServer(machine: StorageMachine): boolean {
    return this.options.hasThreeServers && this.machines.indexOf(machine) < 2;
  }

  async joinFlagsOf(machine: StorageMachine): Promise<string[]> {
    if (!this.isServer(machine)) return joinFlags(this.server);
    return [...(await joinFlags(this.server, 'server')), '--role=server,agent'];
  }

  async addClass(name: ClassName): Promise<void> {
    await this.server.apply(localPathClass(name, classParameters[name], { allowVolumeExpansion: true }));
  }

  async isReady({ name }: StorageMachine): Promise<boolean> {
    const { status } = await this.client.get(nodes, { name });
    const holds = (type: string) => status?.conditions?.find((one) => one.type === type)?.status === 'True';
    return holds('Ready') && !holds('HeartbeatLost');
  }

  /** Adds a line to the timeline beside the nodes' logs. */
  note(line: string): void {
    appendFileSync(join(this.options.logs, 'faults.log'), `${new Date().toISOString()} ${line}\n`);
  }

  /** Writes what explains a failure beside the logs. */
  async saveState(): Promise<void> {
    const script = 'hostname; cat /proc/drbd; losetup; ps -eo pid,stat,wchan:20,args; tail -n 40 /var/log/pods/*/*/*';
    const parts = await Promise.all([
      this.server.tryKubectl(['describe', 'pods,pvc,pv,nodes'], { timeout: 30_000 }).then(({ stdout }) => stdout),
      ...this.machines.map(async (machine) => (await machine.try(script, 30_000)).output),
    ]);
    writeFileSync(join(this.options.logs, 'state.txt'), parts.join('\n\n'));
  }

  machineNamed(name: string | undefined): StorageMachine {
    const machine = this.machines.find((one) => one.name === name);
    if (machine === undefined) throw new Error(`there is no machine ${name}`);
    return machine;
  }
}
