import type { Duplex } from 'node:stream';
import { control, dataFrameHead, flagFin, frameFilter, synStreamBytes } from '../../transport/spdy/frames.ts';
import { HeaderReader } from '../../transport/spdy/headers.ts';
import { internalError } from '../status-errors.ts';

/** From this protocol on, the error stream ends with a Status also after a success. */
export const statusProtocol = 'v4.channel.k8s.io';

export const lostConnectionStatus = (): object => internalError('the connection to the container was lost').status;

/**
 * Connects the SPDY client of an `exec` or an `attach` to the kubelet, and calls `done` when both have closed.
 *
 * client-go takes an empty error stream for a success, also if the connection was lost in the middle of the output. So if
 * the kubelet's side ends without a Status, as in a restart of the kubelet or the runtime, the client is sent one.
 */
export function joinSpdyCommand(client: Duplex, kubelet: Duplex, done: () => void): void {
  const headers = new HeaderReader();
  let errorStream: number | undefined;
  let hasStatus = false;
  const input = frameFilter(({ type, stream, body }) => {
    if (type !== control.synStream || errorStream !== undefined) return true;
    try {
      if (headers.read(body.subarray(synStreamBytes)).get('streamtype') === 'error') errorStream = stream;
    } catch {
      client.destroy();
    }
    return true;
  });
  const output = frameFilter(({ type, stream, body }) => {
    hasStatus ||= type === undefined && stream === errorStream && body.length > 0;
    return true;
  });
  client.pipe(input).pipe(kubelet);
  kubelet.pipe(output).pipe(client, { end: false });
  output.on('end', () => {
    if (hasStatus || errorStream === undefined) return void client.end();
    const status = Buffer.from(JSON.stringify(lostConnectionStatus()));
    client.end(Buffer.concat([dataFrameHead(errorStream, flagFin, status.length), status]));
  });

  let open = 2;
  const closed = (): void => {
    if (--open === 0) done();
  };
  // Unread input would hide the end of the other side, which would then never close.
  kubelet.on('error', () => kubelet.destroy());
  kubelet.on('close', () => {
    output.end();
    client.unpipe(input).resume();
    closed();
  });
  client.on('error', () => kubelet.destroy());
  client.on('close', () => {
    input.end();
    kubelet.unpipe(output).resume();
    closed();
  });
}
