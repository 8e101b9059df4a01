import assert from 'node:assert/strict';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { shellWord } from '../../../daemon/lib/shell-quote.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import { runCommand } from '../../harness/commands.ts';
import { compileCache } from '../../harness/compile-cache.ts';
import { cutPower } from '../../harness/reboot.ts';
import { Host } from '../../harness/sites/host.ts';
import { NodeSite } from '../../harness/sites/node-site.ts';
import { onTerminal } from '../../harness/terminal.ts';
import type { Programs } from '../../harness/test-node.ts';
import { type VolumePlace, volumeOf } from '../../harness/volumes.ts';
import { DeployedDatabase } from './database.ts';

export interface Output {
  readonly code: number;
  readonly text: string;
}

/** The nodes share the host's disk, and a move is refused while that has less room than the default threshold. */
const evictionFlag = '--eviction-hard=nodefs.available<1Gi';

/** A server that also runs pods, and an agent that begins with the database. */
export class AdviceSite extends NodeSite {
  readonly first: Host;
  readonly second: Host;
  readonly machines: readonly Host[];
  readonly database = new DeployedDatabase(this);
  /** The commands of the present trial, each with its output. */
  transcript: string[] = [];
  readonly #timeoutMs: number;

  /** The process must be on a host of its own. */
  constructor(scope: Scope, programs: Programs, timeoutMs: number) {
    super(scope, { nodeCount: 2, programs, timeoutMs, flags: [evictionFlag] });
    scope.teardown(() => this.database.stopWriting());
    this.machines = this.nodes.map((node, index) => new Host(node, index === 0 ? 'server,agent' : 'agent'));
    [this.first, this.second] = this.machines;
    this.#timeoutMs = timeoutMs;
    for (const host of this.machines) this.#installCommands(host);
  }

  /** On a real host, these variables are defaults or stand in the service's file. */
  #installCommands({ node, name, address }: Host): void {
    const variables = `BALSA_DATA_DIR=${node.dataDir} BALSA_RUN_DIR=${node.runDir} BALSA_NODE_NAME=${name} BALSA_NODE_IP=${address}`;
    mkdirSync(join(this.scratch, name));
    for (const [program, words] of Object.entries(node.programs)) {
      const script = `#!/bin/sh\n${variables} exec ${words.map(shellWord).join(' ')} "$@"\n`;
      writeFileSync(join(this.scratch, name, program), script, { mode: 0o755 });
    }
  }

  async start(): Promise<void> {
    await this.restart(this.first);
    await this.restart(this.second, `--join=${this.first.address}`, `--token=${await this.server.createToken()}`);
    await this.database.start();
  }

  /** Runs a line in a host's shell, as an administrator who answers a question with yes. */
  async trySh(line: string, host = this.first): Promise<Output> {
    const PATH = `${join(this.scratch, host.name)}:${process.env['PATH']}`;
    const env = { ...compileCache, PATH, HOME: this.scratch, KUBECONFIG: this.server.kubeconfig, GOGC: '800' };
    const options = { env, cwd: this.scratch, input: 'y\n'.repeat(4), timeout: 3 * this.#timeoutMs };
    const command = onTerminal(...host.node.namespace.enter(['sh', '-ec', line]));
    const { code, stdout, stderr } = await runCommand(...command, options);
    this.transcript.push(`$ ${line}\n${stdout}${stderr}`);
    return { code, text: stdout + stderr };
  }

  async sh(line: string, host = this.first): Promise<string> {
    const { code, text } = await this.trySh(line, host);
    assert(code === 0, `${line}: exit ${code}\n${text}`);
    return text;
  }

  /** Starts balsad again, and waits until it is ready or has given up. Its pods keep running. */
  async tryRestart(host: Host, ...flags: string[]): Promise<Output> {
    await host.kill();
    host.start(flags);
    await this.retry(`${host.name} starts or gives up`, () => host.daemon !== 'starting');
    return { code: host.daemon === 'ready' ? 0 : 1, text: host.output().join('\n') };
  }

  async restart(host: Host, ...flags: string[]): Promise<void> {
    const { code } = await this.tryRestart(host, ...flags);
    assert(code === 0, host.node.tail(5));
  }

  async switchOff(host: Host): Promise<void> {
    await host.kill();
    await cutPower(host.node);
  }

  /** Returns the database's volume, the host that has it, and the other host. */
  async volume(): Promise<VolumePlace & { host: Host; other: Host }> {
    const place = await volumeOf(this.server, this.database.claim);
    const [host, other] = place.node === this.first.name ? this.machines : this.machines.toReversed();
    return { ...place, host, other };
  }

  async moveDatabaseTo(host: Host): Promise<void> {
    if ((await this.volume()).host === host) return;
    await this.sh(`balsactl volume move ${this.database.claim} --to ${host.name}`);
    await this.database.checkRows();
  }

  async backUp(): Promise<void> {
    if (!existsSync(this.repository)) await this.sh(`balsactl config set backup-config=${this.createRepository()}`);
    this.database.backedUpRows = [...this.database.acknowledged];
    await this.retry('a backup', () => this.sh(`balsactl volume backup ${this.database.claim}`));
  }
}
