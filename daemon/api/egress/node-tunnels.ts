import type { PeerCertificate, TLSSocket } from 'node:tls';
import type { CallRecord } from '../../apimachinery/balsa/call-filters.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import { nextTurn } from '../../lib/time-slices.ts';
import { clientAddressOf } from '../../transport/client-address.ts';
import type { Http2Connection } from '../../transport/http2/connection.ts';
import type { ClientTrust } from '../../transport/tls/client-trust.ts';
import { sendStatus } from '../../transport/tunnel/server-status.ts';
import { acceptTunnel, keepAlive } from '../../transport/tunnel/tunnel.ts';
import { ClientCertificateAuthenticator } from '../authentication/client-certificate.ts';
import { StatusMonitor, type StatusSource } from './status-monitor.ts';

export interface NodeTunnel {
  readonly node: string;
  readonly connection: Http2Connection;
  readonly socket: TLSSocket;
  /** The tunnel's source address: the node's own address, or that of its NAT. */
  readonly source: string;
  /** The start of the validity of the node's certificate. */
  readonly validFrom: number;
}

const silenceIntervalMs = 15_000;
/** Longer than the time between an agent's pings, so that only the agent sends any. */
const idleIntervals = 6;
/** A tunnel is mostly replaced because it is dead, and kept connections must not be reused on it. */
const replacedSilenceIntervalMs = 2000;
const checkMs = 1000;
const statusesPerTurn = 50;

/** The tunnels that agents hold to this server, by the node that their certificate names. Each gets this server's status. */
export class NodeTunnels {
  readonly #trust: ClientTrust;
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #newest = new Map<string, NodeTunnel>();
  /** With those that were replaced, and still carry connections. */
  readonly #open = new Set<NodeTunnel>();
  readonly #listeners = new Set<(node: string) => void>();
  #verifier: { readonly ca: string; readonly authenticator: ClientCertificateAuthenticator } | undefined;
  readonly #monitor: StatusMonitor;
  /** The server's status as JSON. Up to date while there are tunnels. */
  #status = Buffer.alloc(0);
  #caAtStatus = '';
  #checks: Periodic | undefined;

  constructor(trust: ClientTrust, status: StatusSource, logger: Logger, clock: Clock = systemClock) {
    this.#monitor = new StatusMonitor(status);
    this.#trust = trust;
    this.#logger = logger;
    this.#clock = clock;
  }

  /** Takes over a connection that has asked for the tunnel protocol. */
  accept(socket: TLSSocket, record?: CallRecord): void {
    const source = clientAddressOf(socket) ?? '';
    const node = this.#nodeOf(socket);
    if (node === undefined) {
      this.#logger.warn({ source }, 'refused a tunnel without a valid node certificate');
      record?.end(401);
      socket.destroy();
      return;
    }
    record?.authenticated({ name: `system:node:${node}`, groups: ['system:nodes', 'system:authenticated'] });
    record?.started();
    socket.once('close', () => record?.end(200));

    const validFrom = Date.parse(socket.getPeerCertificate().valid_from);
    const connection = acceptTunnel(socket, () => this.#remove(tunnel));
    const tunnel: NodeTunnel = { node, connection, socket, source, validFrom };
    keepAlive(connection, silenceIntervalMs, idleIntervals, this.#clock);
    const replaced = this.#newest.get(node)?.connection;
    this.#newest.set(node, tunnel);
    this.#open.add(tunnel);
    if (this.#checks === undefined) this.#updateStatus();
    this.#checks ??= every(checkMs, { logger: this.#logger, isAligned: true }, () => {
      this.#closeRevoked();
      return this.#updateStatus() ? this.#tellAll() : undefined;
    });
    this.#tell(tunnel);
    // First, so that dials that wait on the replaced tunnel move over.
    for (const listener of [...this.#listeners]) listener(node);
    replaced?.retire();
    if (replaced?.closed === false) keepAlive(replaced, replacedSilenceIntervalMs, 1, this.#clock);
    this.#logger.debug({ node, source }, 'a node has opened its tunnel');
  }

  /** The node's tunnel, if its certificate is still valid. */
  of(node: string): NodeTunnel | undefined {
    const tunnel = this.#newest.get(node);
    if (tunnel === undefined || this.#nodeOf(tunnel.socket) === node) return tunnel;
    tunnel.connection.close();
    return undefined;
  }

  /** Whether a certificate that a kubelet shows is one of a removed node. */
  isRevoked(node: string, { valid_from: validFrom }: PeerCertificate): boolean {
    return this.#trust.isRevoked?.({ node, validFrom: Date.parse(validFrom) }) ?? false;
  }

  /** Calls back when a node opens a tunnel. Returns the function that unsubscribes. */
  onOpen(listener: (node: string) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Calls back for each node that has a tunnel or opens one, with the name of its protocol. Returns the function that unsubscribes. */
  follow(listener: (node: string, protocol: string) => void): () => void {
    const tell = (node: string): void => listener(node, this.#newest.get(node)?.socket.alpnProtocol || '');
    for (const node of this.#newest.keys()) tell(node);
    return this.onOpen(tell);
  }

  stop(): void {
    for (const { connection } of this.#open) connection.close();
  }

  #nodeOf(socket: TLSSocket): string | undefined {
    // An authenticator verifies a connection's chain only once, and a tunnel can outlive its CA.
    if (this.#verifier?.ca !== this.#trust.clientCa)
      this.#verifier = { ca: this.#trust.clientCa, authenticator: new ClientCertificateAuthenticator(this.#trust) };
    const identity = this.#verifier.authenticator.authenticate({ socket });
    if (typeof identity !== 'object' || !identity.groups.includes('system:nodes')) return undefined;
    return /^system:node:(.+)/.exec(identity.name)?.[1];
  }

  #closeRevoked(): void {
    for (const tunnel of this.#open) if (this.#trust.isRevoked?.(tunnel)) tunnel.connection.close();
  }

  /** Returns whether it has changed, or the CAs have: an agent trusts its membership for as long as its tunnel is open. */
  #updateStatus(): boolean {
    const [before, caBefore] = [this.#status, this.#caAtStatus];
    this.#caAtStatus = this.#trust.clientCa;
    this.#status = Buffer.from(JSON.stringify(this.#monitor.check()));
    return !this.#status.equals(before) || this.#caAtStatus !== caBefore;
  }

  #tell({ connection }: NodeTunnel): void {
    if (connection.acceptsRequests) sendStatus(connection, this.#status);
  }

  /** The writes happen at the end of a turn, where a time slice would not count them. */
  async #tellAll(): Promise<void> {
    for (const [index, node] of [...this.#newest.keys()].entries()) {
      if (index > 0 && index % statusesPerTurn === 0) await nextTurn();
      const tunnel = this.of(node);
      if (tunnel !== undefined) this.#tell(tunnel);
    }
  }

  #remove(tunnel: NodeTunnel): void {
    this.#open.delete(tunnel);
    if (this.#newest.get(tunnel.node) === tunnel) this.#newest.delete(tunnel.node);
    if (this.#open.size > 0) return;
    void this.#checks?.stop();
    this.#checks = undefined;
  }
}
