import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../daemon/apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, persistentvolumes } from '../../../daemon/apimachinery/types/resources.ts';
import { type Outcome, operationOf, outcomesOf } from '../../../daemon/volumes/operations/rules/operation.ts';
import { postgresObjects } from '../../harness/postgres/manifests.ts';
import { clientCommand, type PostgresAddress, psqlFlags, runClient } from '../../harness/postgres/programs.ts';
import type { Backup } from './backups.ts';
import type { Machine } from './machine.ts';
import { hasVolume, volumeUsers } from './processes.ts';
import type { VolumeSite } from './site.ts';

const watchIntervalMs = 100;
const writeIntervalMs = 20;
/** A copy that spans a checkpoint, and is not of one instant, loses rows. */
const rowsPerCheckpoint = 5;

/** A client in the network of that process needs no node or API. */
const beside = (pid: number): PostgresAddress => ({ host: '127.0.0.1', pid });

export function assertHasRows(found: readonly number[], wanted: readonly number[], what: string): void {
  const present = new Set(found);
  const missing = wanted.filter((row) => !present.has(row));
  if (missing.length > 0)
    throw new Error(
      `${missing.length} of ${wanted.length} ${what} are missing, from ${missing[0]} to ${missing.at(-1)}`,
    );
}

type DatabaseSite = Pick<VolumeSite, 'client' | 'machines' | 'retry' | 'server'>;

/** A PostgreSQL in the cluster. Every process that has its volume is watched, and written to wherever it runs. */
export class Database {
  readonly name: string;
  readonly claim: string;
  /** `claim`, and the claim of the WAL if that has its own. */
  readonly claims: readonly string[];
  /** The rows that it has acknowledged, and that no restore has taken back. */
  acknowledged: number[] = [];
  /** When the last of those was acknowledged, and the longest time between two. */
  acknowledgedAt: number | undefined;
  longestPauseMs = 0;
  /** The number of the last row that was sent. */
  lastRow = 0;
  /** The newest that has been checked. */
  backup: Backup | undefined;
  readonly #site: DatabaseSite;
  readonly #writers = new Map<Machine, Promise<void>>();
  #twoNodes: string | undefined;
  #watch: NodeJS.Timeout | undefined;

  constructor(site: DatabaseSite, name: string, { hasWalClaim = false } = {}) {
    this.#site = site;
    this.name = name;
    this.claim = `data-${name}-0`;
    this.claims = hasWalClaim ? [this.claim, `wal-${name}-0`] : [this.claim];
  }

  async deploy(storageClassName?: string): Promise<void> {
    const objects = postgresObjects(this.name, storageClassName, this.claims.length > 1);
    await this.#site.retry(`${this.name} is created`, () => this.#site.server.apply(...objects));
  }

  /** Deploys it, and writes rows from then on. */
  async start(storageClassName?: string): Promise<void> {
    await this.deploy(storageClassName);
    await this.sql('create table if not exists rows (n bigint primary key, filler text)');
    // initdb has synced nothing.
    for (const pid of this.users().values()) execFileSync('sync', ['-f', `/proc/${pid}/root/data`]);
    this.#watch = setInterval(() => this.#look(), watchIntervalMs).unref();
    await this.checkRows();
  }

  stopWriting(): void {
    clearInterval(this.#watch);
    this.#watch = undefined;
  }

  async remove(): Promise<void> {
    const { client } = this.#site;
    const { name } = (await this.volume()).metadata;
    await this.#site.server.kubectl(['delete', '--ignore-not-found', '--wait=false', `statefulset/${this.name}`]);
    await client.delete(persistentvolumeclaims, { namespace: 'default', name: this.claim });
    await this.#site.retry(`the volume of ${this.name} is deleted`, async () =>
      (await client.list(persistentvolumes)).items.every(({ metadata }) => metadata.name !== name),
    );
  }

  claimObject(name = this.claim): Promise<PersistentVolumeClaim> {
    return this.#site.client.get(persistentvolumeclaims, { namespace: 'default', name });
  }

  volume(claim = this.claim): Promise<PersistentVolume> {
    const { client } = this.#site;
    return this.#site.retry(`${claim} is bound`, async () => {
      const { spec } = await this.claimObject(claim);
      return spec.volumeName !== undefined && client.get(persistentvolumes, { name: spec.volumeName });
    });
  }

  /** Of its volume's last operation; undefined while that is in flight. */
  async outcome(): Promise<Outcome | undefined> {
    const volumes = await Promise.all(this.claims.map((claim) => this.volume(claim)));
    return volumes.some(operationOf) ? undefined : outcomesOf(volumes[0])[0];
  }

  /** A process with the volume, for each machine that has one. */
  users(): Map<Machine, number> {
    const users = volumeUsers().filter(({ pod }) => pod === `${this.name}-0`);
    return new Map(
      this.#site.machines.flatMap((machine) => {
        const user = users.find(({ mounts }) => mounts.includes(machine.node.directory));
        return user === undefined ? [] : [[machine, user.pid]];
      }),
    );
  }

  #look(): void {
    const users = this.users();
    // The scan takes time, so those that it saw first must still be there.
    if (users.size > 1 && [...users.values()].every(hasVolume))
      this.#twoNodes ??= `at ${new Date().toISOString()}, ${[...users.keys()].map(({ name }) => name).join(' and ')}`;
    for (const [machine, pid] of users)
      if (!this.#writers.has(machine))
        this.#writers.set(
          machine,
          this.#write(pid).finally(() => this.#writers.delete(machine)),
        );
  }

  #acknowledge(row: number): void {
    const now = performance.now();
    this.longestPauseMs = Math.max(this.longestPauseMs, now - (this.acknowledgedAt ?? now));
    this.acknowledgedAt = now;
    this.acknowledged.push(row);
  }

  /** Writes until the connection ends. psql echoes a row's number only after its commit. */
  async #write(pid: number): Promise<void> {
    const psql = spawn(...clientCommand(beside(pid), 'psql', psqlFlags), { stdio: ['pipe', 'pipe', 'ignore'] });
    psql.stdin.on('error', (error: NodeJS.ErrnoException) => assert.equal(error.code, 'EPIPE'));
    psql.stdin.write('\\echo\n');
    for await (const line of createInterface({ input: psql.stdout })) {
      if (line !== '') this.#acknowledge(Number(line));
      await delay(writeIntervalMs);
      if (this.#watch === undefined) break;
      const row = ++this.lastRow;
      const checkpoint = row % rowsPerCheckpoint === 0 ? 'checkpoint;' : '';
      psql.stdin.write(`${checkpoint} insert into rows values (${row}, repeat(md5('${row}'), 8));\n\\echo ${row}\n`);
    }
    psql.stdin.end();
    await delay(watchIntervalMs);
  }

  async #run(program: string, args: readonly string[]): Promise<string> {
    const [pid] = this.users().values();
    if (pid === undefined) throw new Error(`no process has the volume of ${this.name}`);
    return runClient(beside(pid), program, args, 60_000);
  }

  /** Waits until PostgreSQL answers. */
  async sql(query: string): Promise<string> {
    const ask = async () => ({ output: await this.#run('psql', [...psqlFlags, '--command', query]) });
    return (await this.#site.retry(`${this.name} serves`, ask)).output;
  }

  /** Writes the files of one instant to a directory, as a pod of another cluster would have left them. */
  async dumpFilesTo(directory: string): Promise<void> {
    await this.#run('pg_basebackup', ['--checkpoint=fast', '--no-sync', `--pgdata=${directory}/pgdata`]);
    execFileSync('sh', ['-ec', 'chown -R 999:999 .; chmod 2777 .; chmod 700 pgdata'], { cwd: directory });
  }

  /** Returns the rows, after PostgreSQL has checked every page and index. */
  async verifiedRows(): Promise<number[]> {
    const rows = (await this.sql('select n from rows order by n')).split('\n').filter(Boolean).map(Number);
    await this.#run('pg_amcheck', ['--install-missing', '--heapallindexed', 'postgres']);
    return rows;
  }

  assertOneNode(): void {
    if (this.#twoNodes !== undefined) throw new Error(`two nodes had the volume of ${this.name}: ${this.#twoNodes}`);
  }

  /** Throws unless the database takes writes, is sound and has every acknowledged row, and one node at a time has had its volume. */
  async checkRows(): Promise<void> {
    this.assertOneNode();
    const wanted = this.acknowledged.length + rowsPerCheckpoint;
    await this.#site.retry(`${this.name} takes writes`, () => this.acknowledged.length >= wanted);
    const acknowledged = [...this.acknowledged];
    assertHasRows(await this.verifiedRows(), acknowledged, 'acknowledged rows');
    this.assertOneNode();
  }
}
