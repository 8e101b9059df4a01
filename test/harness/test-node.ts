import '../../daemon/lib/bigint-json.ts';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { defaultCniBinDir } from '../../daemon/config/cni-bin-dir.ts';
import { defaultDataDir, defaultRunDir } from '../../daemon/config/default-directories.ts';
import { commandLineOf } from '../../daemon/lib/processes.ts';
import { eventually, slowness } from '../../daemon/lib/testing/eventually.ts';
import { ownCniConfDir } from '../../daemon/network/cni-config.ts';
import { nodeOptions } from '../../scripts/node-options.mjs';
import { type CommandResult, killProcesses, outputOf, runCommand } from './commands.ts';
import { type Namespace, Switch, unmountBelow } from './namespace.ts';
import { OtherRuntime, otherRuntime, type RuntimePlace } from './other-runtime.ts';
import { isOnOwnHost } from './own-host.ts';
import { allProcesses, procLink, withDescendants } from './processes.ts';
import { onEtcd, TestEtcd } from './test-etcd.ts';

const root = join(import.meta.dirname, '../..');

/** Debian's kubectl, unpacked by the set-up. */
const oldKubectl = join(root, 'node_modules/.cache/balsa/kubectl-old/usr/bin/kubectl');

/** Every kubectl there is: the one on PATH, which is current, and Debian's, which is old. The first is used by default. */
export const kubectls: readonly { readonly name: string; readonly program: string }[] = [
  { name: 'current', program: findOnPath('kubectl') },
  { name: 'old', program: existsSync(oldKubectl) ? oldKubectl : undefined },
].filter((row): row is { name: string; program: string } => row.program !== undefined);

function findOnPath(program: string): string | undefined {
  return (process.env['PATH'] ?? '')
    .split(':')
    .map((directory) => join(directory, program))
    .find((path) => existsSync(path));
}

/** What is run, as command lines without flags. */
export interface Programs {
  readonly balsad: readonly string[];
  readonly balsactl: readonly string[];
}

/** The programs of a build's `dist/`, run by that Node.js. */
export const programsIn = (dist: string, node = process.execPath): Programs => ({
  balsad: [node, ...nodeOptions, resolve(dist, 'balsad.js')],
  balsactl: [node, resolve(dist, 'balsactl.js')],
});

export const builtPrograms = programsIn(join(root, 'dist'));

/** The runner keeps this directory if the test fails. */
const keptLogs = process.env['BALSA_TEST_LOGS'];

/** Appends the child's output to `file` as it arrives. Resolves when the child has ended and its last output is there. */
async function logUntilEnded(child: ChildProcess, file: string): Promise<void> {
  const log = openSync(file, 'a');
  for (const output of [child.stdout, child.stderr]) output?.on('data', (chunk: Buffer) => writeSync(log, chunk));
  const closed = new Promise((resolve) => child.once('close', resolve)).then(() => closeSync(log));
  await new Promise((resolve) => child.once('exit', resolve));
  // A process that it has left behind may hold the pipes open.
  await Promise.race([closed, delay(10_000, undefined, { ref: false })]);
}

/** One balsad with its own containerd, directories and network namespace. */
export class TestNode {
  readonly namespace: Namespace;
  readonly name: string;
  readonly directory: string;
  dataDir: string;
  runDir: string;
  #flags: readonly string[];
  /** For the next start or command. */
  programs: Programs;
  #process: ChildProcess | undefined;
  /** Resolves when the process has ended and the log holds all that it said. */
  #ended: Promise<void> = Promise.resolve();
  #detectsAddress = false;
  #otherRuntime: OtherRuntime | undefined;

  constructor(namespace: Namespace, flags: readonly string[] = [], programs = builtPrograms) {
    this.namespace = namespace;
    this.name = namespace.name;
    // Sockets live below runDir, and their paths must stay under 108 bytes.
    this.directory = mkdtempSync(join(tmpdir(), 'balsa-node-'));
    this.dataDir = join(this.directory, 'data');
    this.runDir = join(this.directory, 'run');
    this.#flags = flags;
    this.programs = programs;
    mkdirSync(this.dataDir, { recursive: true });
  }

  get kubeconfig(): string {
    return join(this.dataDir, 'admin.kubeconfig');
  }

  get log(): string {
    if (keptLogs === undefined) return join(this.directory, 'balsad.log');
    return join(keptLogs, `${this.name}-${this.directory.slice(-6)}-balsad.log`);
  }

  get pid(): number {
    return this.#process?.pid ?? 0;
  }

  get ended(): Promise<void> {
    return this.#ended;
  }

  /** The flags that say which node this is, as `balsactl snapshot restore` needs them too. */
  get identityFlags(): string[] {
    const address = this.#detectsAddress ? [] : [`--node-ip=${this.namespace.address}`];
    return [`--data-dir=${this.dataDir}`, `--node-name=${this.name}`, ...address];
  }

  #ownFlags(): string[] {
    return [...this.identityFlags, `--run-dir=${this.runDir}`];
  }

  /** Runs a command of balsad's beside the daemon, such as `leave`; yields what it says. A failure throws that. */
  balsad(...command: string[]): Promise<string> {
    return this.namespace.exec([...this.programs.balsad, ...command, ...this.#ownFlags()], { timeout: 300_000 });
  }

  /** From the next start on it is given no `--node-ip`. */
  detectAddress(): void {
    this.#detectsAddress = true;
  }

  /** Further flags for every start from now on. */
  configure(...flags: string[]): void {
    this.#flags = [...this.#flags, ...flags];
  }

  /** Starts `otherRuntime` on this host, once. */
  async startOtherRuntime(
    cni: Pick<RuntimePlace, 'cniConfDir' | 'cniBinDir'>,
    forBalsad = false,
  ): Promise<OtherRuntime> {
    this.#otherRuntime ??= new OtherRuntime({ ...cni, directory: this.directory, namespace: this.namespace });
    await this.#otherRuntime.start(forBalsad);
    return this.#otherRuntime;
  }

  /** Returns the flag that puts the node on `otherRuntime`, unless it has been given a runtime. */
  async #runtimeFlags(flags: readonly string[]): Promise<string[]> {
    if (flags.some((flag) => flag.startsWith('--container-runtime-endpoint'))) return [];
    const cni = { cniConfDir: ownCniConfDir(this.dataDir), cniBinDir: defaultCniBinDir() };
    const { endpoint } = await this.startOtherRuntime(cni, true);
    return [otherRuntime?.flag ?? `--container-runtime-endpoint=${endpoint}`];
  }

  /** Resolves when balsad says that its node is Ready, with the seconds that took. `once`: further flags, for this start alone. */
  async start(timeoutMs = 90_000 * slowness, once: readonly string[] = []): Promise<number> {
    const began = performance.now();
    const flags = [...this.#ownFlags(), ...this.#flags, ...once];
    if (otherRuntime !== undefined) flags.push(...(await this.#runtimeFlags(flags)));
    const [program, args] = this.namespace.enter([...this.programs.balsad, ...flags]);
    // Users' balsad has no compile cache.
    const env = { ...process.env, NODE_COMPILE_CACHE: undefined };
    // nsenter execs, so this pid is balsad's own.
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], detached: true, env });
    this.#process = child;
    const ended = logUntilEnded(child, this.log);
    this.#ended = ended;
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(
        () => reject(new Error(`${this.name} is not Ready after ${timeoutMs} ms\n${this.tail()}`)),
        timeoutMs,
      );
      let output = '';
      child.stdout?.on('data', (chunk: Buffer) => {
        output += chunk.toString();
        if (!/(is Ready|has started) after/.test(output)) return;
        clearTimeout(timer);
        resolve();
      });
      void ended.then(() => {
        clearTimeout(timer);
        const how = child.signalCode ?? child.exitCode;
        reject(new Error(`${this.name} ended with ${how} before it was Ready\n${this.tail()}`));
      });
    });
    return (performance.now() - began) / 1000;
  }

  /** The last lines of its log, for a failure's message. */
  tail(lines = 40): string {
    try {
      return readFileSync(this.log, 'utf8').trimEnd().split('\n').slice(-lines).join('\n');
    } catch {
      return '(no log)';
    }
  }

  /** Sends a signal to balsad and resolves with its exit code once it is gone. */
  async signal(signal: NodeJS.Signals): Promise<number | null> {
    const child = this.#process;
    child?.kill(signal);
    await this.#ended;
    return child?.exitCode ?? null;
  }

  async stop(): Promise<number | null> {
    return this.signal('SIGTERM');
  }

  async kill(): Promise<void> {
    await this.signal('SIGKILL');
  }

  /** Runs kubectl inside the namespace as the administrator; never throws. `program` chooses another kubectl. */
  async tryKubectl(
    args: readonly string[],
    options: { input?: string; program?: string; timeout?: number } = {},
  ): Promise<CommandResult> {
    const program = options.program ?? kubectls[0]?.program ?? 'kubectl';
    // Go's collector takes a third of the time of a kubectl that ends at once.
    const env = { ...process.env, HOME: this.directory, GOGC: '800' };
    return runCommand(...this.namespace.enter([program, `--kubeconfig=${this.kubeconfig}`, ...args]), {
      input: options.input,
      timeout: options.timeout ?? 120_000 * slowness,
      env,
    });
  }

  /** Like `tryKubectl`, but a failure throws with what kubectl said. */
  async kubectl(
    args: readonly string[],
    options: { input?: string; program?: string; timeout?: number } = {},
  ): Promise<string> {
    const { code, stdout, stderr } = await this.tryKubectl(args, options);
    if (code !== 0)
      throw new Error(`kubectl ${args.join(' ')}: exit ${code}\n${stdout}${stderr}\n--- balsad ---\n${this.tail(15)}`);
    return stdout;
  }

  /** Applies YAML, or objects. Returns what kubectl says. */
  apply(...manifest: [string] | object[]): Promise<string> {
    // Not a List, which kubectl validates itself after it has fetched all of /openapi/v2.
    const input =
      typeof manifest[0] === 'string' ? manifest[0] : manifest.map((object) => JSON.stringify(object)).join('\n');
    return this.kubectl(['apply', '-f', '-'], { input });
  }

  /** Runs balsactl as the administrator; never throws. */
  balsactl(...args: string[]): Promise<CommandResult> {
    const command = [...this.programs.balsactl, `--kubeconfig=${this.kubeconfig}`, ...args];
    return runCommand(...this.namespace.enter(command), { timeout: 300_000 });
  }

  /** Like `balsactl`, but returns the standard output, and a failure throws with what balsactl said. */
  readonly balsactlOutput = async (...args: string[]): Promise<string> =>
    outputOf(`balsactl ${args.join(' ')}`, await this.balsactl(...args));

  /** Returns a token with which a node of that role joins this server. */
  async createToken(role: 'agent' | 'server' = 'agent'): Promise<string> {
    return (await this.balsactlOutput('token', 'create', '--role', role)).trim();
  }

  /** Kills everything this node started (balsad, containerd, shims, containers) and removes its directories. */
  async destroy(): Promise<void> {
    await this.kill();
    const processes = this.ownProcesses();
    await this.#otherRuntime?.destroy();
    killProcesses(processes);
    this.namespace.destroy();
    await delay(100);
    unmountBelow(this.directory);
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 200 });
  }

  /** Process ids of all that this node runs: containerd and its shims name our directories on their command lines; containers are the shims' children. */
  ownProcesses(): number[] {
    const isOwn = (pid: number) =>
      commandLineOf(pid).some((word) => word.includes(this.directory)) ||
      procLink(pid, 'cwd')?.startsWith(this.directory);
    return withDescendants(allProcesses().filter((pid) => pid !== process.pid && isOwn(pid)));
  }
}

export interface Teardown {
  teardown(handler: () => void | Promise<void>): void;
}

let clusters = 0;

/** Another test's process id may end in the same digits, and a test that was killed leaves its namespaces behind. */
function freeClusterId(): string {
  const id = `${process.pid % 10_000}-${clusters++}`;
  return existsSync(`/run/netns/balsa-sw-${id}`) ? freeClusterId() : id;
}

export interface TestCluster {
  readonly nodes: readonly TestNode[];
  /** What Services of type LoadBalancer get. */
  readonly loadBalancerAddresses: readonly string[];
  /** Free: for `--api-address`. */
  readonly apiAddress: string;
  /** A host beside the nodes that is none of them. */
  outside(): Namespace;
}

function plugNodes(
  t: Teardown,
  count: number,
  flagsOn: (prefix: string) => readonly string[],
  programs = builtPrograms,
): TestCluster {
  const id = freeClusterId();
  const wires = new Switch(`balsa-sw-${id}`, `10.77.${(process.pid + clusters) % 250}`);
  // On the switch, so that it stays in reach whatever happens to the nodes.
  const etcd = onEtcd ? new TestEtcd({ name: wires.name, address: `${wires.prefix}.1` }) : undefined;
  etcd?.start();
  const flags = [...flagsOn(wires.prefix), ...(etcd?.flags ?? [])];
  const nodes = Array.from(
    { length: count },
    (_, i) => new TestNode(wires.plug(`balsa-n${i + 1}-${id}`), flags, programs),
  );
  const others: Namespace[] = [];
  t.teardown(async () => {
    await Promise.all(nodes.map((node) => node.destroy()));
    for (const other of others) other.destroy();
    await etcd?.destroy();
    wires.destroy();
  });
  return {
    nodes,
    loadBalancerAddresses: Array.from({ length: 20 }, (_, i) => `${wires.prefix}.${200 + i}`),
    apiAddress: `${wires.prefix}.199`,
    outside() {
      const other = wires.plug(`balsa-o${others.length + 1}-${id}`);
      others.push(other);
      return other;
    },
  };
}

/** Nodes on one switch, each in a namespace of its own, removed when the test ends, however it ends. Not yet started. */
export function createTestNodes(t: Teardown, count: number, ...flags: string[]): TestNode[] {
  return [...plugNodes(t, count, () => flags).nodes];
}

/** As `createTestNodes`, with other programs than those built here. */
export function createTestNodesOf(t: Teardown, programs: Programs, count: number): TestNode[] {
  return [...plugNodes(t, count, () => [], programs).nodes];
}

/** As `createTestNodes`, with addresses for load balancers and room for other hosts. */
export function createTestCluster(t: Teardown, count: number, ...flags: string[]): TestCluster {
  return plugNodes(t, count, (prefix) => [`--load-balancer-pool=${prefix}.200-${prefix}.219`, ...flags]);
}

/** A node in a namespace of its own, removed when the test ends, however it ends. Not yet started. */
export function createTestNode(t: Teardown, ...flags: string[]): TestNode {
  return createTestNodes(t, 1, ...flags)[0]!;
}

/** As `createTestNode`, with the default directories. */
export function createDefaultNode(t: Teardown): TestNode {
  if (!isOnOwnHost()) throw new Error("a node with the default directories would use this host's: call onOwnHost");
  return Object.assign(createTestNode(t), { dataDir: defaultDataDir, runDir: defaultRunDir });
}

export { type CommandResult, eventually, onEtcd };

/** Makes sure that what kubectl needs is there before a test spends minutes. */
export function requireRoot(): void {
  if (process.getuid?.() !== 0) throw new Error('integration tests need root: network namespaces and containers');
  execFileSync('ip', ['netns', 'list'], { stdio: 'ignore' });
}
