import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { commandLineOf } from '../../../daemon/lib/processes.ts';
import { outputOf, runCommand } from '../commands.ts';
import type { CommandResult, TestNode } from '../test-node.ts';

export const timeoutMs = 180_000;

/** One machine, and what its administrator knows of it. */
export class Host {
  readonly node: TestNode;
  role: 'server' | 'agent';
  /** `spare`: it holds no state. `away`: it is switched off. `on`: it has to work, or say what to do. */
  state: 'spare' | 'on' | 'away' = 'spare';
  daemon: 'ended' | 'starting' | 'ready' = 'ended';
  /** Something was done to it after which it may ask to join again. */
  mayBeLockedOut = false;
  /** It was removed, so it must ask. */
  isRemoved = false;
  flags: readonly string[] = [];
  #logOffset = 0;
  #running: Promise<void> = Promise.resolve();

  constructor(node: TestNode, role: Host['role']) {
    this.node = node;
    this.role = role;
  }

  get name(): string {
    return this.node.name;
  }

  get address(): string {
    return this.node.namespace.address;
  }

  /** Does not wait. A start that fails shows in `daemon` and `said`. */
  start(flags = this.flags): void {
    this.flags = flags;
    this.state = 'on';
    this.daemon = 'starting';
    this.#logOffset = existsSync(this.node.log) ? statSync(this.node.log).size : 0;
    const ready = this.node.start(3_600_000, [`--role=${this.role}`, ...flags]).then(() => {
      this.daemon = 'ready';
    });
    this.#running = Promise.allSettled([ready, this.node.ended]).then(() => {
      this.daemon = 'ended';
    });
  }

  /** Returns the exit code, if it had ended by itself. */
  async kill(): Promise<number | null> {
    const code = await this.node.signal('SIGKILL');
    await this.#running;
    return code;
  }

  async clean(): Promise<void> {
    await this.kill();
    await this.node.balsad('--clean', '--keep-volumes', '--yes');
    Object.assign(this, { state: 'spare', mayBeLockedOut: false, isRemoved: false, flags: [] });
  }

  /** Those of its processes that have this word on their command lines. */
  processes(word: string): number[] {
    const wordsOf = (pid: number): string[] => commandLineOf(pid).flatMap((argument) => argument.split('/'));
    return this.node.ownProcesses().filter((pid) => wordsOf(pid).includes(word));
  }

  /** Its lines since its start. */
  output(): string[] {
    return readFileSync(this.node.log).subarray(this.#logOffset).toString().split('\n');
  }

  /** The first such line since its start. */
  said(pattern: RegExp): string | undefined {
    return this.output().find((line) => pattern.test(line));
  }

  /** Throws unless it succeeds. Returns its output. */
  async balsactl(...args: string[]): Promise<CommandResult> {
    const result = await this.node.balsactl(`--server=${this.address}`, ...args);
    if (result.code !== 0) throw new Error(`balsactl ${args.join(' ')}: ${result.stdout}${result.stderr}`);
    return result;
  }

  /** A request to this server, with curl, which costs a fraction of kubectl's CPU time. */
  async api(method: string, path: string, body?: object) {
    const pki = (name: string): string => join(this.node.dataDir, 'pki', name);
    const tls = ['--cacert', pki('ca.crt'), '--cert', pki('admin.crt'), '--key', pki('admin.key')];
    const data = body === undefined ? [] : ['--json', JSON.stringify(body)];
    const curl = ['curl', '-sS', '--fail-with-body', '--noproxy', '*', '-m', '15', '-X', method, ...tls, ...data];
    const url = new URL(path, 'https://127.0.0.1:6443/api/v1/namespaces/default/').href;
    const result = await runCommand(...this.node.namespace.enter([...curl, url]));
    return JSON.parse(outputOf(`${method} ${path} at ${this.name}`, result));
  }
}
