import type { IncomingMessage } from 'node:http';
import type { WebSocket } from 'ws';
import { CommandClient, type Outputs } from './command-client.ts';

/** A client may also name none. The API server translates `v5.channel.k8s.io` to SPDY. */
const protocols = ['v4.channel.k8s.io', 'v4.base64.channel.k8s.io', 'channel.k8s.io', 'base64.channel.k8s.io'];
const channels = { stdin: 0, stdout: 1, stderr: 2, error: 3 } as const;
const maxMessageBytes = 32 * 1024 * 1024;
/** How long a slow client has to read what precedes the close frame. The library's types lack this option. */
const closing = { closeTimeout: 5 * 60_000 };

function chosenProtocol({ headers }: IncomingMessage): string | undefined {
  const offered = headers['sec-websocket-protocol'];
  return offered === undefined ? '' : offered.split(/ *, */).find((name) => protocols.includes(name));
}

export const speaksWebSocket = (request: IncomingMessage): boolean =>
  request.headers.upgrade?.toLowerCase() === 'websocket' && chosenProtocol(request) !== undefined;

/** Answers the upgrade. Resolves with undefined if the handshake is malformed, which the library tells the client. */
export async function acceptWebSocketClient(
  request: IncomingMessage,
  head: Buffer,
  outputs: Outputs,
): Promise<CommandClient | undefined> {
  const { WebSocketServer } = await import('ws');
  const protocol = chosenProtocol(request) ?? '';
  const options = { noServer: true, maxPayload: maxMessageBytes, handleProtocols: () => protocol, ...closing };
  let accepted: WebSocket | undefined;
  new WebSocketServer(options).handleUpgrade(request, request.socket, head, (socket) => {
    accepted = socket;
  });
  return accepted && clientOf(accepted, request, outputs);
}

function clientOf(socket: WebSocket, request: IncomingMessage, outputs: Outputs): CommandClient {
  const isBase64 = socket.protocol.includes('base64');
  const send = (name: keyof typeof channels, data: Buffer): void =>
    socket.send(
      isBase64 ? `${channels[name]}${data.toString('base64')}` : Buffer.concat([Buffer.of(channels[name]), data]),
    );
  const client = new CommandClient(request.socket, outputs, {
    send,
    finish(status) {
      // Before v4, the error channel has only the message of a failure.
      const text = socket.protocol.startsWith('v4.') ? JSON.stringify(status) : status.message;
      if (text !== undefined) send('error', Buffer.from(text));
      socket.close(1000);
    },
    pause: () => socket.pause(),
    resume: () => socket.resume(),
  });

  socket.on('message', (message: Buffer) => {
    if (!isBase64 && message[0] === channels.stdin) client.receive(message.subarray(1));
    if (isBase64 && message.toString('latin1', 0, 1) === String(channels.stdin))
      client.receive(Buffer.from(message.toString('latin1', 1), 'base64'));
  });
  // These protocols can end the input only with the connection. An error closes it too.
  socket.on('close', () => client.endInput()).on('error', () => {});
  // An empty message says that the session stands.
  send(outputs.stdout ? 'stdout' : outputs.stderr ? 'stderr' : 'error', Buffer.alloc(0));
  return client;
}
