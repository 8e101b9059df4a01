// Decides which API server a node uses for its connections. Each server sends its status through
// the node's tunnel, and server-ranking.ts orders the servers differently for each node, so the
// nodes spread without knowing of each other.
//
// A move costs the new server a handshake and the node's watches, and all nodes see the same events
// at the same moment. So the urgency depends on the reason:
//
// 1. If a connection to the server in use fails, the node moves at once.
// 2. If that server says that it is not ready, the node moves as soon as a ready server answers a
//    ping.
// 3. If that server is only slow, the node stays, unless the server's kernel is silent too.
// 4. If another server merely ranks higher, it must do so for `holdMs`. The node then moves after a
//    random delay, if that server answers a ping.
//
// A node that is itself a server prefers its own API, and plans no moves.
import type { Departure, ServerPicker } from '../../client/server-picker.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { hostOf } from '../../lib/host-port.ts';
import type { Logger } from '../../lib/logger.ts';
import { guarded, inBackground } from '../../lib/uncaught-errors.ts';
import { probeTcpPatiently } from '../../transport/tcp-probe.ts';
import type { AgentSettings, ServerStatus } from '../../transport/tunnel/server-status.ts';
import { onServersReplaced } from './server-list.ts';
import { rankServers } from './server-ranking.ts';

/** A server that this node reaches. */
export interface ServerLink {
  readonly status: ServerStatus;
  /** Calls back when the server has shown that it still answers. */
  ping(answered: () => void): void;
}

export interface ServerChoiceOptions {
  readonly nodeName: string;
  /** The node's list, which `replaceServers` changes. */
  readonly servers: readonly string[];
  /** If this node is a server, its own address, which it prefers. */
  readonly own?: string | undefined;
  readonly isMachineSilent?: typeof isMachineSilent;
  readonly clock?: Clock;
  readonly random?: () => number;
  readonly logger: Logger;
}

/** At the start, the servers have this long to say which of them leads. */
const firstStatusMs = 1000;
/** Another server must stay the best for this long before a move, so that elections and restarts in a row move nobody. */
export const holdMs = 10_000;
/** The moves that follow are spread over this time for each node of the cluster: 20 a second at most. */
export const moveMsPerNode = 50;
/** The limits of the random delay for actions that cost a server a handshake or a list. */
const jitterLimits = { msPerNode: 5, maxMs: 10_000 };
const answerWithinMs = 3000;
/** After a lost quorum, the servers report their readiness up to a second apart. The first must not get every node. */
const recoveryMs = 2500;
/** Includes the SYN that the kernel repeats after 3 s, so a link that drops for 2 s moves nobody. */
const probeTimeoutMs = 3800;

async function isMachineSilent(server: string): Promise<boolean> {
  const probe = { to: hostOf(server), port: Number(new URL(server).port || 443) };
  return (await probeTcpPatiently(probe, AbortSignal.timeout(probeTimeoutMs))) === 'unanswered';
}

export class ServerChoice implements ServerPicker {
  readonly servers: readonly string[];
  readonly isInformed: Promise<void>;
  readonly #options: ServerChoiceOptions;
  readonly #clock: Clock;
  /** Undefined for a server that was tried, and not reached. */
  readonly #links = new Map<string, ServerLink | undefined>();
  /** The servers that have not answered since a failure, the earliest failure first. */
  readonly #failed = new Set<string>();
  /** When each server last went from unready to ready. */
  readonly #recoveredAt = new Map<string, number>();
  readonly #onChange = new Set<() => void>();
  readonly #onDeparture = new Set<(server: string, departure: Departure) => void>();
  readonly #unsubscribe: () => void;
  #current: string;
  #nodes = 0;
  /** Undefined once connections may be made. */
  #inform: (() => void) | undefined;
  #move: { readonly to: string; readonly isUrgent: boolean; cancel(): void } | undefined;
  #isStopped = false;

  constructor(options: ServerChoiceOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.servers = options.servers;
    this.#current = this.#ranked()[0] ?? '';
    this.isInformed = new Promise((resolve) => {
      const cancel = this.#clock.after(firstStatusMs, () => this.#inform?.());
      this.#inform = () => {
        this.#inform = undefined;
        cancel();
        resolve();
      };
    });
    if (this.servers.length < 2) this.#inform?.();
    this.#unsubscribe = onServersReplaced(this.servers, () => this.#reconsider());
  }

  get current(): string {
    return this.#current;
  }

  /** The cluster's settings, while the server in use is ready and sends them. */
  get settings(): AgentSettings | undefined {
    const status = this.#links.get(this.#current)?.status;
    return status?.isReady ? status.settings : undefined;
  }

  /** All servers, in the order in which a new connection tries them. */
  order(): string[] {
    const ranked = this.#ranked();
    const isCurrentFirst = this.#options.own === undefined && this.#isUsable(this.#current);
    return isCurrentFirst ? [...new Set([this.#current, ...ranked])] : ranked;
  }

  /** A random delay for what all nodes would else ask of a server at the same moment. */
  jitterMs(): number {
    return this.#random() * Math.min(this.#nodes * jitterLimits.msPerNode, jitterLimits.maxMs);
  }

  isReached(server: string): boolean {
    return this.#links.get(server) !== undefined && !this.#failed.has(server);
  }

  isFailing(server: string): boolean {
    return this.#failed.has(server) || this.#links.get(server)?.status.isReady === false;
  }

  /** `link` is undefined if the server is not reached. */
  learn(server: string, link: ServerLink | undefined): void {
    if (link?.status.isReady && this.#links.get(server)?.status.isReady === false)
      this.#recoveredAt.set(server, this.#clock.elapsed());
    this.#links.set(server, link);
    if (link !== undefined) this.#failed.delete(server);
    this.#nodes = link?.status.nodes ?? this.#nodes;
    this.#reconsider();
  }

  failed(server: string, departure: Departure): void {
    if (departure === 'lost') for (const listener of this.#onDeparture) listener(server, 'lost');
    this.#markFailed(server);
    if (server === this.#current) this.#use(this.#ranked()[0] ?? server, 'left');
    this.#reconsider();
    this.#ping(server, () => {});
  }

  /**
   * A busy server gets the ping's whole timeout. One whose kernel is silent too is left now, so that this node can
   * start the pods that replace that machine's.
   */
  overdue(server: string): void {
    const [other] = this.alternativesTo(server);
    if (other === undefined) return;
    const leaveIfDead = async (): Promise<void> => {
      const isDead = (await (this.#options.isMachineSilent ?? isMachineSilent)(server)) && (await this.answers(other));
      if (isDead && !this.#isStopped) this.failed(server, 'lost');
    };
    inBackground(this.#options.logger, leaveIfDead());
  }

  /** The server is slow to answer. It gets no new users until it does, but the node's clients stay. */
  suspect(server: string): void {
    this.#markFailed(server);
    this.#reconsider();
  }

  /** Pings the server. Resolves with whether it has answered within a few seconds. */
  answers(server: string): Promise<boolean> {
    return new Promise((resolve) => this.#confirm(server, resolve));
  }

  /** The other servers that are said to be ready. An idle tunnel can be dead for some seconds without anyone knowing. */
  alternativesTo(server: string): string[] {
    return this.servers.filter(
      (other) => other !== server && this.#isUsable(other) && this.#recoveryLeftMs(other) === 0,
    );
  }

  /** Calls back when the server in use, or the state of any, may have changed. Returns the function that unsubscribes. */
  onChange(listener: () => void): () => void {
    this.#onChange.add(listener);
    return () => this.#onChange.delete(listener);
  }

  onDeparture(listener: (server: string, departure: Departure) => void): () => void {
    this.#onDeparture.add(listener);
    return () => this.#onDeparture.delete(listener);
  }

  stop(): void {
    this.#isStopped = true;
    this.#unsubscribe();
    this.#move?.cancel();
    this.#move = undefined;
    this.#inform?.();
  }

  #random(): number {
    return (this.#options.random ?? Math.random)();
  }

  #isUsable(server: string): boolean {
    return this.servers.includes(server) && this.isReached(server) && !this.isFailing(server);
  }

  #recoveryLeftMs(server: string): number {
    return Math.max(0, (this.#recoveredAt.get(server) ?? -Infinity) + recoveryMs - this.#clock.elapsed());
  }

  #markFailed(server: string): void {
    this.#failed.delete(server);
    this.#failed.add(server);
  }

  /**
   * All servers, the best first: the node's own, the ready ones that do not lag, the other ready
   * ones, those not tried yet, the unready ones, those not reached, and last those that have failed.
   * One that is not reached may be starting without a quorum, and accept connections only to reset them.
   */
  #ranked(): string[] {
    const { nodeName, own } = this.#options;
    const all = this.servers.map((server) => ({ server, ...this.#links.get(server)?.status }));
    const usable = all.filter(({ server }) => this.#isUsable(server));
    const answering = all.filter(({ server }) => !this.#failed.has(server));
    const tiers = [
      answering.filter(({ server, isReady }) => server === own && isReady !== false),
      usable.filter(({ isLagging }) => !isLagging),
      usable,
      answering.filter(({ server }) => !this.#links.has(server)),
      answering.filter(({ isReady }) => isReady === false),
      answering,
    ];
    const failed = [...this.#failed].filter((server) => this.servers.includes(server));
    return [...new Set([...tiers.flatMap((tier) => rankServers(nodeName, tier)), ...failed])];
  }

  #reconsider(): void {
    const [best] = this.#ranked();
    if (this.#inform !== undefined) {
      this.#current = best ?? this.#current;
      if (this.servers.every((server) => this.#links.has(server))) this.#inform();
    } else if (this.#options.own === undefined && !this.#isStopped) {
      this.#planMove(best !== undefined && best !== this.#current && this.#isUsable(best) ? best : undefined);
    }
    for (const listener of this.#onChange) listener();
  }

  /** Where no other server is ready, as without a quorum, the node stays: its server still serves watches and cached reads. */
  #planMove(to: string | undefined): void {
    const isUrgent = this.#links.get(this.#current)?.status.isReady === false;
    if (this.#move !== undefined && this.#move.to === to && this.#move.isUrgent === isUrgent) return;
    this.#move?.cancel();
    this.#move = undefined;
    if (to === undefined) return;
    const finish = (hasAnswered: boolean): void => {
      if (this.#move !== move || !hasAnswered) return;
      this.#use(to, isUrgent ? 'lost' : 'left');
      this.#reconsider();
    };
    const delayMs = isUrgent ? this.#recoveryLeftMs(to) : holdMs + this.#random() * this.#nodes * moveMsPerNode;
    const cancel = this.#clock.after(
      delayMs,
      guarded(this.#options.logger, () => this.#confirm(to, finish)),
    );
    const move = { to, isUrgent, cancel };
    this.#move = move;
  }

  #use(server: string, departure: Departure): void {
    const from = this.#current;
    if (server === from) return;
    this.#current = server;
    const message = departure === 'lost' ? 'an API server is not ready; using another' : 'using another API server';
    // Without any server that answers, each attempt comes here.
    this.#options.logger[this.#isUsable(server) ? 'info' : 'debug']({ from, server }, message);
    for (const listener of this.#onDeparture) listener(from, departure);
  }

  #confirm(server: string, done: (hasAnswered: boolean) => void): void {
    const linkAsked = this.#links.get(server);
    let isOver = false;
    const end = (hasAnswered: boolean): void => {
      if (isOver) return;
      isOver = true;
      cancel();
      if (!hasAnswered) this.suspect(server);
      done(hasAnswered);
    };
    // A status that has come meanwhile, through another tunnel, is an answer too.
    const timeOut = (): void => end(![undefined, linkAsked].includes(this.#links.get(server)));
    const cancel = this.#clock.after(answerWithinMs, guarded(this.#options.logger, timeOut));
    this.#ping(server, () => end(true));
  }

  #ping(server: string, answered: () => void): void {
    this.#links.get(server)?.ping(() => {
      if (this.#failed.delete(server)) this.#reconsider();
      answered();
    });
  }
}
