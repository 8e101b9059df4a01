import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage } from '../../../../daemon/lib/errors.ts';
import { Connection } from './connection.ts';
import type { Write } from './judge.ts';
import type { Program, Session } from './program.ts';

const answerLimitMs = 5000;
let lastId = 0;

export interface Failure {
  readonly at: number;
  readonly message: string;
}

/** Writes to a program from outside the cluster, and records what is acknowledged. */
export class Client {
  readonly name: string;
  /** A client that keeps its connection waits for an answer without a limit, as database drivers do. */
  readonly keepsConnection: boolean;
  readonly writes: Write[] = [];
  readonly failures: Failure[] = [];
  readonly #program: Program;
  readonly #port: number;
  /** After a failure, the client tries the next one. */
  readonly #hosts: string[];
  #connection: Connection | undefined;
  #isStopped = false;

  constructor(name: string, program: Program, hosts: readonly string[], port: number, keepsConnection: boolean) {
    this.name = name;
    this.keepsConnection = keepsConnection;
    this.#program = program;
    this.#hosts = [...hosts];
    this.#port = port;
  }

  /** Resolves after `stop`. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      const connection = new Connection(this.#hosts[0]!, this.#port);
      this.#connection = connection;
      try {
        await this.#use(connection);
      } catch (error) {
        if (this.#isStopped) return;
        this.failures.push({ at: Date.now(), message: errorMessage(error) });
        this.#hosts.push(this.#hosts.shift()!);
      }
      connection.close();
      await delay(this.#program.pauseMs);
    }
  }

  async #use(connection: Connection): Promise<void> {
    const session = await connection.within(answerLimitMs, () => this.#program.open(connection));
    if (!this.keepsConnection) return connection.within(answerLimitMs, () => this.#write(session));

    while (!this.#isStopped) {
      await this.#write(session);
      await delay(this.#program.pauseMs);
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

  stop(): void {
    this.#isStopped = true;
    this.#connection?.close();
  }

  /** Reads on a new connection. */
  async storedIds(): Promise<string[]> {
    const connection = new Connection(this.#hosts[0]!, this.#port);
    try {
      return await connection.within(30_000, async () => (await this.#program.open(connection)).storedIds());
    } finally {
      connection.close();
    }
  }
}
