// The network view on the wire. A frame has the length of its payload (4 bytes), a revision (8 bytes), and the payload: a JSON array
// of deltas, deflated. A frame with revision 0 is not the last of its batch. An empty frame is a bookmark, and ends a list.
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { nextTurn } from '../../lib/time-slices.ts';
import type { Delta } from './deltas.ts';

/** The content type. A server that does not know it answers with the next type that the client accepts. */
export const networkViewType = 'application/vnd.balsa.network-view.v1';

export interface Frame {
  readonly revision: number;
  readonly payload: Buffer;
}

const headerBytes = 12;
/** Compressing so much JSON takes about 2 ms. */
const frameTextBytes = 96 * 1024;
const objectsPerTurn = 512;

function frameOf(revision: number, payload: Buffer): Buffer {
  const frame = Buffer.allocUnsafeSlow(headerBytes + payload.length);
  frame.writeUInt32BE(payload.length, 0);
  frame.writeBigUInt64BE(BigInt(revision), 4);
  payload.copy(frame, headerBytes);
  return frame;
}

export const bookmarkFrame = (revision: number): Buffer => frameOf(revision, Buffer.alloc(0));

const deflated = (texts: readonly string[]): Buffer => deflateRawSync(`[${texts.join()}]`, { level: 4 });

/** Encodes a batch over as many turns of the event loop as it needs. An undefined delta stands for an object that was passed over. */
export async function encodeBatch(deltas: Iterable<Delta | undefined>, revision: number): Promise<Buffer[]> {
  const frames: Buffer[] = [];
  let texts: string[] = [];
  let bytes = 0;
  let seen = 0;
  for (const delta of deltas) {
    if (++seen % objectsPerTurn === 0) await nextTurn();
    if (delta === undefined) continue;
    if (bytes >= frameTextBytes) {
      frames.push(frameOf(0, deflated(texts)));
      texts = [];
      bytes = 0;
      await nextTurn();
    }
    const text = JSON.stringify(delta);
    texts.push(text);
    bytes += text.length;
  }
  return [...frames, texts.length === 0 ? bookmarkFrame(revision) : frameOf(revision, deflated(texts))];
}

export const deltasIn = ({ payload }: Frame): Delta[] =>
  payload.length === 0 ? [] : JSON.parse(inflateRawSync(payload).toString());

/** Bytes after the last whole frame were cut off, and are dropped. */
export async function* readFrames(chunks: AsyncIterable<Buffer>): AsyncGenerator<Frame> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (rest.length >= headerBytes && rest.length >= headerBytes + rest.readUInt32BE(0)) {
      const end = headerBytes + rest.readUInt32BE(0);
      yield { revision: Number(rest.readBigUInt64BE(4)), payload: rest.subarray(headerBytes, end) };
      rest = rest.subarray(end);
    }
  }
}
