import { type ChildProcess, execFile } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { writePair } from '../../daemon/pki/pki.ts';
import { createCa, issue } from '../../daemon/transport/tls/certificate.ts';
import { stopProcess } from './commands.ts';
import { type EtcdMember, memberFlags, spawnMember } from './etcd-member.ts';
import { fetched } from './fetched-programs.ts';

/** `BALSA_TEST_STORE=etcd` gives every test cluster an external etcd. */
export const onEtcd = process.env['BALSA_TEST_STORE'] === 'etcd';

export const debianEtcdDirectory = (): string => join(fetched.etcd(), 'usr/bin');

/** Debian 12's etcd 3.4, unless `BALSA_TEST_ETCD` names the directory of another. */
const programs = (): string => process.env['BALSA_TEST_ETCD'] ?? debianEtcdDirectory();

/** A real etcd, with all its members in one network namespace. */
export class TestEtcd {
  readonly directory = mkdtempSync(join(tmpdir(), 'balsa-etcd-'));
  readonly #host: { readonly name: string; readonly address: string };
  readonly #members: readonly number[];
  readonly #programs = programs();
  #processes: ChildProcess[] = [];
  #scheme = 'http';

  constructor(host: { readonly name: string; readonly address: string }, size = 1) {
    this.#host = host;
    this.#members = Array.from({ length: size }, (_, i) => i);
  }

  get endpoints(): string[] {
    return this.#members.map((i) => `${this.#scheme}://${this.#host.address}:${2379 + 10 * i}`);
  }

  /** For balsad. */
  get flags(): string[] {
    return [`--store-endpoints=${this.endpoints}`, ...this.#tlsFlags('etcd-cafile', 'etcd-certfile', 'etcd-keyfile')];
  }

  /** From the next start on it serves TLS, and demands a client certificate. */
  async secure(): Promise<void> {
    const now = new Date();
    const ca = await createCa('external-etcd', now);
    const leaf = { commonName: 'etcd', names: [this.#host.address], usages: ['server', 'client'] as const, days: 1 };
    writePair(this.directory, 'ca', ca);
    writePair(this.directory, 'leaf', await issue(ca, leaf, now));
    this.#scheme = 'https';
  }

  /** Does not wait until it answers, as balsad does that. */
  start(): void {
    this.#processes = this.#members.map((i) => {
      const flags = [
        ...this.#tlsFlags('trusted-ca-file', 'cert-file', 'key-file'),
        `--client-cert-auth=${this.#scheme === 'https'}`,
      ];
      return spawnMember('nsenter', this.#inside('etcd', flags), this.#member(i));
    });
  }

  signal(member: number, signal: NodeJS.Signals): void {
    this.#processes[member]?.kill(signal);
  }

  /** Kills all members, and deletes their data. */
  async wipe(): Promise<void> {
    for (const child of this.#processes.splice(0)) await stopProcess(child);
    for (const i of this.#members) rmSync(join(this.directory, `m${i}`), { recursive: true, force: true });
  }

  /** Replaces its data with a snapshot's, and leaves it stopped. */
  async restore(snapshot: string): Promise<void> {
    await this.wipe();
    const tool = existsSync(join(this.#programs, 'etcdutl')) ? 'etcdutl' : 'etcdctl';
    for (const i of this.#members)
      await this.#run(tool, ['snapshot', 'restore', snapshot, ...memberFlags(this.#member(i))]);
  }

  /** Asks the last member. */
  etcdctl(...args: string[]): Promise<string> {
    const access = [`--endpoints=${this.endpoints.at(-1)}`, ...this.#tlsFlags('cacert', 'cert', 'key')];
    return this.#run('etcdctl', [...access, '--dial-timeout=60s', '--command-timeout=60s', ...args]);
  }

  async destroy(): Promise<void> {
    await this.wipe();
    rmSync(this.directory, { recursive: true });
  }

  #member(i: number): EtcdMember {
    const cluster = this.#members.map((each) => ({ name: `m${each}`, peer: `127.0.0.1:${2380 + 10 * each}` }));
    return { ...cluster[i]!, cluster, clientUrl: this.endpoints[i]!, dataDir: join(this.directory, `m${i}`) };
  }

  #tlsFlags(...names: [ca: string, cert: string, key: string]): string[] {
    const files = this.#scheme === 'https' ? ['ca.crt', 'leaf.crt', 'leaf.key'] : [];
    return files.map((file, i) => `--${names[i]}=${join(this.directory, file)}`);
  }

  #inside(program: string, args: readonly string[]): string[] {
    return [`--net=/run/netns/${this.#host.name}`, '--', join(this.#programs, program), ...args];
  }

  async #run(program: string, args: readonly string[]): Promise<string> {
    return (await promisify(execFile)('nsenter', this.#inside(program, args), { maxBuffer: 64 << 20 })).stdout;
  }
}
