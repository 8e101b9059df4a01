import { type OutgoingHttpHeaders, request } from 'node:http';
import { Agent, type AgentOptions } from 'node:https';
import { connect, isIP, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { hostPort } from '../../lib/host-port.ts';
import type { DialOptions } from './dialer.ts';
import { type HttpProxy, proxyFor } from './proxy-environment.ts';
import { startTlsOver } from './tls-over-socket.ts';

/** An https:// proxy is checked against the host's CAs, and is not shown the client certificate that is meant for the server. */
export const connectToProxy = ({ protocol, host, port }: HttpProxy): Socket =>
  protocol === 'http' ? connect(port, host) : connectTls({ host, port, servername: isIP(host) === 0 ? host : '' });

export const proxyHeaders = ({ credentials }: HttpProxy): OutgoingHttpHeaders =>
  credentials === undefined ? {} : { 'proxy-authorization': `Basic ${Buffer.from(credentials).toString('base64')}` };

/** Begins as Go's does. It has no `code`, by which callers would blame the server. */
export const proxyError = ({ host, port }: HttpProxy, reason: string): Error =>
  new Error(`proxyconnect tcp ${hostPort(host, port)}: ${reason}`);

export function openTunnel(proxy: HttpProxy, target: string, signal: AbortSignal | undefined): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const headers = { host: target, ...proxyHeaders(proxy) };
    request({ method: 'CONNECT', path: target, headers, signal, createConnection: () => connectToProxy(proxy) })
      .on('error', (error: NodeJS.ErrnoException) => reject(proxyError(proxy, error.message || `${error.code}`)))
      .on('connect', ({ statusCode }, socket) => {
        if (statusCode === 200) return resolve(socket);
        socket.destroy();
        const advice =
          statusCode === 407 || statusCode === 401
            ? 'check the user and the password in HTTPS_PROXY'
            : 'check that the proxy allows and reaches it, or add the host to NO_PROXY';
        reject(proxyError(proxy, `status ${statusCode} for ${target}: ${advice}`));
      })
      .end();
  });
}

/** The agent for servers outside the cluster. Only requests with this agent follow the proxy variables. */
export class ProxyAgent extends Agent {
  readonly #proxy: HttpProxy | undefined;

  /** `proxy` overrides the variables for HTTPS. */
  constructor(options?: AgentOptions, proxy?: HttpProxy) {
    super(options);
    this.#proxy = proxy;
  }

  override createConnection(options: DialOptions, done: (error: Error | null, socket: Duplex) => void): undefined {
    this.#connect(options, (socket) => done(null, socket)).catch((error) => done(error, undefined as never));
  }

  /** `use` gets the socket in the tick that made it: a promise would deliver it after its first error. */
  async #connect(options: DialOptions, use: (socket: Duplex) => void): Promise<void> {
    const host = options.host ?? '';
    const port = Number(options.port);
    const proxy = this.#proxy ?? proxyFor({ protocol: 'https', host, port });
    const tunnel = proxy && { socket: await openTunnel(proxy, hostPort(host, port), options.tunnelSignal) };
    const startTls = (): Duplex => super.createConnection({ ...options, ...tunnel })!;
    try {
      use(tunnel ? startTlsOver(tunnel.socket, startTls) : startTls());
    } catch (error) {
      tunnel?.socket.destroy();
      throw error;
    }
  }
}
