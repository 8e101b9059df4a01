// An agent asks each server's API port for the ALPN protocol of a tunnel, and then serves HTTP/2 on
// that connection. Each stream that the server opens carries the server's status, or one TCP
// connection with TLS end to end inside it. The server finds a tunnel by a pod's `spec.nodeName`
// and never by an address, which nodes at different sites can share.
//
// An agent behind a load balancer lists each server as `https://<load balancer>/?server=<address>`,
// and pings all its connections as often as the kubelet's. Otherwise its other connections are
// pinged only rarely while they are idle, and rely on TCP keep-alive.
import type { Socket } from 'node:net';
import { backoffMs } from '../../lib/backoff.ts';
import { balancedTls, isBalanced } from '../../lib/balanced-url.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { guarded, inBackground } from '../../lib/uncaught-errors.ts';
import { dialTls } from '../../transport/dial.ts';
import { originOf } from '../../transport/http/proxy-environment.ts';
import type { Http2Connection } from '../../transport/http2/connection.ts';
import { checkApiServerIdentity } from '../../transport/tls/api-server-identity.ts';
import type { Renewals } from '../../transport/tls/renewals.ts';
import { type FarEnd, keepAlive, serveTunnel, tunnelAlpns } from '../../transport/tunnel/tunnel.ts';
import type { ServerChoice } from '../join/server-choice.ts';

export interface AgentTunnelOptions {
  /** The URLs of the API servers, as they are now. */
  readonly servers: () => readonly string[];
  /** Calls back when they have changed. Returns the function that unsubscribes. */
  readonly onServers: (listener: () => void) => () => void;
  /** The node's certificate; read at each dial. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
  readonly renewals: Renewals;
  readonly connect: FarEnd;
  /** Is told which servers are reached, and their status. */
  readonly choice: ServerChoice;
  readonly clock?: Clock;
  readonly logger: Logger;
}

const silenceIntervalMs = 5000;
const idleIntervals = 10;
/** A load balancer ends idle connections, and answers the kernel's probes for a server that is gone. */
const balancedIdleIntervals = 1;
const connectTimeoutMs = 5000;
const retryLimits = { initialMs: 200, maxMs: 3000 };
/** A tunnel that ends sooner counts as a failed attempt. */
const stableAfterMs = 5000;
/** A server's restart takes fewer attempts. */
const failuresBeforeWarning = 15;

interface Server {
  readonly url: string;
  current?: Http2Connection | undefined;
  failures: number;
  /** Ends the dial in flight, or the wait for the next. */
  cancel(): void;
}

/** Keeps a tunnel to each server, through which that can reach this node and its pods, and sends its status. */
export class AgentTunnels {
  readonly #options: AgentTunnelOptions;
  readonly #clock: Clock;
  readonly #servers = new Map<string, Server>();
  /** All open tunnels, including replaced ones: the server closes them when their last connection ends. */
  readonly #open = new Set<Http2Connection>();
  readonly #subscriptions: readonly (() => void)[];

  constructor(options: AgentTunnelOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#subscriptions = [
      options.onServers(() => this.#follow(options.servers())),
      options.renewals(() => {
        for (const server of this.#servers.values()) inBackground(options.logger, this.#dial(server));
      }),
    ];
    this.#follow(options.servers());
  }

  /** Names the servers that have been out of reach for longer than a restart takes. */
  problem(): string | undefined {
    const lost = [...this.#servers.values()].filter(
      ({ current, failures }) => failures >= failuresBeforeWarning && !(current && this.#open.has(current)),
    );
    if (lost.length === 0) return undefined;
    return `no tunnel to ${lost.map(({ url }) => url).join(', ')}, so logs and exec may fail through that server: open its API port to this node`;
  }

  stop(): void {
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    this.#follow([]);
    for (const tunnel of this.#open) tunnel.close();
  }

  #follow(urls: readonly string[]): void {
    for (const server of this.#servers.values()) {
      if (urls.includes(server.url)) continue;
      const { current } = server;
      this.#servers.delete(server.url);
      server.cancel();
      server.current = undefined;
      // A server that stops leaves the list first, and then finishes its requests.
      current?.drain();
      this.#options.choice.learn(server.url, undefined);
    }
    for (const url of urls.filter((each) => !this.#servers.has(each))) {
      const server = { url, failures: 0, cancel() {} };
      this.#servers.set(url, server);
      inBackground(this.#options.logger, this.#dial(server));
    }
  }

  async #dial(server: Server): Promise<void> {
    const dialing = new AbortController();
    server.cancel();
    server.cancel = () => dialing.abort();
    const { host, port } = originOf(new URL(server.url));
    const { ca, cert, key } = this.#options.tls;
    const options = { host, port, ca, cert, key, ALPNProtocols: [...tunnelAlpns] };
    try {
      const socket = await dialTls(
        { ...options, checkServerIdentity: checkApiServerIdentity, ...balancedTls(server.url, checkApiServerIdentity) },
        connectTimeoutMs,
        dialing.signal,
      );
      if (dialing.signal.aborted) return socket.destroySoon();
      if (socket.alpnProtocol) return this.#serve(server, socket);
      socket.destroySoon();
      throw new Error('that port takes no tunnels');
    } catch (error) {
      if (!dialing.signal.aborted) this.#retry(server, error);
    }
  }

  #serve(server: Server, socket: Socket): void {
    const openedAt = this.#clock.elapsed();
    const { connect, choice } = this.#options;
    const tunnel = serveTunnel(socket, {
      connect,
      onStatus(status) {
        if (server.current === tunnel) choice.learn(server.url, { status, ping: (answered) => tunnel.ping(answered) });
      },
      onClose: (error) => {
        this.#open.delete(tunnel);
        if (server.current !== tunnel) return;
        if (this.#clock.elapsed() - openedAt > stableAfterMs) server.failures = 0;
        this.#retry(server, error ?? 'the server has closed it');
      },
    });
    server.current = tunnel;
    this.#open.add(tunnel);
    keepAlive(tunnel, silenceIntervalMs, isBalanced(server.url) ? balancedIdleIntervals : idleIntervals, this.#clock);
  }

  #retry(server: Server, error: unknown): void {
    const { choice } = this.#options;
    const hasTunnel = server.current !== undefined && this.#open.has(server.current);
    if (!hasTunnel) choice.learn(server.url, undefined);
    const delayMs = backoffMs(server.failures++, retryLimits);
    this.#options.logger[server.failures === failuresBeforeWarning ? 'warn' : 'debug'](
      { server: server.url, reason: errorMessage(error) },
      'no tunnel to a server: if it is up, open its API port to this node; a server behind NAT needs --node-external-ip',
    );
    // All agents lose a server at the same moment, and would find it back at the same moment.
    server.cancel();
    server.cancel = this.#clock.after(
      delayMs * (0.5 + Math.random() / 2) + choice.jitterMs(),
      guarded(this.#options.logger, () => this.#dial(server)),
    );
  }
}
