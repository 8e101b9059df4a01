import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import type { PersistentVolume } from '../../../daemon/apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, persistentvolumes } from '../../../daemon/apimachinery/types/resources.ts';
import { type Replication, replicationOf } from '../../../daemon/volumes/replication/rules/record.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import type { StorageMachine } from '../../harness/machines/storage-machine.ts';
import { clientCommand, psqlFlags, runClient, sql } from '../../harness/postgres/programs.ts';
import { type Acknowledgement, checkHistory, SafetyViolation } from './history.ts';
import { accounts, deployPostgres, type Endpoint, endpointOn } from './postgres.ts';
import type { ClassName, ReplicationSite } from './site.ts';

const port = 5432;
const transferIntervalMs = 100;
const connectIntervalMs = 400;

/** One statement, so psql prints the position only after the commit. */
function transfer(id: number): string {
  const [payer, payee, amount] = [(id * 7) % accounts, (id * 7 + 501) % accounts, 1 + (id % 97)];
  return `with moved as (
      update accounts set balance = balance + case id when ${payer} then -${amount} else ${amount} end
      where id in (${payer}, ${payee}))
    insert into transfers select ${id}, coalesce(max(position), 0) + 1, ${payer}, ${payee}, ${amount} from transfers
    returning position;\n`;
}

const wrongBalances = `select id from (select id, balance from accounts union all select payer, amount from transfers
  union all select payee, -amount from transfers) entries group by id having sum(balance) <> 0`;

async function isListening({ namespace }: StorageMachine): Promise<boolean> {
  const socket = connect({ host: namespace.address, port });
  const [connection] = await Promise.allSettled([once(socket, 'connect', { signal: AbortSignal.timeout(1000) })]);
  socket.destroy();
  return connection.status === 'fulfilled';
}

/** A PostgreSQL, and a client outside that offers transfers to every machine all the time. No partition affects the client. */
export class Ledger {
  readonly pod = 'ledger-0';
  readonly claim = 'data-ledger-0';
  readonly acknowledged: Acknowledgement[] = [];
  readonly #site: ReplicationSite;
  #lastId = 0;
  #isStopped = false;

  constructor(scope: Scope, site: ReplicationSite) {
    this.#site = site;
    scope.teardown(() => this.stop());
  }

  async start(storageClassName: ClassName, pod: object, size = '256Mi'): Promise<void> {
    await this.#site.addClass(storageClassName);
    await deployPostgres(this.#site, { name: 'ledger', port, claim: { storageClassName, size }, pod });
    for (const machine of this.#site.machines) void this.#keepWriting(machine);
    await this.nextCommit();
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #keepWriting(machine: StorageMachine): Promise<void> {
    while (!this.#isStopped) {
      if (await isListening(machine)) await this.#write(machine);
      await delay(connectIntervalMs);
    }
  }

  /** Waits for each answer without a limit, because a suspended write may be acknowledged much later. */
  async #write(machine: StorageMachine): Promise<void> {
    const command = clientCommand(endpointOn(machine, port), 'psql', [
      ...psqlFlags,
      'sslmode=disable gssencmode=disable',
    ]);
    const psql = spawn(...command, { stdio: ['pipe', 'pipe', 'ignore'] });
    psql.stdin.on('error', (error: NodeJS.ErrnoException) => assert.equal(error.code, 'EPIPE'));
    const send = () => {
      const sent = { id: ++this.#lastId, sentAt: Date.now() };
      psql.stdin.write(transfer(sent.id));
      return sent;
    };

    let sent = send();
    for await (const line of createInterface({ input: psql.stdout })) {
      this.acknowledged.push({ ...sent, position: Number(line), node: machine.name, at: Date.now() });
      await delay(transferIntervalMs);
      if (this.#isStopped) break;
      sent = send();
    }
    psql.stdin.end();
  }

  /** Waits for the acknowledgement of a transfer that is yet to be sent. */
  nextCommit(): Promise<Acknowledgement> {
    const [lastId, count] = [this.#lastId, this.acknowledged.length];
    return this.#site.retry('PostgreSQL commits', () => this.acknowledged.slice(count).find(({ id }) => id > lastId));
  }

  longestPauseMs(since: number): number {
    const times = [since, ...this.acknowledged.map(({ at }) => at).filter((at) => at > since)];
    return Math.max(...times.slice(1).map((at, index) => at - times[index]!));
  }

  /** Where the last transfer was acknowledged. */
  get endpoint(): Endpoint {
    return endpointOn(this.#site.machineNamed(this.acknowledged.at(-1)?.node), port);
  }

  async volume(): Promise<PersistentVolume> {
    const { client } = this.#site;
    const { spec } = await client.get(persistentvolumeclaims, { namespace: 'default', name: this.claim });
    return client.get(persistentvolumes, { name: spec?.volumeName ?? '' });
  }

  async record(): Promise<Replication | undefined> {
    return replicationOf(await this.volume());
  }

  /** Throws unless the database is sound, and has every acknowledged transfer and the balances that follow from them. */
  async check(): Promise<void> {
    const acknowledged = [...this.acknowledged];
    const rows = (await sql(this.endpoint, 'select id, position from transfers')).split('\n');
    checkHistory(acknowledged, new Map(rows.map((row) => row.split('|').map(Number) as [number, number])));

    const wrong = await sql(this.endpoint, wrongBalances);
    if (wrong !== '') throw new SafetyViolation(`these accounts have wrong balances: ${wrong.split('\n')}`);
    await runClient(this.endpoint, 'pg_amcheck', ['--heapallindexed', 'postgres']).catch((error: Error) => {
      throw /connect/.test(error.message) ? error : new SafetyViolation(error.message);
    });
  }
}
