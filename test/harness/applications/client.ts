import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import type { Service, Session } from './application.ts';
import { type Address, Connection } from './connection.ts';
import type { Write } from './writes.ts';

const answerLimitMs = 5000;
let lastId = 0;

export interface Failure {
  readonly at: number;
  readonly message: string;
}

export interface Habits {
  /** A client that keeps its connection waits for an answer without a limit, as database drivers do. */
  readonly keepsConnection: boolean;
  /** Between two connections. */
  readonly pauseMs: number;
}

/** Writes to an application from outside the cluster, and records what is acknowledged. */
export class Client {
  readonly writes: Write[] = [];
  readonly failures: Failure[] = [];
  /** A paused client begins no write. */
  isPaused = false;
  readonly #service: Service;
  readonly #addresses: () => readonly Address[];
  readonly #habits: Habits;
  #connection: Connection | undefined;
  #isStopped = false;

  constructor(service: Service, addresses: () => readonly Address[], habits: Habits) {
    this.#service = service;
    this.#addresses = addresses;
    this.#habits = habits;
  }

  /** After a failure, the client tries the next address, as for a DNS name with several addresses. */
  #connect(): Connection {
    const addresses = this.#addresses();
    return new Connection(addresses[this.failures.length % addresses.length]!);
  }

  /** Resolves after `stop`. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      if (this.isPaused) {
        await delay(this.#habits.pauseMs);
        continue;
      }

      const connection = this.#connect();
      this.#connection = connection;
      try {
        await this.#use(connection);
      } catch (error) {
        if (this.#isStopped) return;
        this.failures.push({ at: Date.now(), message: errorMessage(error) });
      }
      connection.close();
      await delay(this.#habits.pauseMs);
    }
  }

  async #use(connection: Connection): Promise<void> {
    const session = await connection.within(answerLimitMs, () => this.#service.open(connection));
    if (!this.#habits.keepsConnection) return connection.within(answerLimitMs, () => this.#write(session));

    while (!this.#isStopped && !this.isPaused) {
      await this.#write(session);
      // Often enough to catch two pods that overlap for only a moment.
      await delay(this.#habits.pauseMs / 5);
    }
  }

  async #write(session: Session): Promise<void> {
    const sent = { id: `${++lastId}`, sentAt: Date.now() };
    const writer = await session.write(sent.id);
    this.writes.push({ ...sent, ...writer, acknowledgedAt: Date.now() });
  }

  hasWrittenSince(time: number): boolean {
    return (this.writes.at(-1)?.sentAt ?? 0) > time;
  }

  /** Gives up a connection that hangs, as its user would in the end. */
  reconnect(): void {
    this.#connection?.close();
  }

  stop(): void {
    this.#isStopped = true;
    this.#connection?.close();
  }

  /** Reads on a new connection. Undefined if the application has no data. */
  async storedIds(): Promise<string[] | undefined> {
    const connection = this.#connect();
    try {
      return await connection.within(30_000, async () => (await this.#service.open(connection)).storedIds?.());
    } finally {
      connection.close();
    }
  }
}
