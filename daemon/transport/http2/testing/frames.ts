import { frameFlag, frameHeaderBytes, frameType, preface } from '../frames.ts';
import { encodeHeaders, type OutgoingHeaders } from '../hpack.ts';
import { encodeSettings, type Settings } from '../settings.ts';

// For tests: frames made by hand, which may be as wrong as a test likes.

export function frame(type: number, flags: number, stream: number, payload: Uint8Array | string = ''): Buffer {
  const head = Buffer.of(0, 0, 0, type, flags, 0, 0, 0, 0);
  head.writeUIntBE(payload.length, 0, 3);
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, Buffer.from(payload)]);
}

export function numberFrame(type: number, stream: number, value: number): Buffer {
  return frame(type, 0, stream, Buffer.from(value.toString(16).padStart(8, '0'), 'hex'));
}

export const settings = (values: Settings): Buffer => frame(frameType.settings, 0, 0, encodeSettings(values));
export const greeting: Buffer = Buffer.concat([preface, settings({})]);
export const ping: Buffer = frame(frameType.ping, 0, 0, '12345678');
export const requestFields: OutgoingHeaders = { ':method': 'POST', ':scheme': 'http', ':authority': 'a', ':path': '/' };

/** Opens a stream. An empty list takes a field out. */
export function request(stream: number, fields: OutgoingHeaders = {}, flags = 0): Buffer {
  return frame(frameType.headers, frameFlag.endHeaders | flags, stream, encodeHeaders({ ...requestFields, ...fields }));
}

export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly stream: number;
  readonly payload: Buffer;
}

/** Those that are whole. */
export function framesIn(bytes: Buffer): Frame[] {
  const frames: Frame[] = [];
  for (let at = 0; at + frameHeaderBytes <= bytes.length;) {
    const end = at + frameHeaderBytes + bytes.readUIntBE(at, 3);
    if (end > bytes.length) break;
    const payload = bytes.subarray(at + frameHeaderBytes, end);
    frames.push({ type: bytes[at + 3]!, flags: bytes[at + 4]!, stream: bytes.readUInt32BE(at + 5), payload });
    at = end;
  }
  return frames;
}
