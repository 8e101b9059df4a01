import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createHttpsClient, type HttpsClient } from '../../../daemon/client/https-client.ts';
import { readKubeconfig, writeKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { folderOf, nodePasswordOf } from '../../../daemon/volumes/backups/restic/volume-repositories.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import { outputOf, runCommand } from '../../harness/commands.ts';
import { Disk } from '../../harness/disk.ts';
import { createRepository } from '../../harness/restic-repository.ts';
import { NodeSite, repositoryPassword } from '../../harness/sites/node-site.ts';
import { builtPrograms, type CommandResult, type Programs, type TestNode } from '../../harness/test-node.ts';
import { type FileSystemType, localPathClass } from '../../harness/volumes.ts';
import { leaderOf } from '../chaos/chaos.ts';
import { Database } from './database.ts';
import { Gate } from './gate.ts';
import { Machine, timeoutMs } from './machine.ts';

export interface SiteOptions {
  /** How many of the three nodes are servers. */
  readonly servers: number;
  /** Of the volumes. */
  readonly fileSystem: FileSystemType;
  readonly programs?: Programs;
  readonly log: (line: string) => void;
}

const enforcedClass = 'enforced';

/** Three machines, a repository on a share that all of them have, and this process as the administrator's host beside them. */
export class VolumeSite extends NodeSite {
  readonly shareDisk = new Disk(this.scratch, [dirname(this.repository)]);
  readonly gate = new Gate();
  readonly machines: readonly Machine[];
  /** One on a directory of the default class, and one whose size is enforced. */
  readonly databases: Record<string, Database> = {
    plain: new Database(this, 'plain'),
    sized: new Database(this, 'sized'),
  };
  readonly log: SiteOptions['log'];
  client: HttpsClient;
  readonly #servers: readonly TestNode[];
  readonly #kubeconfig = join(this.scratch, 'kubeconfig');
  readonly #address: string;

  /** The process must have network, mount and PID namespaces of its own. */
  constructor(scope: Scope, { servers, fileSystem, programs = builtPrograms, log }: SiteOptions) {
    super(scope, { nodeCount: 3, programs, timeoutMs, retryIntervalMs: 250 });
    this.machines = this.nodes.map((node) => new Machine(node, this.scratch, fileSystem));
    this.#servers = this.nodes.slice(0, servers);
    this.log = log;
    scope.teardown(async () => {
      for (const machine of this.machines) await machine.switchOff();
    });
    this.#address = this.plugThisProcess();
    scope.teardown(() => {
      for (const database of Object.values(this.databases)) database.stopWriting();
      this.gate.close();
      this.client?.close();
    });
  }

  async start(): Promise<void> {
    const [first, ...others] = this.machines;
    this.shareDisk.mount();
    for (const machine of this.machines) machine.mountEmptyDisks();
    this.server.configure(`--backup-config=${this.createRepository()}`);
    await first.boot();
    const role = this.#servers.length > 1 ? 'server' : 'agent';
    const joinFlags = [`--join=${this.server.namespace.address}`, `--token=${await this.server.createToken(role)}`];
    for (const { node } of others) node.configure(`--role=${role === 'server' ? 'server,agent' : role}`);
    await Promise.all(others.map((machine) => machine.boot(...joinFlags)));

    const servers = this.#servers.map(({ namespace }) => `https://${namespace.address}:6443`);
    const context = { ...readKubeconfig(this.server.kubeconfig), server: servers[0], servers };
    writeFileSync(this.#kubeconfig, writeKubeconfig('site', 'admin', context));
    this.client = createHttpsClient({ servers, tls: context });
    const enforced = localPathClass(enforcedClass, { enforceSize: 'true' }, { allowVolumeExpansion: true });
    await this.server.apply(enforced, await this.gate.listen(this.#address));
    await Promise.all([this.databases.plain.start(), this.databases.sized.start(enforcedClass)]);
    for (const database of Object.values(this.databases)) await this.#prepareBackups(database);
  }

  /** `split` has its WAL on a second claim. It starts with its first trial. */
  async database(name: string): Promise<Database> {
    if (name === 'split' && this.databases.split === undefined) {
      this.databases.split = new Database(this, name, { hasWalClaim: true });
      await this.databases.split.start();
      await this.#prepareBackups(this.databases.split);
    }
    return this.databases[name];
  }

  async #prepareBackups(database: Database): Promise<void> {
    const main = { location: this.repository, password: repositoryPassword, env: {} };
    for (const claim of database.claims) {
      const folder = folderOf(main, (await database.volume(claim)).metadata.name);
      createRepository(join(this.repository, folder), main.password, await nodePasswordOf(main, folder, {}));
    }
    for (const machine of this.machines) machine.sync();
  }

  get leader(): Machine {
    return this.machineNamed(leaderOf(this.#servers).name);
  }

  machineNamed(name: string): Machine {
    return this.machines.find((machine) => machine.name === name);
  }

  /** Runs balsactl on this host, until `signal` kills it. */
  balsactl(args: readonly string[], signal?: AbortSignal): Promise<CommandResult> {
    const [program, ...flags] = this.server.programs.balsactl;
    const options = { timeout: 2 * timeoutMs, signal, killSignal: 'SIGKILL' } as const;
    return runCommand(program, [...flags, `--kubeconfig=${this.#kubeconfig}`, ...args], options);
  }

  /** Returns the output of a command of balsactl that must succeed. */
  async succeed(...args: string[]): Promise<string> {
    return outputOf(`balsactl ${args.join(' ')}`, await this.balsactl(args));
  }
}
