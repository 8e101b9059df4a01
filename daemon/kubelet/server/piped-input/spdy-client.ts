import type { IncomingMessage } from 'node:http';
import { endsWithin } from '../../../lib/bounded-wait.ts';
import { SpdyConnection, type SpdyStream } from '../../../transport/spdy/connection.ts';
import { CommandClient, type Outputs, outputNames } from './command-client.ts';

export const spdyProtocol = 'v4.channel.k8s.io';
/** As upstream. */
const streamCreationTimeoutMs = 30_000;

export const speaksSpdy = ({ headers }: IncomingMessage): boolean =>
  headers.upgrade?.toUpperCase() === 'SPDY/3.1' &&
  String(headers['x-stream-protocol-version']).split(/ *, */).includes(spdyProtocol);

/** Answers the upgrade, and waits for the client's streams. Resolves with undefined if it does not open them. */
export async function acceptSpdyClient(
  { socket }: IncomingMessage,
  head: Buffer,
  outputs: Outputs,
): Promise<CommandClient | undefined> {
  socket.write(
    'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n' +
      `X-Stream-Protocol-Version: ${spdyProtocol}\r\n\r\n`,
  );
  const streams = new Map<string, SpdyStream>();
  const client = new CommandClient(socket, outputs, {
    send: (output, data) => streams.get(output)?.write(data),
    finish(status) {
      streams.get('error')?.write(Buffer.from(JSON.stringify(status)));
      for (const stream of streams.values()) stream.end();
      socket.end();
    },
    pause: () => socket.pause(),
    resume: () => socket.resume(),
  });
  // An HTTP server's socket stays half open.
  socket.on('end', () => socket.end());

  const expected = ['error', 'stdin', ...outputNames.filter((name) => outputs[name])];
  const hasAllStreams = (): boolean => expected.every((type) => streams.has(type));
  const opened = Promise.withResolvers<void>();
  new SpdyConnection(socket, head, (headers, stream) => {
    const type = headers.get('streamtype') ?? '';
    streams.set(type, stream);
    if (hasAllStreams()) opened.resolve();
    if (type === 'stdin') return { onData: (data) => client.receive(data), onEnd: () => client.endInput() };
    return { onData() {}, onEnd() {} };
  });
  await endsWithin(streamCreationTimeoutMs, Promise.race([opened.promise, client.gone]));
  if (hasAllStreams()) return client;
  socket.destroy();
  return undefined;
}
