import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import t from 'tap';
import { Http2Connection } from './connection.ts';
import { frameType, preface } from './frames.ts';

const ping = Buffer.concat([Buffer.of(0, 0, 8, frameType.ping), Buffer.alloc(13)]);

/** Why the connection ends during half a million pings, if it does. */
async function flood(isRead: boolean): Promise<string | undefined> {
  const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => isRead && done() });
  let reason: string | undefined;
  new Http2Connection(socket as Socket, {
    side: 'server',
    streamWindow: 1 << 20,
    connectionWindow: 1 << 20,
    maxStreams: 1,
    onClose(error) {
      reason = error?.message;
    },
  });
  socket.push(preface);
  for (let round = 0; round < 500; round++) {
    socket.push(Buffer.alloc(1000 * ping.length, ping));
    await new Promise(setImmediate);
  }
  return reason;
}

t.equal(await flood(true), undefined);
t.equal(await flood(false), 'too many answers are not read');
