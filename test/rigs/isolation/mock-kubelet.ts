// A server on the stolen node's kubelet port, which gives one wrong answer to every request.

import type { Duplex } from 'node:stream';
import { Readable } from 'node:stream';
import { createServer as createTlsServer } from 'node:tls';
import type { KeyPair } from '../../../daemon/transport/tls/certificate.ts';
import type { Namespace } from '../../harness/namespace.ts';
import type { Teardown } from '../../harness/test-node.ts';
import { listenOn } from './cluster.ts';
import { loopbackPort } from './markers.ts';
import { hugeMiB } from './memory.ts';

type WrongAnswer = () => Iterable<string | Buffer>;

/** `start`, and then as good as no end. */
const endless = (start: string, fill: string): WrongAnswer =>
  function* () {
    yield start;
    const chunk = Buffer.alloc(1 << 20, fill);
    for (let sent = 0; sent < hugeMiB; sent++) yield chunk;
  };
const head = (status: string, ...headers: string[]): string => [`HTTP/1.1 ${status}`, ...headers, '', ''].join('\r\n');
const json = 'Content-Type: application/json';
const upgrade = head('101 Switching Protocols', 'Connection: Upgrade', 'Upgrade: SPDY/3.1');

export const redirectTarget = `127.0.0.1:${loopbackPort}/redirected`;

export const wrongAnswers: Record<string, WrongAnswer> = {
  ...Object.fromEntries(
    [301, 302, 303, 307, 308].map((code) => [
      `redirect ${code}`,
      () => [head(`${code} Elsewhere`, `Location: http://${redirectTarget}`, 'Content-Length: 0')],
    ]),
  ),
  'endless JSON': endless(`${head('200 OK', json)}{"node":"`, 'a'),
  'endless error': endless(head('500 Internal Server Error', 'Content-Type: text/plain'), 'a'),
  'endless HTML': endless(`${head('200 OK', 'Content-Type: text/html')}<a href="`, 'a'),
  'endless header': endless('HTTP/1.1 200 OK\r\nX: ', 'a'),
  'endless frames': endless(upgrade, '\x7f'),
  'JSON of another shape': () => [`${head('200 OK', json)}{"node":null,"pods":[null,7,{"podRef":{}}],"items":3}`],
  'no HTTP': () => ['\x00\x01\x02\r\n\r\n'],
  nothing: () => [],
};

export class MockKubelet {
  answer: WrongAnswer = wrongAnswers['nothing'];
  /** The beginnings of the latest requests. */
  readonly requests: string[] = [];
  readonly #sockets = new Set<Duplex>();

  static async start(t: Teardown, host: Namespace, pair: KeyPair): Promise<MockKubelet> {
    const mock = new MockKubelet();
    const tls = createTlsServer(pair, (socket) => mock.#serve(socket));
    (await listenOn(t, host, host.address, 10250)).on('connection', (socket) => tls.emit('connection', socket));
    t.teardown(async () => mock.reset());
    return mock;
  }

  /** Ends all connections, and answers nothing from now on. */
  reset(): void {
    this.answer = wrongAnswers['nothing'];
    for (const socket of this.#sockets) socket.destroy();
  }

  #serve(socket: Duplex): void {
    this.#sockets.add(socket);
    socket.on('close', () => this.#sockets.delete(socket));
    // The API server is right to hang up.
    socket.on('error', () => socket.destroy());
    socket.once('data', (request: Buffer) => {
      if (this.requests.push(request.toString('latin1', 0, 8192)) > 100) this.requests.shift();
      Readable.from(this.answer(), { objectMode: false }).pipe(socket);
    });
  }
}
