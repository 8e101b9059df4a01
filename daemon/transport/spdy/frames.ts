import { Transform } from 'node:stream';

export const headBytes = 8;
export const flagFin = 1;
export const control = { synStream: 1, synReply: 2, rstStream: 3, ping: 6, goAway: 7 } as const;
/** What comes before the headers of a new stream. */
export const synStreamBytes = 10;

export function dataFrameHead(stream: number, flags: number, length: number): Buffer {
  const head = Buffer.alloc(headBytes);
  head.writeUInt32BE(stream, 0);
  head.writeUInt32BE(length, 4);
  head[4] = flags;
  return head;
}

export interface Frame {
  readonly bytes: Buffer;
  readonly body: Buffer;
  /** Undefined for a data frame. */
  readonly type: number | undefined;
  readonly stream: number;
  readonly isFinal: boolean;
}

function parseFrame(bytes: Buffer): Frame {
  const body = bytes.subarray(headBytes);
  const type = bytes[0]! & 0x80 ? bytes.readUInt16BE(2) : undefined;
  const id = type === undefined ? bytes : body;
  return { bytes, body, type, stream: id.length < 4 ? 0 : id.readUInt32BE(0), isFinal: (bytes[4]! & flagFin) !== 0 };
}

/** Passes on the frames that `keep` accepts, each as one chunk. */
export function frameFilter(keep: (frame: Frame) => boolean): Transform {
  let chunks: Buffer[] = [];
  let missing = headBytes;
  const lengthOf = (bytes: Buffer): number => headBytes + (bytes.length < headBytes ? 0 : bytes.readUIntBE(5, 3));
  return new Transform({
    transform(chunk: Buffer, _, done) {
      chunks.push(chunk);
      missing -= chunk.length;
      if (missing > 0) return done();
      let rest = Buffer.concat(chunks);
      while (rest.length >= lengthOf(rest)) {
        const frame = parseFrame(rest.subarray(0, lengthOf(rest)));
        if (keep(frame)) this.push(frame.bytes);
        rest = rest.subarray(frame.bytes.length);
      }
      chunks = [rest];
      missing = lengthOf(rest) - rest.length;
      done();
    },
  });
}
