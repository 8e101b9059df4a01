import { errorCode, frameFlag, frameHeaderBytes, frameType, Http2Error, maxFrameBytes, preface } from './frames.ts';
import { maxHeaderBytes } from './hpack.ts';

/**
 * A frame that is well formed. `payload` is without padding and priority, and of headers the whole block; `length` is what
 * flow control counts. Returns whether more are wanted.
 */
export type FrameHandler = (type: number, flags: number, stream: number, payload: Buffer, length: number) => boolean;

interface Form {
  /** True if the frame must belong to a stream, and false if to the connection. If absent, it may belong to either. */
  readonly ofStream?: boolean;
  readonly fits?: (length: number, flags: number) => boolean;
}

const priorityBytes = 5;

/** RFC 9113, section 6. */
const forms: Readonly<Record<number, Form | undefined>> = {
  [frameType.data]: { ofStream: true },
  [frameType.headers]: { ofStream: true },
  [frameType.priority]: { ofStream: true, fits: (length) => length === priorityBytes },
  [frameType.reset]: { ofStream: true, fits: (length) => length === 4 },
  [frameType.settings]: {
    ofStream: false,
    fits: (length, flags) => ((flags & frameFlag.ack) === 0 ? length % 6 === 0 : length === 0),
  },
  [frameType.ping]: { ofStream: false, fits: (length) => length === 8 },
  [frameType.goAway]: { ofStream: false, fits: (length) => length >= 8 },
  [frameType.windowUpdate]: { fits: (length) => length === 4 },
};

/** Frames of one header block: many times what the largest needs. */
const maxBlockParts = 64;

/** Cuts what a socket delivers into frames, and checks of each what can be known without the state of its stream. */
export class FrameReader {
  readonly #onFrame: FrameHandler;
  #awaitsPreface: boolean;
  #awaitsSettings = true;
  #kept: Buffer | undefined;
  /** A header block that goes on in the next frame. */
  #block: { readonly stream: number; readonly flags: number; readonly parts: Buffer[]; bytes: number } | undefined;

  constructor(side: 'client' | 'server', onFrame: FrameHandler) {
    this.#awaitsPreface = side === 'server';
    this.#onFrame = onFrame;
  }

  /** The memory of an incomplete frame or header block. Each part keeps the chunk alive that it came in. */
  get bufferedBytes(): number {
    return (this.#kept?.length ?? 0) + (this.#block?.parts.length ?? 0) * maxFrameBytes;
  }

  /** Throws Http2Error. */
  read(chunk: Buffer): void {
    const kept = this.#kept;
    const isMeasured = kept !== undefined && !this.#awaitsPreface && kept.length >= frameHeaderBytes;
    const missing = isMeasured ? frameHeaderBytes + kept.readUIntBE(0, 3) - kept.length : chunk.length;
    // In a long body nearly every frame spans two chunks, so only the bytes that complete the frame are copied.
    if (missing >= chunk.length) this.#cut(chunk);
    else if (this.#cut(chunk.subarray(0, missing))) this.#cut(chunk.subarray(missing));
  }

  /** Returns whether more is wanted. */
  #cut(chunk: Buffer): boolean {
    const bytes = this.#kept === undefined ? chunk : Buffer.concat([this.#kept, chunk]);
    let at = 0;
    if (this.#awaitsPreface) {
      at = Math.min(bytes.length, preface.length);
      if (bytes.compare(preface, 0, at, 0, at) !== 0) throw new Http2Error(errorCode.protocol, 'this is not HTTP/2');
      this.#kept = bytes;
      if (at < preface.length) return true;
      this.#awaitsPreface = false;
    }
    while (bytes.length - at >= frameHeaderBytes) {
      const length = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!;
      if (length > maxFrameBytes)
        throw new Http2Error(errorCode.frameSize, `an HTTP/2 frame of ${length} bytes is too large`);
      const end = at + frameHeaderBytes + length;
      if (end > bytes.length) break;
      const stream = bytes.readInt32BE(at + 5) & 0x7fff_ffff;
      if (!this.#take(bytes[at + 3]!, bytes[at + 4]!, stream, bytes.subarray(at + frameHeaderBytes, end))) return false;
      at = end;
    }
    this.#kept = at === bytes.length ? undefined : bytes.subarray(at);
    return true;
  }

  #take(type: number, flags: number, stream: number, payload: Buffer): boolean {
    if (this.#awaitsSettings && type !== frameType.settings) {
      throw new Http2Error(errorCode.protocol, 'an HTTP/2 connection must begin with a SETTINGS frame');
    }
    this.#awaitsSettings = false;
    if (this.#block !== undefined || type === frameType.continuation)
      return this.#continue(type, flags, stream, payload);
    const { length } = payload;
    const form = forms[type];
    if (form?.ofStream === (stream === 0)) {
      throw new Http2Error(errorCode.protocol, `an HTTP/2 frame of type ${type} is not allowed on stream ${stream}`);
    }
    if (form?.fits?.(length, flags) === false) {
      throw new Http2Error(errorCode.frameSize, `an HTTP/2 frame of type ${type} may not have ${length} bytes`);
    }
    if (type === frameType.data) return this.#onFrame(type, flags, stream, unpadded(flags, payload), length);
    if (type !== frameType.headers) return this.#onFrame(type, flags, stream, payload, length);
    const part = withoutPriority(flags, unpadded(flags, payload));
    if ((flags & frameFlag.endHeaders) !== 0) return this.#onFrame(type, flags, stream, part, length);
    this.#block = { stream, flags, parts: [part], bytes: part.length };
    return true;
  }

  #continue(type: number, flags: number, stream: number, part: Buffer): boolean {
    const block = this.#block;
    if (block === undefined)
      throw new Http2Error(errorCode.protocol, 'an HTTP/2 CONTINUATION frame follows no HEADERS frame');
    if (type !== frameType.continuation || stream !== block.stream) {
      throw new Http2Error(errorCode.protocol, 'a header block is interrupted');
    }
    block.bytes += part.length;
    if (block.parts.push(part) > maxBlockParts || block.bytes > maxHeaderBytes) {
      throw new Http2Error(errorCode.enhanceYourCalm, 'too many headers');
    }
    if ((flags & frameFlag.endHeaders) === 0) return true;
    this.#block = undefined;
    return this.#onFrame(frameType.headers, block.flags, stream, Buffer.concat(block.parts), block.bytes);
  }
}

function unpadded(flags: number, payload: Buffer): Buffer {
  if ((flags & frameFlag.padded) === 0) return payload;
  const end = payload.length - (payload[0] ?? 0);
  if (end < 1) throw new Http2Error(errorCode.protocol, 'the padding of an HTTP/2 frame is longer than the frame');
  return payload.subarray(1, end);
}

/** Priorities are advice that we do not take. */
function withoutPriority(flags: number, payload: Buffer): Buffer {
  if ((flags & frameFlag.priority) === 0) return payload;
  if (payload.length < priorityBytes) throw new Http2Error(errorCode.frameSize, 'a frame is too short');
  return payload.subarray(priorityBytes);
}
