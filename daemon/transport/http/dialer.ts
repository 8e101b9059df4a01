import { Agent as HttpAgent } from 'node:http';
import { Agent, type RequestOptions } from 'node:https';
import type { Duplex } from 'node:stream';
import type { ConnectionOptions } from 'node:tls';
import { startTlsOver } from './tls-over-socket.ts';

/** Makes the connection of a request, in place of TCP to its host and port. TLS runs on top. */
export interface Dialer {
  /** Kept connections are shared only under the same key: one address can mean different hosts. */
  readonly key: string;
  readonly tls?: Pick<ConnectionOptions, 'checkServerIdentity'>;
  dial(signal?: AbortSignal): Promise<Duplex>;
}

export interface DialOptions extends RequestOptions {
  readonly dialer?: Dialer | undefined;
  /** Ends the wait for a dialer or a proxy. Node keeps a request's `signal` from its agent. */
  readonly tunnelSignal?: AbortSignal;
}

type Done = (error: Error | null, socket: Duplex) => void;

function deliver(dialing: Promise<Duplex>, wrap: (socket: Duplex) => Duplex, done: Done): undefined {
  dialing
    .then((socket) => {
      try {
        if (socket.destroyed) throw socket.errored ?? new Error('the connection was closed at once');
        done(null, wrap(socket));
      } catch (error) {
        socket.destroy();
        throw error;
      }
    })
    .catch((error) => done(error, undefined as never));
}

/** An HTTPS agent that honours a request's `dialer`. */
export class DialingAgent extends Agent {
  override getName(options?: DialOptions): string {
    return `${super.getName(options)}${options?.dialer?.key ?? ''}`;
  }

  override createConnection(options: DialOptions, done: Done): Duplex | null | undefined {
    const { dialer, tunnelSignal } = options;
    if (dialer === undefined) return super.createConnection(options, done);
    const secure = (socket: Duplex): Duplex =>
      startTlsOver(socket, () => super.createConnection({ ...options, ...dialer.tls, ...{ socket } })!);
    return deliver(dialer.dial(tunnelSignal), secure, done);
  }
}

/** The dialing agent for plain HTTP. */
export class PlainDialingAgent extends HttpAgent {
  override getName(options?: DialOptions): string {
    return `${super.getName(options)}${options?.dialer?.key ?? ''}`;
  }

  override createConnection(options: DialOptions, done: Done): Duplex | null | undefined {
    const { dialer, tunnelSignal } = options;
    if (dialer === undefined) return super.createConnection(options, done);
    return deliver(dialer.dial(tunnelSignal), (socket) => socket, done);
  }
}
