import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { closeSync, openSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { basename, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger } from '../lib/logger.ts';
import { killProcesses, processesWith } from '../lib/processes.ts';

export interface ResponderOptions {
  readonly program: string;
  readonly runDir: string;
  readonly listen: { readonly host: string; readonly port: number };
  readonly domain: string;
  /** The responder has ended: `ensure` is due. */
  readonly onLost: () => void;
  readonly logger: Logger;
}

/** The one-byte requests of native/dns/control.h. */
const requests = { id: 'i', metrics: 'm' } as const;
const replyTimeoutMs = 10_000;
const startTimeoutMs = 30_000;

export const dnsDirectory = (runDir: string): string => resolve(runDir, 'dns');

const respondersOf = (runDir: string): number[] =>
  processesWith(([program = '', directory]) => basename(program) === 'balsa-dns' && directory === dnsDirectory(runDir));

/** Ends this node's responder, whichever balsad started it. */
export const stopResponder = (runDir: string): Promise<void> => killProcesses(respondersOf(runDir));

/** The process that answers DNS queries. It outlives balsad; the next one adopts it, or has it replaced if it is out of date. */
export class Responder {
  readonly #options: ResponderOptions;
  readonly #directory: string;
  /** A responder with the same beginning of its id has sockets that ours can take over. */
  readonly #socketsId: string;
  #version: string | undefined;
  /** Stays open, and closes when the responder ends. */
  #connection: Socket | undefined;
  #metrics: Promise<string> | undefined;

  constructor(options: ResponderOptions) {
    this.#options = options;
    this.#directory = dnsDirectory(options.runDir);
    this.#socketsId = `${readlinkSync('/proc/self/ns/net')},${options.listen.host}#${options.listen.port},`;
  }

  /** Resolves when the right responder runs and answers. */
  async ensure(): Promise<void> {
    const { program, runDir, domain, logger } = this.#options;
    this.#version ??= createHash('sha256').update(readFileSync(program)).digest('hex');
    // A responder keeps its root directory, even when that is removed and made again.
    const id = `${this.#socketsId}${this.#version},${domain},${statSync(join(this.#directory, 'zone')).ino}`;
    const wasKnown = this.#connection !== undefined;
    // Twice: the first timeout may be our own, if this process was frozen.
    const running = (await this.#identify()) ?? (await this.#identify());
    if (running === id) {
      if (!wasKnown) logger.info('adopted the running DNS responder');
      return;
    }
    const isReplacement = running?.startsWith(this.#socketsId) === true;
    if (!isReplacement) await stopResponder(runDir);
    await this.#launch(id);
    logger.info(this.#options.listen, isReplacement ? 'replaced the DNS responder' : 'started the DNS responder');
  }

  /** In Prometheus' text format. Callers share one request: any pod can ask, and must not fill the control socket's backlog. */
  metrics(): Promise<string> {
    this.#metrics ??= new Promise<string>((done, fail) => {
      let text = '';
      const socket = this.#request(requests.metrics);
      socket.on('data', (chunk: string) => {
        text += chunk;
      });
      socket.on('error', fail).on('close', () => done(text));
    }).finally(() => {
      this.#metrics = undefined;
    });
    return this.#metrics;
  }

  /** Leaves it running. */
  release(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    connection?.destroy();
  }

  #request(request: string): Socket {
    const socket = connect(join(this.#directory, 'control.sock')).setEncoding('utf8');
    socket.setTimeout(replyTimeoutMs, () => socket.destroy(new Error('the DNS responder does not answer')));
    socket.write(request);
    return socket;
  }

  /** Returns the id of the responder that answers, if one does. */
  #identify(): Promise<string | undefined> {
    return new Promise((done) => {
      const socket = this.#request(requests.id);
      socket.once('data', (id: string) => {
        this.release();
        this.#connection = socket.setTimeout(0).unref();
        done(id.trim());
      });
      socket.on('error', (err) => this.#options.logger.debug({ err }, 'no answer from a DNS responder'));
      socket.on('close', () => {
        done(undefined);
        if (this.#connection !== socket) return;
        this.#connection = undefined;
        this.#options.onLost();
      });
    });
  }

  async #launch(id: string): Promise<void> {
    const { program, listen, domain } = this.#options;
    const logFile = join(this.#directory, 'responder.log');
    const log = openSync(logFile, 'w');
    const args = [this.#directory, `${listen.host}#${listen.port}`, domain, id];
    const child = spawn(program, args, { detached: true, env: {}, stdio: ['ignore', log, log] });
    closeSync(log);
    child.unref();
    let failure: string | undefined;
    child.on('error', (error) => {
      failure = error.message;
    });
    child.on('exit', (code, signal) => {
      failure = `it ended with ${signal ?? `exit code ${code}`}`;
    });
    const deadline = performance.now() + startTimeoutMs;
    while ((await this.#identify()) !== id) {
      if (failure !== undefined || performance.now() > deadline) {
        child.kill('SIGKILL');
        const cause = readFileSync(logFile, 'utf8').trim() || failure || 'it does not answer';
        throw new Error(`the DNS responder for ${listen.host} port ${listen.port} did not start: ${cause}`);
      }
      await sleep(10);
    }
  }
}
