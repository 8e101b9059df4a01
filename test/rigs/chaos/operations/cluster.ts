import { eventuallySucceeds } from '../../../../daemon/lib/testing/eventually.ts';
import { Host, timeoutMs } from '../../../harness/sites/host.ts';
import { eventually, type Programs, type TestNode } from '../../../harness/test-node.ts';
import type { Random } from '../../simulation/random.ts';

export interface Snapshot {
  readonly file: string;
  readonly writes: readonly string[];
  readonly ca: string;
}

/** Three machines for servers, one for an agent and one for clones, and what the cluster on them must hold. */
export class Cluster {
  readonly hosts: readonly Host[];
  readonly agent: Host;
  readonly clone: Host;
  readonly random: Random;
  /** The build under test. */
  readonly programs: Programs;
  readonly log: (line: string) => void;
  readonly snapshots: Snapshot[] = [];
  /** The directory of each host's old disk image. */
  readonly images = new Map<Host, string>();
  /** Names of the Secrets that were acknowledged, and of those that a restore took back. */
  writes: string[] = [];
  undone: string[] = [];
  #count = 0;

  constructor(nodes: readonly TestNode[], random: Random, programs: Programs, log: Cluster['log']) {
    const hosts = nodes.map((node, index) => new Host(node, index === 3 ? 'agent' : 'server'));
    this.hosts = hosts.slice(0, 4);
    this.agent = hosts[3];
    this.clone = hosts[4];
    this.random = random;
    this.programs = programs;
    this.log = log;
  }

  hostsThatAre(state: Host['state']): Host[] {
    return this.hosts.filter((host) => host.state === state);
  }

  get servers(): Host[] {
    return this.hostsThatAre('on').filter(({ role }) => role === 'server');
  }

  /** A server that has no excuse not to work. */
  serverOtherThan(other?: Host): Host {
    const usable = this.servers.filter((host) => host !== other && !host.mayBeLockedOut && !host.isRemoved);
    const found = usable.find(({ daemon }) => daemon === 'ready') ?? usable[0];
    if (found === undefined) throw new Error('no server is left');
    return found;
  }

  nextNumber(): number {
    return ++this.#count;
  }

  async write(server: Host): Promise<void> {
    const name = `write-${this.nextNumber()}`;
    await server.api('POST', 'secrets', { metadata: { name }, stringData: { name } });
    this.writes.push(name);
  }

  /** The address of another server, and a token. */
  async invitation(host: Host, role = host.role): Promise<[string, string]> {
    const server = this.serverOtherThan(host);
    const create = () => server.balsactl('token', 'create', `--role=${role}`);
    const { stdout } = await eventually('a token is created', create, timeoutMs, 2000);
    return [server.address, stdout.trim()];
  }

  /** Starts a join, and does not wait for it. */
  async join(host: Host): Promise<void> {
    const [server, token] = await this.invitation(host);
    host.start([`--join=${server}`, `--token=${token}`]);
  }

  /** Runs `balsad rejoin`, and starts the node without waiting for it. */
  async rejoin(host: Host): Promise<void> {
    // With an agent's token, a node that has just been locked out waits for up to a minute to turn NotReady.
    const [server, token] = await this.invitation(host, 'server');
    const command = () => host.node.balsad('rejoin', server, `--token=${token}`);
    await eventuallySucceeds(`${host.name} rejoins`, command, timeoutMs, 2000);
    await host.kill();
    host.isRemoved = false;
    host.start();
  }

  /** Removes the node, if the cluster lists it. */
  async remove(host: Host): Promise<void> {
    try {
      await this.serverOtherThan(host).balsactl('node', 'remove', host.name, '--drain-seconds=1', '--yes');
    } catch (error) {
      if (!String(error).includes(`"${host.name}" not found`)) throw error;
    }
  }
}
